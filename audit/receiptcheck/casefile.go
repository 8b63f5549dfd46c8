package receiptcheck

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/archive"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// MaxCaseBytes is the size limit of a case file and of a bill file.
const MaxCaseBytes = archive.MaxBytes

// The entries of a case file that a verifier reads.
const (
	CaseBundle   = archive.CaseMain
	CaseStanding = "bundle.standing"
	CaseRegister = "bundle.register"
	CaseTable    = "bundle.table"
	CaseRenewal  = "bundle.renewal"
	CaseModule   = "module.wasm"
)

var caseKind = archive.Kind{
	Name: "case file",
	Main: CaseBundle,
	Limits: map[string]int{
		CaseBundle:   receipt.MaxBundleBytes,
		CaseStanding: receipt.MaxBundleBytes,
		CaseRegister: MaxRegisterFileBytes,
		CaseTable:    MaxTableFileBytes,
		CaseRenewal:  MaxRenewalBytes,
		CaseModule:   receipt.MaxModuleBytes,
	},
}

// IsCase reports whether content begins like a case file.
func IsCase(content []byte) bool { return bytes.HasPrefix(content, []byte("PK\x03\x04")) }

// IsBill reports whether content is a bill file, which package billfile verifies. An archive with a bundle is always
// a case file.
func IsBill(content []byte) bool {
	return IsCase(content) && archive.Has(content, archive.BillMain) && !archive.Has(content, CaseBundle)
}

// Case is an unpacked case file: a ZIP archive with a bundle and everything that accompanies it. Nothing in it is
// verified.
type Case struct {
	Entries map[string][]byte // the entries that a verifier reads, by names such as CaseBundle
	Others  []string          // the names of all other files, such as the report

	archive *archive.Archive
}

// OpenCase unpacks a case file in memory.
func OpenCase(content []byte) (*Case, error) {
	if IsBill(content) {
		return nil, errors.New(`it is a bill file; check it with "lacre receipt verify"`)
	}
	opened, err := caseKind.Open(content)
	if err != nil {
		return nil, err
	}
	return &Case{Entries: opened.Entries, Others: opened.Others, archive: opened}, nil
}

// File returns the bundle with its companion files. [File.Beside] is the field for the standing file.
func (c *Case) File() File {
	entry := func(name string) func() (string, []byte, error) {
		return func() (string, []byte, error) { return name, c.Entries[name], nil }
	}
	return File{
		Name:     CaseBundle,
		Content:  c.Entries[CaseBundle],
		Beside:   entry(CaseStanding),
		Register: entry(CaseRegister),
		Table:    entry(CaseTable),
		Renewal:  entry(CaseRenewal),
	}
}

// PackCase returns a case file with the given entries, except those that are nil. If earlier is not nil, the result
// also has all of its other entries.
func PackCase(entries map[string][]byte, modified time.Time, earlier *Case) ([]byte, error) {
	if earlier == nil {
		earlier = new(Case)
	}
	return caseKind.Pack(entries, modified, earlier.archive)
}

// verifyCase verifies the bundle in a case file.
func verifyCase(file File, o Options) (*Verified, error) {
	c, err := OpenCase(file.Content)
	if err != nil {
		what := kindOf(file.Content) // an office document is a ZIP archive too
		if strings.Contains(what, "ZIP") {
			what = err.Error()
		}
		return nil, &UnknownError{file.Name, what}
	}
	inner := c.File()
	module := c.Entries[CaseModule]
	matches := module != nil && digest.Plain(module) == Claimed(inner.Content)
	if b, err := receipt.ParseBundle(inner.Content); err == nil && matches && o.Module == nil && b.GetModule() == nil {
		o.Module = func(digest.Digest) ([]byte, error) { return module, nil }
	}
	v, err := verify(inner, o)
	if err != nil {
		return nil, err
	}
	v.Case = c
	v.SHA256 = sha256.Sum256(file.Content)
	v.Bytes = len(file.Content)
	if module != nil && !matches {
		v.ignore("%s is not used, because it is not the module that the record names", CaseModule)
	}
	return v, nil
}
