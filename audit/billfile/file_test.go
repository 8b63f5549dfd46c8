package billfile_test

import (
	"bytes"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/trust"
)

// firstFormat returns a file as customers keep it, with the options that verify it. Never regenerate the file. It has
// 1 Wh in each of 12 quarter hours, tariff periods, a revealed canary, a key rollover and a lifted doubt.
func firstFormat() ([]byte, receiptcheck.Options) {
	trusted := must(trust.Parse(must(os.ReadFile("testdata/v1.trust"))))
	return must(os.ReadFile("testdata/v1.zip")), receiptcheck.Options{Trust: trusted}
}

func TestTheFirstFormatStillVerifies(t *testing.T) {
	content, o := firstFormat()
	v := must(billfile.Verify("v1.zip", content, o))
	wantComplete(t, v, 1, 4, 12_000)
	if energyOf(v.Bill.Tariffs[0].Sum)[0] != 4000 || energyOf(v.Bill.Tariffs[1].Sum)[0] != 8000 {
		t.Errorf("want 4 Wh at night and 8 Wh by day:\n%s", v)
	}
}

func TestAFileHasNoAmountWithoutItsTrustBundle(t *testing.T) {
	content, _ := firstFormat()
	for want, trusted := range map[billfile.Outcome]*trust.Bundle{
		billfile.Uncheckable: nil,
		billfile.Forged:      newLedger(t, 1).Trust(),
	} {
		v := must(billfile.Verify("v1.zip", content, receiptcheck.Options{Trust: trusted}))
		wantOutcome(t, v, want)
		if _, err := v.Days(); err == nil || v.Bill != nil {
			t.Errorf("a file that is %s has amounts", want)
		}
	}
}

// A released verifier would judge the file by an entry named "bundle".
func TestTheEntriesOfAFile(t *testing.T) {
	_, file := threeHours(t).file(slots(0, 12))
	got := slices.Sorted(maps.Keys(unzip(file.Content)))
	want := []string{"README.txt", "bill.json", "bill.offsets", "bill.proof", "bill.records.1", "bill.statements"}
	if !slices.Equal(got, want) {
		t.Errorf("the entries are %q, want %q", got, want)
	}
}

func TestAFileThatWasPackedAgainInAFolder(t *testing.T) {
	content, o := firstFormat()
	want := must(billfile.Verify("v1.zip", content, o)).String()
	for _, folder := range []string{"bill/", `Downloads\bill (1)\`, "mar\x87o/"} {
		repacked := entries{"__MACOSX/._bill.json": {0}, "bill.tariffs": []byte("from another folder")}
		for name, entry := range unzip(content) {
			if name == "bill.json" || name == "bill.tariffs" { // as Notepad saves them
				entry = []byte("\ufeff" + strings.ReplaceAll(string(entry), "\n", "\r\n"))
			}
			repacked[folder+name] = entry
		}
		v := must(billfile.Verify("bill.zip", repacked.zip(), o))
		if v.String() != want || len(v.Unchecked) != 3 {
			t.Errorf("in %q, with %q unchecked:\n%s", folder, v.Unchecked, v)
		}
		renewal := []byte("a renewal")
		renewed := unzip(must(v.WithRenewal(renewal, time.Time{})))
		if !maps.EqualFunc(renewed, repacked.with(folder+"bill.renewal", renewal), bytes.Equal) {
			t.Errorf("in %q, renewing gives the entries %q", folder, slices.Sorted(maps.Keys(renewed)))
		}
	}
}

func TestUnreadableFiles(t *testing.T) {
	content, o := firstFormat()
	file := unzip(content)
	for want, changed := range map[string]entries{
		"is not JSON":                 file.with("bill.json", []byte("{} {}")),
		`unknown field "total"`:       file.withClaim("total", "1 kWh"),
		"this release reads only":     file.withClaim("format", "lacre/bill/v2").withClaim("added", 1),
		"names no format":             file.withClaim("format", ""),
		`"\x1b[2J" is not the id`:     file.withClaim("meter", "\x1b[2J"),
		"yesterday":                   file.withClaim("from", "yesterday"),
		"between the years":           file.withClaim("from", time.Unix(0, 0)),
		"1970 and 2200":               file.withClaim("until", "9999-01-01T00:00:00Z"),
		"does not end after":          file.withClaim("until", slotTime(0)),
		"longer than 3660 days":       file.withClaim("until", slotTime(3660*96+1)),
		`"" is not an IANA`:           file.withClaim("zone", ""),
		`"Local" is not an IANA`:      file.withClaim("zone", "Local"),
		`"localtime" is not an IANA`:  file.withClaim("zone", "localtime"),
		"unknown time zone":           file.withClaim("zone", "America/Atlantis"),
		"bill.tariffs":                file.with("bill.tariffs", []byte{}),
		"bill.offsets: line 1":        file.with("bill.offsets", []byte("UTC-3\n")),
		"it has no offset":            file.with("bill.offsets", []byte{}),
		"has 4100 bytes":              file.with("bill.offsets", make([]byte, 4100)),
		"no entry bill.proof":         file.with("bill.proof", nil),
		"no entry bill.records.1":     file.with("bill.records.1", nil),
		"no entry bill.statements":    file.with("bill.statements", nil),
		"want at most 4096":           file.with("bill.json", make([]byte, 4097)),
		"two entries named":           file.with("BILL.JSON", file["bill.json"]),
		`2 entries named "bill.json"`: file.with("other/bill.json", file["bill.json"]),
	} {
		_, err := billfile.Verify("bill.zip", changed.zip(), o)
		wantError(t, err, want)
	}
	_, err := billfile.Verify("bill.zip", content[:len(content)/2], o)
	wantError(t, err, "damaged or incomplete")
}

// FuzzVerify replaces one entry of a genuine file or, if the name is empty, the whole archive.
func FuzzVerify(f *testing.F) {
	content, o := firstFormat()
	file := unzip(content)
	f.Add("", content)
	f.Add("bill.offsets", []byte("2026-01-02T22:00:00Z -10800\n2026-01-02T23:00:00Z -7200\n"))
	f.Add("bill.renewal", []byte("lacre/renewal/v1\n"))
	for _, name := range slices.Sorted(maps.Keys(file)) {
		f.Add(name, file[name])
	}
	f.Fuzz(func(t *testing.T, name string, changed []byte) {
		if len(name) > 100 || strings.HasSuffix(name, "/") {
			return
		}
		if name != "" {
			changed = file.with(name, changed).zip()
		}
		v, err := billfile.Verify("bill.zip", changed, o)
		if err != nil {
			return
		}
		text := v.String()
		var want energy
		for slot := range 12 {
			if at := slotTime(slot); !at.Before(v.Claims.From) && at.Before(v.Claims.Until) {
				want[0] += 1000
			}
		}
		if v.Outcome == billfile.Complete && energyOf(v.Bill.Sum) != want {
			t.Errorf("want %v mWh:\n%s", want, text)
		}
	})
}
