package charging_test

import (
	"encoding/asn1"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

var start = time.Date(2026, 3, 1, 18, 0, 0, 0, time.FixedZone("", 3600))

func session(page, begin, end int64) sim.Session {
	return sim.Session{Station: sim.Station, Page: page, Begin: begin, End: end, BegunAt: start,
		EndedAt: start.Add(time.Hour)}
}

func publicKey(t testing.TB) []byte {
	t.Helper()
	der, err := sim.PublicKey(sim.Key(sim.Station))
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func key(t testing.TB) *charging.Key {
	t.Helper()
	k, err := charging.ParseKey([]byte(hex.EncodeToString(publicKey(t))))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func read(t testing.TB, text string) []*charging.Record {
	t.Helper()
	records, err := charging.Read([]byte(text))
	if err != nil {
		t.Fatalf("%v: %.300s", err, text)
	}
	return records
}

// xmlOf is a file of the transparency software.
func xmlOf(key string, records ...string) string {
	var b strings.Builder
	b.WriteString("<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<values>\n")
	for i, r := range records {
		fmt.Fprintf(&b, " <value transactionId=\"7\" context=\"%d\">\n  <signedData format=\"OCMF\">%s</signedData>\n", i, r)
		fmt.Fprintf(&b, "  <publicKey>%s</publicKey>\n </value>\n", key)
	}
	return b.String() + "</values>\n"
}

// A key is the same however it is written.
func TestKeysAsPeopleHaveThem(t *testing.T) {
	der := publicKey(t)
	point := der[len(der)-65:]
	digits := fmt.Sprintf("%X", der)
	spaced := ""
	for i := 0; i < len(digits); i += 4 {
		spaced += digits[i:min(i+4, len(digits))] + " "
	}
	want := sim.Parameters(sim.Key(sim.Station))
	for name, text := range map[string]string{
		"SPKI": digits, "small letters": strings.ToLower(digits), "with spaces": spaced + "\r\n",
		"base64": base64.StdEncoding.EncodeToString(der), "the point": hex.EncodeToString(point),
		"the point in base64": base64.StdEncoding.EncodeToString(point), "both coordinates": hex.EncodeToString(point[1:]),
		"PEM": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})),
	} {
		k, err := charging.ParseKey([]byte(text))
		if err != nil || !slices.Equal(k.Parameters(), want) {
			t.Errorf("%s: %v, %v", name, k, err)
		}
	}
	for _, text := range []string{"", "station key", digits[:40], "00" + digits[2:], digits[:len(digits)-2] + "00"} {
		if k, err := charging.ParseKey([]byte(text)); err == nil {
			t.Errorf("%.60q is taken for a key of %s", text, k.Curve)
		}
	}
}

// A record is genuine in every form in which people have it, and its energy is the same.
func TestRecordsAsPeopleHaveThem(t *testing.T) {
	s := session(31, 1_000_000, 1_012_345)
	record := s.Records(sim.Key(sim.Station))[0]
	separate := s
	separate.Separate = true
	two := separate.Records(sim.Key(sim.Station))
	payload, signature, _ := strings.Cut(record[5:], "|")
	der, err := hex.DecodeString(signature[strings.Index(signature, `"SD":"`)+6 : len(signature)-2])
	if err != nil {
		t.Fatal(err)
	}
	var rs struct{ R, S *big.Int }
	if _, err := asn1.Unmarshal(der, &rs); err != nil {
		t.Fatal(err)
	}
	digits := hex.EncodeToString(publicKey(t))
	forms := map[string]string{
		"alone": record, "in a letter": "Your session:\n" + record + "\nThank you.", "with a key": xmlOf(digits, record),
		"begin and end": xmlOf(digits, two...), "lines": strings.Join(two, "\n"), "twice": record + "\n" + record,
		"base64 signature": "OCMF|" + payload + `|{"SE":"base64","SD":"` + base64.StdEncoding.EncodeToString(der) + `"}`,
		"plain signature":  ocmf.Signed(payload, rs.R, rs.S),
		"escaped":          xmlOf(digits, strings.ReplaceAll(record, `"`, "&quot;")),
	}
	for name, text := range forms {
		variants := userfiletest.Texts([]byte(text))
		for _, variant := range append(variants, userfiletest.Variant{Name: "as it is", Bytes: []byte(text)}) {
			records, err := charging.Read(variant.Bytes)
			if err != nil {
				t.Errorf("%s, %s: %v", name, variant.Name, err)
				continue
			}
			report := charging.Verify(records, key(t))
			if report.Verdict != receipt.Verified || len(report.Sessions) != 1 || report.Sessions[0].WattHour != "12345.000" ||
				report.Sessions[0].BegunAt != "2026-03-01T17:00:00Z" || len(report.Alone) > 0 {
				t.Errorf("%s, %s:\n%s", name, variant.Name, report)
			}
		}
	}
}

