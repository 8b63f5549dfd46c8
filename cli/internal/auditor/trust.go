package auditor

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// NewTrust returns the command "lacre trust".
func NewTrust(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "trust",
		Short: "Show and update the trust bundle: the keys that may certify",
	}, newTrustShow(a), newTrustUpdate(a), newTrustReplace(a))
}

// shownTrust is the output of "trust show".
type shownTrust struct {
	Origin string       `json:"origin"`
	Digest string       `json:"digest"` // the value to compare and pin
	Epochs []shownEpoch `json:"epochs"` // oldest first
}

type shownEpoch struct {
	LastSize uint64   `json:"last_size"` // last tree size that the epoch certifies; 0 while the epoch is open
	Logs     []string `json:"logs"`
	Replicas []string `json:"replicas"`
	Quorum   string   `json:"quorum"`
}

func newTrustShow(a *base.App) *cobra.Command {
	var t base.Target
	var f base.TrustFlags
	var out string
	c := a.Reading(&cobra.Command{
		Use:     "show",
		Aliases: []string{"list"},
		Short:   "Show a trust bundle from a file, a network directory or a replica",
		Long: `Shows the trust bundle's digest and the keys that may certify the ledger.

--trust reads the bundle from a file, and --server fetches it from a replica. A
bundle from a replica proves nothing by itself: compare its digest with one from
an independent source, or pass that digest with --pin.`,
		Example: `  lacre trust show
  lacre trust show --trust trust
  lacre trust show --server 127.0.0.1:7401 --spki HEX --pin DIGEST --out trust`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if c.Flags().Changed("trust") {
				a.NoEffect(c, "with --trust", "server", "network")
			} else if t.Server != "" {
				f.File = "" // --server wins over the environment
			}
			bundle, err := fetchTrust(c.Context(), &t, &f)
			if err != nil {
				return err
			}
			if out != "" {
				if err := a.WriteFile(out, bundle.Bytes()); err != nil {
					return err
				}
			}
			s := describeTrust(bundle)
			summary := summariseTrust(s)
			if f.Source() == "" && f.Pin == "" {
				summary.Warn("a bundle from a replica proves nothing by itself: compare its digest with one " +
					"from an independent source, or give --pin")
			}
			return printResult(a, &f, s, escape.Fields(s).text(), summary)
		},
	})
	t.Flags(c)
	f.Flags(c)
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to save the bundle in")
	base.OnlyWith(c, "server", "as", "timeout")
	return a.Summarising(c)
}

func fetchTrust(ctx context.Context, t *base.Target, f *base.TrustFlags) (bundle *trust.Bundle, err error) {
	if f.File != "" || t.Server == "" {
		return f.RequiredOr(t,
			base.Usage("no trust bundle: give --trust FILE, --network DIR, or --server HOST:PORT with --spki HEX"))
	}
	err = t.Audit().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		response, err := client.GetTrust(ctx, &ledgerv1.GetTrustRequest{})
		if err != nil {
			return err
		}
		if bundle, err = trust.Parse(response.GetTrust()); err != nil {
			return err
		}
		return f.Check(bundle)
	})
	return bundle, err
}

func describeTrust(bundle *trust.Bundle) shownTrust {
	s := shownTrust{Origin: bundle.Origin(), Digest: bundle.Digest().String()}
	for _, e := range bundle.Epochs() {
		shown := shownEpoch{LastSize: e.LastSize, Quorum: e.Policy.Quorum}
		for _, k := range e.Policy.Logs {
			shown.Logs = append(shown.Logs, k.String())
		}
		for _, w := range e.Policy.Witnesses {
			shown.Replicas = append(shown.Replicas, w.Key.String())
		}
		for _, g := range e.Policy.Groups {
			if g.Name == e.Policy.Quorum {
				shown.Quorum = fmt.Sprintf("%s of %d %s", g.Threshold, len(g.Members), g.Name)
			}
		}
		s.Epochs = append(s.Epochs, shown)
	}
	return s
}

func (s shownTrust) text() string {
	var b strings.Builder
	escape.Fprintf(&b, "origin   %s\ndigest   %s\n", s.Origin, s.Digest)
	for i, e := range s.Epochs {
		escape.Fprintf(&b, "epoch %d  %s\n", i, e.terms())
		for _, r := range e.Replicas {
			escape.Fprintf(&b, "  replica  %s\n", r)
		}
		for _, l := range e.Logs {
			escape.Fprintf(&b, "  log key  %s\n", l)
		}
	}
	return b.String()
}

// terms returns the end and the quorum of the epoch.
func (e shownEpoch) terms() string {
	if e.LastSize == 0 {
		return "open, quorum " + e.Quorum
	}
	return fmt.Sprintf("until tree size %d, quorum %s", e.LastSize, e.Quorum)
}
