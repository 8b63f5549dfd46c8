package charging_test

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

const card = "04A2B6C1D00F"

func toBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
func toHex(text string) string    { return hex.EncodeToString([]byte(text)) }
func toCell(text string) string   { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }

func toJSON(text string) string {
	b, err := json.Marshal(text)
	if err != nil {
		panic(err)
	}
	return string(b)
}

func wrapped(text string, width int, gap string) string {
	var parts []string
	for part := range slices.Chunk([]byte(text), width) {
		parts = append(parts, string(part))
	}
	return strings.Join(parts, gap)
}

// signedAs returns a record of the named station, with characters that containers escape, and the station's key.
func signedAs(t testing.TB, station string, page int) (payload, record, der string) {
	t.Helper()
	payload = fmt.Sprintf(`{"GS":%q,"GI":"Müller & Söhne <a/b> \"\\ 🔌???>>>","PG":"T%d","ID":"","RD":[]}`, station, page)
	public, err := sim.PublicKey(sim.Key(station))
	if err != nil {
		t.Fatal(err)
	}
	return payload, fmt.Sprintf(`OCMF|%s|{"SD":"%X"}`, payload, sim.Sign(sim.Key(station), payload)), string(public)
}

func ocpp16(value string) string {
	return `[2,"7","StopTransaction",{"idTag":"` + card + `","transactionData":[{"sampledValue":[{"value":"110"},` +
		`{"format":"SignedData","value":` + toJSON(value) + `}]}]}]`
}

func signedMeterValue(record, key string) string {
	return `{"signedMeterData":"` + toBase64(record) + `","signingMethod":"","encodingMethod":"OCMF","publicKey":"` +
		key + `"}`
}

func ocpp2(record, key string) string {
	return `[2,"7","TransactionEvent",{"idToken":{"idToken":"` + card + `"},"meterValue":[{"sampledValue":[{"value":1,` +
		`"signedMeterValue":` + signedMeterValue(record, key) + `}]}]}]`
}

// containers returns a record in every supported form, with its key and without.
func containers(record, der string) (with, without map[string]string) {
	oca := toBase64("oca:base16:asn1:" + toHex(der))
	block := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: []byte(der)}))
	xml := strings.NewReplacer("&", "&amp;", "<", "&lt;").Replace(record)
	with = map[string]string{
		"OCPP 2.0.1":            ocpp2(record, toBase64(der)),
		"OCPP 2.1, OCA key":     ocpp2(record, oca),
		"key in base64 of hex":  ocpp2(record, toBase64(toHex(der))),
		"OCPP 1.6, OCA note":    ocpp16(signedMeterValue(record, oca)),
		"OCPP 1.6, hex of JSON": ocpp16(toHex(signedMeterValue(record, oca))),
		"log":                   "12:00:01 [INFO] cp-1 <- " + ocpp2(record, oca) + "\n12:00:02 [INFO] [3,\"7\",{}]\n",
		"JSON log":              `{"level":"info","message":` + toJSON(ocpp16(signedMeterValue(record, oca))) + "}\n",
		"escaped base64": strings.NewReplacer("/", `\/`, "+", `\u002B`, "=", `\u003d`).
			Replace(ocpp2(record, toBase64(der))),
		"OCPI": "{\n \"cdr_token\": {\"uid\": \"" + card + "\"},\n \"signed_data\": {\n  \"signed_values\": [\n" +
			"   {\"nature\": \"End\", \"plain_data\": " + toJSON(record) + ",\n    \"signed_data\": \"" + toBase64(record) +
			"\"}\n  ],\n  \"public_key\": \"" + toBase64(der) + "\"\n }\n}\n",
		"JSON, key in a sibling": `{"meter":{"publicKey":` + toJSON(block) + `},"ocmf":` + toJSON(record) + `}`,
		"CSV":                    "card;key;data\n" + card + ";" + toHex(der) + ";" + toCell(record) + "\n",
		"CSV of messages":        "id,message\n1," + toCell(ocpp16(signedMeterValue(record, oca))) + "\n",
		"fourth section":         record + "|" + toHex(der),
		"letter":                 "Your record:\n" + record + "\n\nPublic key:\n" + wrapped(toHex(der), 4, " ") + "\n",
		"letter with PEM":        block + record,
		"XML":                    xmlOf(toHex(der), xml),
		"XML, CDATA":             xmlOf(block, "<![CDATA["+record+"]]>"),
		"XML, hex":               xmlOf(oca, wrapped(toHex(record), 7, "\n ")),
		"XML in base64":          toBase64(xmlOf(toHex(der), xml)),
	}
	without = map[string]string{
		"OCPP 1.6": ocpp16(record), "OCPP 1.6, hex": ocpp16(toHex(record)), "no key": ocpp2(record, ""),
		"copied from JSON": strings.Trim(toJSON(record), `"`), "escaped twice": toJSON(toJSON(record)),
		"JSON in CSV": toCell(ocpp16(record)), "hex": toHex(record), "0x": "0x" + toHex(record),
		"spaced hex": wrapped(toHex(record), 2, " "), "MIME": wrapped(toBase64(record), 76, "\n"),
		"base64 of hex": toBase64(toHex(record)), "syslog": "<134>1 cp-1 data=" + toBase64(record) + " card=" + card,
		"\\u": toJSON(record)[:1] + strings.NewReplacer(`\"`, `\u0022`, `\\`, `\\`, "ü", `\u00fc`, "🔌", `\ud83d\udd0c`).
			Replace(toJSON(record)[1:]),
		"SOAP": `<s:Envelope><cs:idTag>` + card + `</cs:idTag><cs:value>` + xml + `</cs:value></s:Envelope>`,
	}
	return with, without
}

