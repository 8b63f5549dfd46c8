package noticecmd

// This file recovers from a measurement's earlier notices what a replica cannot supply. Anyone may have changed those
// files, so everything is verified again, and a damaged copy is not used.

import (
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// readCase returns nil unless the file is a readable case file.
func readCase(path string) *receiptcheck.Case {
	content, err := userfile.Read(path, receiptcheck.MaxCaseBytes)
	if err != nil {
		return nil
	}
	c, err := receiptcheck.OpenCase(content)
	if err != nil {
		return nil
	}
	return c
}

// kept yields the content of each copy of a file: first those in the case files, and then those beside them.
func (f noticeFolders) kept(name string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, path := range f.copies(caseFile) {
			if c := readCase(path); c != nil && c.Entries[name] != nil && !yield(c.Entries[name]) {
				return
			}
		}
		for _, path := range f.copies(name) {
			if content, err := userfile.Read(path, receiptcheck.MaxCaseBytes); err == nil && !yield(content) {
				return
			}
		}
	}
}

// restoreRawVector adds the raw vector to a bundle that lacks it, if a notice has the one that the meter signed.
func (f noticeFolders) restoreRawVector(bundle []byte) ([]byte, error) {
	b, err := receipt.ParseBundle(bundle)
	if err != nil || len(b.GetRawVector()) > 0 {
		return bundle, err
	}
	r, err := receipt.Parse(b.GetReceipt())
	if err != nil {
		return bundle, nil // the verifier reports the damaged receipt
	}
	for content := range f.kept(bundleFile) {
		earlier, err := receipt.ParseBundle(content)
		if err == nil && sample.DigestRaw(earlier.GetRawVector()) == r.Sample.RawDigest {
			b.RawVector = earlier.GetRawVector()
			return receipt.BuildBundle(b)
		}
	}
	return bundle, nil
}

// keptModule returns the module with the given digest, or nil.
func (f noticeFolders) keptModule(want digest.Digest) []byte {
	for module := range f.kept(receiptcheck.CaseModule) {
		if digest.Plain(module) == want {
			return module
		}
	}
	return nil
}

// readOwnCase returns nil unless the file is a readable case file of the measurement with the given notice code.
func readOwnCase(path, code string) *receiptcheck.Case {
	c := readCase(path)
	if c == nil {
		return nil
	}
	b, err := receipt.ParseBundle(c.Entries[bundleFile])
	if err != nil {
		return nil
	}
	r, err := receipt.Parse(b.GetReceipt())
	if err != nil || casefile.NoticeCode(r) != code {
		return nil
	}
	return c
}

// asidePrefix begins the name of a case file that was set aside. A number follows it.
const asidePrefix = caseFile + ".unusable-"

// setCaseAside renames the case file in dir, if there is one. An unusable file may have the only copy of a time stamp
// or of an added document, so it is never overwritten.
func setCaseAside(dir string) error {
	path := filepath.Join(dir, caseFile)
	if !exists(path) {
		return nil
	}
	for number := 1; ; number++ {
		if aside := filepath.Join(dir, asidePrefix+strconv.Itoa(number)); !exists(aside) {
			return move(path, aside)
		}
	}
}

// findCaseAside returns the name of a case file that was set aside in dir, or "".
func findCaseAside(dir string) string {
	entries, _ := os.ReadDir(dir) // the folder was just written, and the result is only advice
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), asidePrefix) {
			return entry.Name()
		}
	}
	return ""
}
