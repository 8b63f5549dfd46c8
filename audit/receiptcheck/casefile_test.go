package receiptcheck_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/trust"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func vector(name string) []byte { return must(os.ReadFile("../../core/testdata/renewal/" + name)) }

func verifyCase(content []byte) (*receiptcheck.Verified, error) {
	return receiptcheck.Verify(receiptcheck.File{Name: "case.zip", Content: content},
		receiptcheck.Options{Trust: must(trust.Parse(vector("newest.trust")))})
}

// repack returns the genuine case file with its entries in a folder, followed by more pairs of names and contents.
func repack(folder string, more ...string) []byte {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	for name, content := range must(receiptcheck.OpenCase(vector("2046.zip"))).Entries {
		must(must(w.CreateHeader(&zip.FileHeader{Name: folder + name, NonUTF8: true})).Write(content))
	}
	for pair := range slices.Chunk(more, 2) {
		must(must(w.Create(pair[0])).Write([]byte(pair[1])))
	}
	must(0, w.Close())
	return packed.Bytes()
}

func TestARepackedCaseFileGivesTheSameResult(t *testing.T) {
	for name, packed := range map[string][]byte{
		"stored":     repack(""),
		"on macOS":   repack("case 7/", "case 7/", "", "__MACOSX/case 7/._bundle", "x", "case 7/.DS_Store", "x"),
		"on Windows": repack(`case\`, `case\Thumbs.db`, "x"),
		"with more":  repack("", "photo.jpg", "x", "old/bundle.renewal", "x", "../trust", "x"),
		"in CP850":   repack("Autua\x87\xc6o\\", "1\xa6 via.pdf", "x", "1\xa7 via.pdf", "x"),
	} {
		before := must(verifyCase(packed))
		renewal := map[string][]byte{receiptcheck.CaseRenewal: before.Case.Entries[receiptcheck.CaseRenewal]}
		after := must(verifyCase(must(receiptcheck.PackCase(renewal, time.Now(), before.Case))))
		for _, v := range []*receiptcheck.Verified{before, after} {
			if a := v.Assessment(); a.Outcome != receipt.OutcomeUnchallenged || len(v.Ignored) > 0 {
				t.Errorf("%s: %s, %q", name, a.Headline, v.Ignored)
			}
		}
		if !slices.Equal(before.Case.Others, after.Case.Others) {
			t.Errorf("%s: updating changed the other entries from %q to %q", name, before.Case.Others, after.Case.Others)
		}
	}
}

func TestNamesAreReadAsUTF8OrElseCP850(t *testing.T) {
	// Some programs choose the encoding for each entry.
	c := must(receiptcheck.OpenCase(repack("a\x87\xc6o/", "ação/module.wasm", "x", "Of\xa1cio.pdf", "x", "é.pdf", "x")))
	if want := []string{"Ofício.pdf", "é.pdf"}; !slices.Equal(c.Others, want) {
		t.Errorf("the other entries are %q, want %q", c.Others, want)
	}
}

// Other programs would unpack an entry with another spelling or encoding into a second folder.
func TestANewEntryIsNamedLikeTheBundle(t *testing.T) {
	for _, folder := range []string{"a\x87\xc6o/", "ação/", `case\`} {
		earlier := must(receiptcheck.OpenCase(repack(folder)))
		packed := must(receiptcheck.PackCase(map[string][]byte{"new": {1}}, time.Time{}, earlier))
		files := must(zip.NewReader(bytes.NewReader(packed), int64(len(packed)))).File
		if added := files[len(files)-1]; added.Name != folder+"new" || added.Flags != files[0].Flags {
			t.Errorf("added %q with flags %#x to %q with flags %#x", added.Name, added.Flags, folder, files[0].Flags)
		}
	}
}

func TestACaseFilesModuleMustBeTheRecords(t *testing.T) {
	for module, used := range map[string]bool{string(receipttest.Height(1).Module): true, "another": false} {
		v := must(verifyCase(repack("", receiptcheck.CaseModule, module)))
		if v.Verdict != receipt.Verified || (v.Contents.Module != nil) != used || (v.Ignored == nil) != used {
			t.Errorf("%s: %s, module %q, notes %q", module, v.Verdict, v.Contents.Module, v.Ignored)
		}
	}
}

func TestBadCaseFilesGetNoVerdict(t *testing.T) {
	var many []string
	for i := range 61 {
		many = append(many, fmt.Sprint(i), "")
	}
	nested := map[string][]byte{receiptcheck.CaseBundle: repack("")}
	for want, packed := range map[string][]byte{
		"damaged or incomplete":    repack("")[:5000],
		"checksum":                 bytes.Replace(repack(""), []byte("lacre/renewal"), []byte("lacre/Renewal"), 1),
		`two entries named "bund`:  repack("", "bundle", "x"),
		`two entries named "BUND`:  repack("", "BUNDLE", "x"),
		`two entries named "Ã"`:    repack("", "\xc6", "x", "\xc7", "x"),
		`2 entries named "bundle"`: repack("a/", "b/bundle", "x"),
		`0 entries named "bundle"`: repack("my-"),
		"65 entries":               repack("", many...),
		"want at most 65536":       repack("", receiptcheck.CaseModule, strings.Repeat("\x00", 1<<20)),
		"want at most 33554432":    append(repack(""), make([]byte, receiptcheck.MaxCaseBytes)...),
		"bundle is neither":        must(receiptcheck.PackCase(nested, time.Now(), nil)),
	} {
		_, err := verifyCase(packed)
		if !errors.As(err, new(*receiptcheck.UnknownError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func FuzzCase(f *testing.F) {
	f.Add(vector("2026.zip"))
	f.Add(repack("a\x87\xc6o\\", "\xa6", "", "\xa7", ""))
	f.Add(must(receiptcheck.PackCase(map[string][]byte{"a/bundle": {8}, "a/bundle.renewal": {}}, time.Time{}, nil)))
	f.Fuzz(func(t *testing.T, content []byte) {
		c, err := receiptcheck.OpenCase(content)
		if err != nil {
			return
		}
		if again, err := receiptcheck.PackCase(nil, time.Time{}, c); err == nil &&
			!maps.EqualFunc(must(receiptcheck.OpenCase(again)).Entries, c.Entries, bytes.Equal) {
			t.Error("packing again changed the entries")
		}
	})
}
