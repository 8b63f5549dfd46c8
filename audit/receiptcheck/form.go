package receiptcheck

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// form describes the format of a receipt or a bundle. Words lists the prefixes of the
// record and signature lines (C2SP tlog-proof).
var form = userfile.Form{
	Accepts: func(b []byte) bool {
		var err error
		if IsBundle(b) {
			_, err = receipt.ParseBundle(b)
		} else {
			_, err = receipt.Parse(b)
		}
		return err == nil
	},
	Words: map[string]int{"extra ": 2, "index ": 0, "\u2014 ": 3},
}

// IsBundle reports whether content lacks the prefix of a receipt. A receipt with a
// damaged prefix is treated as a bundle, and is still refuted.
func IsBundle(content []byte) bool { return !bytes.HasPrefix(content, []byte("c2sp.org/")) }

// bundleBegins is the first byte of every bundle: the tag of its version.
const bundleBegins = 0x08

// UnknownError indicates that a file is neither a receipt nor a bundle.
type UnknownError struct{ File, What string }

func (e *UnknownError) Error() string {
	return fmt.Sprintf("%s is neither a receipt nor a bundle: %s", e.File, e.What)
}

// restore undoes changes that programs commonly make to a file, and returns the original bytes for
// verification. If the second result is not empty, it describes the change, and the caller must pass the
// report to unproven().
func restore(file File) (content []byte, changed string, err error) {
	if IsRegisterFile(file.Content) {
		return nil, "", &UnknownError{file.Name, "it is the register proof for a receipt or a bundle; verify the file " +
			"that it came with"}
	}
	for _, header := range []string{tableMagic, renewal.Header, renewal.RetirementsHeader} {
		if bytes.HasPrefix(file.Content, []byte(strings.TrimSpace(header))) {
			return nil, "", &UnknownError{file.Name, "it has later proofs for a receipt or a bundle; verify that file"}
		}
	}
	content, changed = form.Restore(file.Content)
	if changed != "" || !IsBundle(content) || len(content) > 0 && content[0] == bundleBegins {
		return content, changed, nil
	}
	return nil, "", &UnknownError{file.Name, kindOf(content)}
}

// kindOf describes a file that is neither a receipt nor a bundle.
func kindOf(content []byte) string {
	if bytes.Contains(content, []byte(`"lacre/bill/`)) && !IsCase(content) {
		return "it is one entry of a bill file; check the whole ZIP archive"
	}
	what := "is it the right file?"
	if _, kind := userfile.Text(content); kind != nil {
		what, _, _ = strings.Cut(kind.Error(), ";") // the rest applies only to text files
	}
	return what
}

// unproven converts the report on the restored bytes to one on the changed file. A
// refuted verdict is kept, and any other becomes undecidable.
func unproven(r receipt.Report, changed string) receipt.Report {
	r.Steps[0].Verdict = receipt.Undecidable
	r.Steps[0].Detail = changed + "; the other steps are about the original bytes"
	if r.Verdict == receipt.Refuted {
		return r
	}
	then := ""
	if r.Verdict == receipt.Verified {
		then = ". The original would be verified: " + r.Conclusion
	}
	r.Verdict, r.Conclusion = receipt.Undecidable, "the file was changed: "+changed+". "+userfile.Remedy+then
	return r
}

// cutWitnesses removes the witness signatures that "lacre receipt get --witnessed" appends to a receipt.
func cutWitnesses(content []byte) (certified []byte, witnessed bool) {
	if IsBundle(content) {
		return content, false
	}
	certified, signatures, err := witness.Cut(content)
	if err != nil || signatures == nil {
		return content, false
	}
	return certified, true
}

// unwitnessed adjusts the report on a receipt that had witness signatures appended. Those signatures were not
// checked, so a verified verdict becomes undecidable.
func unwitnessed(r receipt.Report) receipt.Report {
	if r.Verdict != receipt.Verified {
		return r
	}
	r.Verdict = receipt.Undecidable
	r.Conclusion = "this receipt is followed by witness signatures, which \"lacre witness verify\" checks. The " +
		"receipt alone would be verified: " + r.Conclusion
	return r
}

// Claimed returns the SHA-256 of the module that computed a bundle's value, or zero if the bundle cannot
// be parsed.
func Claimed(bundle []byte) digest.Digest {
	b, err := receipt.ParseBundle(bundle)
	if err != nil {
		return digest.Zero
	}
	r, err := receipt.Parse(b.GetReceipt())
	if err != nil {
		return digest.Zero
	}
	return r.Claim.Algorithm
}

// WithModule adds a module to a bundle, so that its result can be recomputed.
func WithModule(bundle, module []byte) ([]byte, error) {
	b, err := receipt.ParseBundle(bundle)
	if err != nil {
		return nil, err
	}
	b.Module = module
	return receipt.BuildBundle(b)
}