// Line ends inside of what was signed are put right, whichever way a program changed them.
func TestLineEndsInsideASignedPayload(t *testing.T) {
	s := session(31, 1000, 2000)
	for _, ends := range []string{"\n", "\r\n"} {
		payload := strings.ReplaceAll(s.Payloads()[0], ",", ","+ends)
		record := fmt.Sprintf(`OCMF|%s|{"SD":"%X"}`, payload, sim.Sign(sim.Key(sim.Station), payload))
		for _, saved := range []string{record, strings.ReplaceAll(record, "\r\n", "\n"),
			strings.ReplaceAll(strings.ReplaceAll(record, "\r\n", "\n"), "\n", "\r\n"), xmlOf("", record)} {
			if report := charging.Verify(read(t, saved), key(t)); report.Verdict != receipt.Verified {
				t.Errorf("signed with %q, saved as %q:\n%s", ends, saved, report)
			}
		}
	}
}

func TestVerdicts(t *testing.T) {
	s := session(31, 1_000_000, 1_012_345)
	record := s.Records(sim.Key(sim.Station))[0]
	other, err := sim.PublicKey(sim.Key("another"))
	if err != nil {
		t.Fatal(err)
	}
	digits := hex.EncodeToString(publicKey(t))
	const secp256k1 = "3056301006072a8648ce3d020106052b8104000a03420004" + // SEC 2, 2.4.1: the base point
		"79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798" +
		"483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8"
	for name, c := range map[string]struct {
		text    string
		verdict receipt.Verdict
		says    string
	}{
		"genuine": {xmlOf(digits, record), receipt.Undecidable, "which a forger could have included"},
		"another reading": {xmlOf(digits, strings.Replace(record, "1012.345", "1092.345", 1)), receipt.Refuted,
			"NOT GENUINE"},
		"another key":  {xmlOf(hex.EncodeToString(other), record), receipt.Refuted, "belongs to another station"},
		"no key":       {record, receipt.Undecidable, "no public key came with the record"},
		"a broken key": {xmlOf(digits[:100], record), receipt.Undecidable, "the public key is damaged"},
		"another curve": {xmlOf(digits, strings.Replace(record, "secp256r1", "secp256k1", 1)), receipt.Undecidable,
			"signed with the curve secp256k1, but its key uses the curve P-256"},
		"a key of another curve": {xmlOf(secp256k1, record), receipt.Undecidable, "its key uses the curve secp256k1"},
		"an unknown algorithm": {xmlOf(digits, strings.Replace(record, "ECDSA", "RSA", 1)), receipt.Undecidable,
			"signed with the algorithm RSA-secp256r1-SHA256"},
		"one of two": {xmlOf(digits, record, strings.Replace(record, "T31", "T32", 1)), receipt.Refuted,
			"NOT GENUINE: 2 records"},
	} {
		report := charging.Verify(read(t, c.text), nil)
		if text := report.String(); report.Verdict != c.verdict || !strings.Contains(text, c.says) {
			t.Errorf("%s: want %s, %q:\n%s", name, c.verdict, c.says, text)
		}
	}
	for text, says := range map[string]string{
		"": "no charging record", "hello": "no charging record", record[:200]: "copy the whole record again",
		xmlOf(digits, record)[:400]: "value 1 of the XML file cannot be read",
		"OCMF|{}|{}":                "the signature", "%PDF-1.7": "PDF document",
	} {
		if _, err := charging.Read([]byte(text)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%.40q: %v, want %q", text, err, says)
		}
	}
}

// What a record says against itself is told, though it is genuine.
func TestGenuineWithoutEnergy(t *testing.T) {
	backwards, faulty, open := session(1, 2000, 1000), session(1, 1000, 2000), session(1, 1000, 2000)
	faulty.Status, open.NoEnd = "T", true
	for says, s := range map[string]sim.Session{"REGISTER_BACKWARDS": backwards, "METER_ERROR": faulty,
		"no session has both its start and its end": open} {
		report := charging.Verify(read(t, strings.Join(s.Records(sim.Key(sim.Station)), "")), key(t))
		if report.Verdict != receipt.Verified || !strings.Contains(report.String(), says) {
			t.Errorf("want %s:\n%s", says, report)
		}
	}
}
