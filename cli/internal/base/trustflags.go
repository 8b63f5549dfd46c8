package base

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/netdir"
)

// TrustFlags holds --trust and --pin. It remembers the file that it read, so each goroutine needs its own copy.
type TrustFlags struct {
	File, Pin string

	read string // the file that Read last read
}

// Flags declares --trust and --pin.
func (t *TrustFlags) Flags(c *cobra.Command) {
	c.Flags().StringVar(&t.File, "trust", "", "`file` of the trust bundle (default: $"+TrustVariable+")")
	annotate(c, VariableKey, TrustVariable, []string{"trust"})
	DigestVar(c.Flags(), &t.Pin, "pin", "expected digest of the trust bundle, in hexadecimal")
	Rare(c, "pin")
}

// Read reads the bundle given by --trust, or else the one in the network directory. It returns nil if there is
// neither.
func (t *TrustFlags) Read(n *netdir.Network) (*trust.Bundle, error) {
	file := t.File
	if file == "" && n != nil {
		file = n.TrustPath()
	}
	if file == "" {
		if t.Pin != "" {
			return nil, Usage("--pin needs a trust bundle: give --trust FILE")
		}
		return nil, nil
	}
	bundle, err := change.ReadTrust(file)
	if err != nil && file == os.Getenv(TrustVariable) {
		return nil, fmt.Errorf("%s: %w", TrustVariable, err)
	}
	if err != nil {
		return nil, err
	}
	t.read = file
	return bundle, t.Check(bundle)
}

// Source names the file that Read used, for a verdict. It returns "" if Read found none.
func (t *TrustFlags) Source() string {
	if t.read != "" && t.read == os.Getenv(TrustVariable) {
		return t.read + " (" + TrustVariable + ")"
	}
	return ShortPath(t.read)
}

// Required is like Read for the target's network, but fails if there is no bundle.
func (t *TrustFlags) Required(of *Target) (*trust.Bundle, error) {
	return t.RequiredOr(of, NoNetwork(TrustAlone))
}

// RequiredOr is like Required, with the error to return if there is no bundle.
func (t *TrustFlags) RequiredOr(of *Target, missing error) (*trust.Bundle, error) {
	network, err := of.Network()
	if err != nil {
		return nil, err
	}
	bundle, err := t.Read(network)
	if err == nil && bundle == nil {
		err = missing
	}
	return bundle, err
}

// Check compares a bundle's digest with --pin.
func (t *TrustFlags) Check(bundle *trust.Bundle) error {
	if t.Pin == "" {
		return nil
	}
	want, err := digest.ParseTyped(t.Pin)
	if err != nil {
		return Usage("--pin: %w", err)
	}
	if got := bundle.Digest(); got != want {
		err := remedy.With(fmt.Errorf("the trust bundle has digest %s, and --pin is %s", got, want),
			"the bundle may have been extended after a change of the network. Ask the publisher of the digest for "+
				`the newer one, or use the older bundle; "lacre trust update" extends it and prints both digests`)
		return &ExitError{Code: ExitRefuted, Err: err}
	}
	return nil
}

// Newer extends a bundle with the later configurations that the replicas prove, so that users need not run "lacre
// trust update" after the network changes. ledger may be a replica's address or a directory; a directory proves
// nothing. The only error is that no replica can be reached.
func (t *Target) Newer(ctx context.Context, ledger string, bundle *trust.Bundle) (*trust.Bundle, error) {
	if info, err := os.Stat(ledger); bundle == nil || ledger != "" && err == nil && info.IsDir() {
		return bundle, nil
	}
	asked := *t
	if err := asked.At(ledger); err != nil {
		return nil, err
	}
	err := asked.Audit().Trusting(bundle).View(ctx, func(_ context.Context, v *view.View) error {
		bundle = v.Trust
		return nil
	})
	return bundle, err
}

// VerifiedHistory returns the configuration history from a replica or a file, verified against the trust bundle from
// the flags or the network directory.
func (t *Target) VerifiedHistory(ctx context.Context, f *TrustFlags,
	file string) (*recordv1.ConfigurationHistory, *governance.History, error) {
	pinned, err := f.RequiredOr(t,
		Usage("a trust bundle is needed to verify the configuration: give --trust FILE, or --network DIR"))
	if err != nil {
		return nil, nil, err
	}
	var history *recordv1.ConfigurationHistory
	if file != "" {
		history, err = change.ReadHistory(file)
	} else {
		err = t.Audit().Trusting(pinned).Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
			history, err = change.Fetch(ctx, client)
			return err
		})
	}
	if err != nil {
		return nil, nil, err
	}
	verified, err := governance.Verify(history, pinned)
	if errors.Is(err, governance.ErrFork) {
		err = escape.LaidOut(err) // it shows two policies
		err = remedy.With(err, `if the organisations confirm that a recovery dropped a configuration, run "lacre trust `+
			`replace" with the bundle that they publish`)
	}
	if errors.Is(err, governance.ErrHistory) || errors.Is(err, governance.ErrFork) {
		err = &ExitError{Code: ExitRefuted, Err: err}
	} else if errors.Is(err, governance.ErrGap) {
		err = &ExitError{Code: ExitUndecidable, Err: err}
	}
	return history, verified, err
}

// ExtendTrust adds the configurations that a replica or a file proves to a trust bundle, and saves both the bundle and
// the configurations. It uses the bundle in the network directory, or the one given by --trust.
func (t *Target) ExtendTrust(ctx context.Context, f *TrustFlags, file string) (path string, before,
	after *trust.Bundle,
	err error) {
	n, err := t.Network()
	if err != nil {
		return "", nil, nil, err
	}
	if path = f.File; path == "" && n != nil {
		path = n.TrustPath()
	}
	if before, err = f.Read(n); err != nil {
		return path, nil, nil, err
	}
	history, verified, err := t.VerifiedHistory(ctx, f, file)
	if err != nil {
		return path, nil, nil, err
	}
	if verified.Trust.Digest() != before.Digest() || !exists(path, change.HistoryFile) {
		err = change.Keep(path, history, verified)
	}
	return path, before, verified.Trust, err
}

func exists(trustPath, name string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(trustPath), name))
	return err == nil
}

// Through returns a copy of t that asks only the replica that an address book lists with this address and TLS key.
func (t *Target) Through(address, spki string) *Target {
	one := *t
	one.Server = address
	one.spki = spki
	one.fromBook = true
	return &one
}
