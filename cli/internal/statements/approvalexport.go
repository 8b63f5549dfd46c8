package statements

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// NewApprovalExport returns the command "lacre approval export".
func NewApprovalExport(a *base.App) *cobra.Command {
	var j Judging
	var out string
	c := &cobra.Command{
		Use:   "export FILE | export MODULE",
		Short: "Export an approval for other tools, such as sigstore",
		Long: `Writes a signed statement as a DSSE envelope that the verifiers of in-toto and
sigstore read: without key ids, and with P-256 signatures in ASN.1. "lacre
statement submit" reads this form too.

FILE is a signed statement. Its signatures are checked against the network's
genesis (--network or --genesis).

MODULE is an approved module, given by name, name and version, SHA-256 (or a
prefix) or file. Its newest approval is read from the certified ledger.`,
		Example: `  lacre approval export approval.dsse --genesis genesis --out approval.sigstore.json
  lacre approval export "speed 3.0.0" --out approval.sigstore.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			from := j.approved
			if j.isStatement(args[0]) {
				from = j.file
			}
			e, keys, err := from(c.Context(), args[0])
			if err != nil {
				return err
			}
			file, err := signedfile.Export(e, keys)
			if err != nil {
				return err
			}
			return a.WriteFile(out, file)
		},
	}
	j.Flags(c)
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to write (default: stdout)")
	return c
}

// isStatement reports whether text names a statement file rather than a module. If no such file exists and there is no
// network to query, the text is treated as the name of a missing file.
func (j *Judging) isStatement(text string) bool {
	if _, err := digest.ParseTyped(text); err == nil {
		return false
	}
	info, err := os.Stat(text)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() { // a folder may have the same name as a module
		network, err := j.Network()
		return err != nil || network == nil && j.Server == ""
	}
	if err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return true
	}
	b, err := userfile.Read(text, drafting.MaxModuleFileBytes)
	return err != nil || !bytes.HasPrefix(b, []byte("\x00asm"))
}

// file reads a signed statement from a file, and returns it with the keys that may sign it.
func (j *Judging) file(ctx context.Context, path string) (*envelope.Envelope, []signature.Key, error) {
	e, err := signedfile.ReadAny(path)
	if err != nil {
		return nil, nil, err
	}
	basis, err := j.Judge(ctx, e)
	if err != nil {
		return nil, nil, err
	}
	if basis == nil {
		return nil, nil, base.Usage("cannot determine who may sign this: give the network's genesis with --network or " +
			"--genesis")
	}
	return e, basis.Keys(e), nil
}

// approved returns the newest approval of a module on the certified ledger, with the keys that were allowed to sign
// it.
func (j *Judging) approved(ctx context.Context, module string) (*envelope.Envelope, []signature.Key, error) {
	seen := history.NewChronicle(history.NoRecord, history.AllModules, record.SubjectNetwork)
	ledger, err := j.History().Certified(ctx, "", seen)
	if err != nil {
		return nil, nil, err
	}
	all, err := typeapproval.ModulesOn(ledger, time.Now())
	if err != nil {
		return nil, nil, err
	}
	meant, err := typeapproval.Named(all, module)
	if err != nil {
		return nil, nil, fmt.Errorf("%w (as of block %d)", err, ledger.Head().Height)
	}
	subject := record.SubjectAlgorithm(meant.Digest)
	height := ledger.Head().Height
	for _, s := range slices.Backward(seen.On(subject, height)) {
		if s.Envelope.PayloadType == record.TypeApproval {
			keys, err := signers.KeysEver(ledger, seen.On(record.SubjectNetwork, height), s.Envelope)
			return s.Envelope, keys, err
		}
	}
	return nil, nil, fmt.Errorf("no approval of module %s is on the ledger (as of block %d)", meant, height)
}