func TestContainers(t *testing.T) {
	payload, record, der := signedAs(t, "A", 1)
	with, without := containers(record, der)
	for want, forms := range map[bool]map[string]string{true: with, false: without} {
		for name, text := range forms {
			for _, v := range append(userfiletest.Texts([]byte(text)), userfiletest.Variant{Bytes: []byte(text)}) {
				records, err := charging.Read(v.Bytes)
				if err != nil || len(records) != 1 {
					t.Errorf("%s, %s: %d records, %v", name, v.Name, len(records), err)
					continue
				}
				r := records[0]
				if r.Payload != payload || r.KeyFault != nil || (r.Key != nil) != want ||
					want && !slices.Equal(r.Key.Parameters(), sim.Parameters(sim.Key("A"))) {
					t.Errorf("%s, %s: payload %s, key %v, %v", name, v.Name, r.Payload, r.Key, r.KeyFault)
				}
				if items := scanAll(t, string(v.Bytes), charging.Position{}); len(items) == 0 ||
					items[0].Record == nil || items[0].Record.Payload != payload {
					t.Errorf("%s, %s: Scan found %+v", name, v.Name, items)
				}
			}
		}
	}
}

func TestXMLCharset(t *testing.T) {
	const payload = `{"TT":"0,30 € für 1 kWh"}`
	record := strings.NewReplacer("€", "\xa4", "ü", "\xfc").Replace("OCMF|" + payload + `|{"SD":"0102"}`)
	if got := read(t, strings.Replace(xmlOf("", record), "utf-8", "ISO-8859-15", 1))[0].Payload; got != payload {
		t.Errorf("got %q", got)
	}
}

// scanAll scans text from a position, one byte at a time.
func scanAll(t testing.TB, text string, from charging.Position) (items []charging.Item) {
	t.Helper()
	for item, err := range charging.Scan(iotest.OneByteReader(strings.NewReader(text[from.Offset:])), from) {
		if err != nil {
			t.Fatal(err)
		}
		items = append(items, item)
	}
	return items
}

func describe(items []charging.Item) (list []string) {
	for _, item := range items {
		what := "fault"
		if r := item.Record; r != nil {
			what = r.Station().Gateway[:1]
			if r.Key != nil && slices.Equal(r.Key.Parameters(), sim.Parameters(sim.Key(what))) {
				what += " with its key"
			} else if r.Key != nil {
				what += " with another key"
			}
		}
		list = append(list, fmt.Sprintf("%d: %s", item.At.Lines+1, what))
	}
	return list
}

func TestScanContinuesAndResumes(t *testing.T) {
	testtier.Integration(t)
	_, a, keyA := signedAs(t, "A", 1)
	_, b, keyB := signedAs(t, "B", 1)
	_, c, _ := signedAs(t, "C", 1)
	log := strings.Join([]string{
		"t1 " + ocpp2(a, toBase64(keyA)),
		`t2 {"publicKey":"` + toHex(keyA) + `","value":` + toJSON(a)[:60],
		"t3 " + ocpp2(b, ""),
		"t4 " + ocpp2(a, "")[:250],
		"t5 \x00\x00 AP;0;3;AAAA;BBBB;CCCC;",
		"t6 [" + signedMeterValue(a, toHex(keyA)) + "," + signedMeterValue(c, "") + "," +
			signedMeterValue(b, toHex(keyB)) + "]",
		"{\n\"data\": " + toJSON(b) + ",\n\"public_key\": \"" + toHex(keyB) + "\"\n}",
		strings.Replace(c, "|{", "|\n{", 2), "",
	}, "\n")
	want := []string{"1: A with its key", "2: fault", "3: B", "4: fault", "5: fault", "6: A with its key", "6: C",
		"6: B with its key", "8: B with its key", "11: C"}
	items := scanAll(t, log, charging.Position{})
	if got := describe(items); !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	if last := items[len(items)-1]; last.Resume.Offset != int64(len(log)) || last.Unfinished {
		t.Errorf("the last item: %+v", last)
	}
	// A reader that follows the log sees it end at any byte, and loses nothing.
	for end := range len(log) {
		var from charging.Position
		var got []charging.Item
		for _, item := range scanAll(t, log[:end], from) {
			if !item.Unfinished {
				from, got = item.Resume, append(got, item)
			}
		}
		if got := describe(append(got, scanAll(t, log, from)...)); !slices.Equal(got, want) {
			t.Fatalf("cut at %d: got %q, want %q", end, got, want)
		}
	}
}

