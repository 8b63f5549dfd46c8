package receiptcheck

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// form is the form of a receipt or a bundle. Its words are those of the record's line
// and of the signatures' (C2SP tlog-proof).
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

// IsBundle tells a bundle from a receipt by how a receipt begins. A receipt damaged there
// is refuted as a bundle, which is as well.
func IsBundle(content []byte) bool { return !bytes.HasPrefix(content, []byte("c2sp.org/")) }

// bundleBegins is the first byte of every bundle: the tag of its version.
const bundleBegins = 0x08

// UnknownError says that a file is neither a receipt nor a bundle.
type UnknownError struct{ File, What string }

func (e *UnknownError) Error() string {
	return fmt.Sprintf("%s is neither a receipt nor a bundle: %s", e.File, e.What)
}

// restore says what programs did to a file that is not in its form; content then has the bytes
// that it had before, so that the one verifier can say what they are worth, and the verdict is
// that of unproven.
func restore(file File) (content []byte, changed string, err error) {
	if IsRegisterFile(file.Content) {
		return nil, "", &UnknownError{file.Name, "it is the register proof for one; verify the file that it came with"}
	}
	content, changed = form.Restore(file.Content)
	if changed != "" || !IsBundle(content) || len(content) > 0 && content[0] == bundleBegins {
		return content, changed, nil
	}
	what := "is it the right file?"
	if _, kind := userfile.Text(content); kind != nil {
		what, _, _ = strings.Cut(kind.Error(), ";") // the rest is for files that are to be text
	}
	return nil, "", &UnknownError{file.Name, what}
}

// unproven is the report on a file that is not in its form, made from that on the bytes
// that it had before: what they refute stays refuted, and nothing is verified by them.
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

// cutWitnesses takes off the signatures of witnesses that "lacre receipt get --witnessed" writes behind a receipt.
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

// unwitnessed is the report on a file with signatures of witnesses, made from that on the receipt before them. Nobody
// compared those signatures with anything, so they refute nothing, and the whole is not verified.
func unwitnessed(r receipt.Report) receipt.Report {
	if r.Verdict != receipt.Verified {
		return r
	}
	r.Verdict = receipt.Undecidable
	r.Conclusion = "signatures of witnesses stand behind this receipt: \"lacre witness verify\" checks them with it. The " +
		"receipt alone would be verified: " + r.Conclusion
	return r
}

// Claimed is the SHA-256 of the module that computed a bundle's value; zero if the bundle cannot be read.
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

// WithModule puts a module into a bundle, so that its result can be computed again.
func WithModule(bundle, module []byte) ([]byte, error) {
	b, err := receipt.ParseBundle(bundle)
	if err != nil {
		return nil, err
	}
	b.Module = module
	return receipt.BuildBundle(b)
}