func TestKeySentOncePerTransaction(t *testing.T) {
	_, first, der := signedAs(t, "A", 1)
	_, second, _ := signedAs(t, "A", 2)
	_, other, _ := signedAs(t, "B", 1)
	records := read(t, ocpp2(first, "")+"\n"+ocpp2(other, "")+"\n"+ocpp2(second, toBase64(der)))
	if records[0].Key == nil || records[1].Key != nil {
		t.Errorf("the same station has key %v, another has %v", records[0].Key, records[1].Key)
	}
	if r := read(t, ocpp2(first, toHex(der)[:100]))[0]; r.KeyFault == nil {
		t.Error("a damaged key is not reported")
	}
}

func TestOtherFormatsAreNamed(t *testing.T) {
	sml := "\x1b\x1b\x1b\x1b\x01\x01\x01\x01" + strings.Repeat("\x76\x05", 20)
	for text, want := range map[string]string{
		"AP;0;3;AAAA;BBBB;CCCC;": "Alfen", ocpp2("AP;0;3;AAAAAAAAAAAAAAAA;BBBB;CCCC;", ""): "Alfen",
		xmlOf("", "AP;0;3;AAAA;BBBB;CCCC;"): "Alfen", toHex(sml): "SML/EDL40", xmlOf("", toBase64(sml)): "SML/EDL40",
		`{"encodingMethod":"EDL"}`: "SML/EDL40", "<a><MeasurementStart></MeasurementStart></a>": "Mennekes",
		`<value><signedData format="ISA_EDL_40_P">00</signedData></value>`: "SML/EDL40",
		"\x02128.8.0(ST:260101000000)":                                     "PCDF", xmlOf("", "0000"): "format is unknown",
	} {
		_, err := charging.Read([]byte(text))
		var format *charging.FormatError
		if !errors.As(err, &format) || !errors.Is(err, charging.ErrNoRecord) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: %v, want %s", text, err, want)
		}
	}
}

// A single line of any length is scanned without being kept, whatever it contains.
func TestScanMemoryIsBounded(t *testing.T) {
	_, record, der := signedAs(t, "A", 1)
	entry := strings.Repeat(signedMeterValue(record, toHex(der))+strings.Repeat(" ", 1500)+",", 500)
	parts := []io.Reader{strings.NewReader(`{"data":[`)}
	for range 40 {
		parts = append(parts, strings.NewReader(entry))
	}
	count := 0
	for item, err := range charging.Scan(io.MultiReader(parts...), charging.Position{}) {
		if err != nil || item.Err != nil || item.Record.Key == nil {
			t.Fatalf("%+v, %v", item, err)
		}
		if count++; count == 15_000 {
			var m runtime.MemStats
			runtime.GC()
			if runtime.ReadMemStats(&m); m.HeapAlloc > 20<<20 {
				t.Errorf("%d bytes are in use", m.HeapAlloc)
			}
		}
	}
	if count != 20_000 {
		t.Errorf("found %d records", count)
	}
}

// These inputs would take hours if any of them cost quadratic time.
func TestHostileInput(t *testing.T) {
	_, record, _ := signedAs(t, "A", 1)
	for _, unit := range []string{"OCMF|", "OCMF|{\n", "{", "[{}", `\`, "<a>", "<a ", "<publicKey>", "41 ", "T0NNRn", "\n"} {
		text := strings.Repeat(unit, 300_000/len(unit)) + "\n\n" + toBase64(record) + "\n"
		found := false
		for item := range charging.Scan(strings.NewReader(text), charging.Position{}) {
			found = found || item.Record != nil
		}
		if !found {
			t.Errorf("the record after %q is lost", unit)
		}
	}
	for text, want := range map[string]string{
		"OCMF|{" + strings.Repeat(" ", 1<<20):     "limit of 1 MiB",
		toHex(strings.Repeat("text ", 1<<17)):     "limit of 1 MiB",
		toHex(toHex(toHex(toHex(toHex(record))))): "more than 4 layers",
	} {
		if _, err := charging.Read([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, want %s", text, err, want)
		}
	}
}

// Scan ends on any input, its items do not depend on how the input arrives, and positions stay inside the input.
func FuzzScan(f *testing.F) {
	_, record, der := signedAs(f, "A", 1)
	with, without := containers(record, der)
	for _, forms := range []map[string]string{with, without} {
		for _, text := range forms {
			f.Add(text)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.Repeat(" ", 256) + text // past the test for binary files
		bytewise, i := scanAll(t, text, charging.Position{}), 0
		for item := range charging.Scan(strings.NewReader(text), charging.Position{}) {
			if i >= len(bytewise) || item.At != bytewise[i].At || item.Resume != bytewise[i].Resume ||
				(item.Record == nil) == (item.Err == nil) || item.Resume.Offset > int64(len(text)) {
				t.Fatalf("item %d is %+v; byte by byte: %+v", i, item, bytewise)
			}
			i++
		}
		if i != len(bytewise) {
			t.Fatalf("%d items; byte by byte %d", i, len(bytewise))
		}
	})
}
