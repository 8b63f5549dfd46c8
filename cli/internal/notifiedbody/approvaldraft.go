package notifiedbody

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/office"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// approvalDraft is the command line of `approval draft`.
type approvalDraft struct {
	statements.Drafting
	body, manufacturer    string
	key, public           string // the manufacturer's private key file, or its public key
	passphraseFile        string // file with the passphrase of the private key
	module, schema, renew string
	fuelLimit             uint64
	validFrom, validUntil time.Time
	report                string
	require               int
	of                    []string
	policy                string
	withheld, published   bool
	fitting               base.Fitting
	changed               func(flag string) bool // reports whether the flag was given on the command line
}

// NewApprovalDraft returns the command "lacre approval draft".
func NewApprovalDraft(a *base.App) *cobra.Command {
	var d approvalDraft
	c := &cobra.Command{
		Use:   "draft",
		Short: "Draft the approval of a module, or its renewal",
		Long: `Writes a draft for the notified body and the manufacturer to sign. The command
gets the next statement number from the network. To work offline, give
--network-id and, for a renewal, --sequence and --predecessor.

Outside a "lacre dev" network, give the manufacturer's name and key. The notified
body and the policy come from the network: its only body, and a majority of the
organisations that run an endorser. A module that is not built in needs --public
or --withheld on every network, because publishing it cannot be undone.

For a module that is not built in, the schema and the fuel limit come from the
report of "lacre module test --out", which must be about this module. The
command repeats the type test, and writes no draft unless every figure matches.
It finds the report's recordings and reference table by their digests: in the
files and folders of --recording, and then in the report's folder and its
subfolders. Without --module, such a report must be about the default module.

If you give both --fuel-limit and --schema, nothing is taken from the report,
and its recordings are not needed. --fuel-limit limits the work of one run.
--schema is a JSON file that describes the module's parameters, values and
refusals, in order:
  {"parameters":[{"name":"spacing","unit":"um","scale":0}],
   "values":[{"name":"speed","unit":"km/h","scale":-3}],
   "refusals":[{"code":1,"name":"LOW_SIGNAL"}]}
An earlier approval also works as --schema: its schema is used. The module's
name and version are read from the module.

The module runs on test signals first. If its results do not match the schema,
no draft is written. The test report is checked as by "lacre approval verify".
A first approval is refused if the type test failed or was inconclusive. The
command asks about such a renewal, about a report that cannot be checked or
tested no accuracy, and about a fuel limit that is too low for a tested input.

--renew drafts a renewal of an existing approval, signed or unsigned. A renewal
can change the endorsement policy, the end of validity, the test report and the
disclosure. From record version 6, it names the responsible body, and can move a
start that is still ahead. A different module needs a new approval.`,
		Example: `  lacre approval draft --test-report report.json --out approval.json
  lacre approval draft --of institute --of operator --of university --test-report report.json --out approval.json
  lacre approval draft --module radar.wasm --withheld --test-report report.json --recording lab/ --out approval.json
  lacre approval draft --network-id HEX --notified-body ID --policy "2 of a, b, c" --manufacturer NAME --manufacturer-public HEX --test-report report.json --out approval.json
  lacre approval draft --renew approval.dsse --until 2036-01-01T00:00:00Z --out renewal.json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			d.changed = c.Flags().Changed
			return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
				return d.draft(c.Context(), a, desk)
			})
		},
	}
	d.OfflineFlags(c, "module", 1)
	d.termFlags(c.Flags())
	d.fitting.Flags(c.Flags())
	f := c.Flags()
	f.Lookup("recording").Usage = "file or folder with the report's recordings and reference table; with --rate, " +
		"an additional input for the schema check (repeat)"
	f.Lookup("predecessor").Usage += ", if --sequence is above 1"
	f.StringVar(&d.renew, "renew", "", "`file` of the approval to renew")
	d.Answers.Flags(f, statements.AboutReport...)
	d.Answers.Flags(f, statement.OddNumbers)
	base.IgnoredWith(c, "policy", "require", "of")
	base.IgnoredWith(c, "manufacturer-public", "passphrase-file")
	base.IgnoredWith(c, "renew", append(statements.TrialFlags(), "passphrase-file")...)
	base.OnlyWith(c, "recording", statements.FormatFlags()...)
	base.RareExcept(c, "module", "test-report", "manufacturer", "public", "withheld", "out", "renew", "network")
	return c
}

// termFlags declares the flags for the terms of the approval.
func (d *approvalDraft) termFlags(f *pflag.FlagSet) {
	f.StringVar(&d.module, "module", base.BuiltIn, "`file` of the module, or "+base.ModuleNames())
	f.StringVar(&d.schema, "schema", "", "JSON `file` that explains the module's parameters, values and refusals, or "+
		"an approval with the same schema; not for a built-in module (default: the report's)")
	f.Uint64Var(&d.fuelLimit, "fuel-limit", 0, "fuel limit for one run (default: the built-in module's, or the one "+
		"that \"lacre module test\" proposed)")
	f.StringVar(&d.body, "notified-body", "", "`id` of the notified body (default: the network's only one)")
	f.StringVar(&d.manufacturer, "manufacturer", "", "`name` of the manufacturer")
	f.StringVar(&d.key, "manufacturer-key", "",
		"`file` of the manufacturer's public or private key; only the public key "+
			"is used (default: on a development network, its example key)")
	base.PassphraseVar(f, &d.passphraseFile)
	f.Var(notation.KeyFlag(&d.public), "manufacturer-public",
		"the manufacturer's public key in hexadecimal, as \"lacre key show\" prints it, instead of --manufacturer-key")
	base.TimeVar(f, &d.validFrom, "from", "first capture time that the approval covers (default: an hour ago)")
	base.TimeVar(f, &d.validUntil, "until", "end of the approval's validity, not included (default: in ten years)")
	f.StringVar(&d.report, "test-report", "", "`file` of the report from \"lacre module test --out FILE\"; the "+
		"approval includes its SHA-256")
	f.IntVar(&d.require, "require", 0, "how many of the --of organisations must endorse a measurement (default: a "+
		"majority)")
	f.StringArrayVar(&d.of, "of", nil, "`organisation` that may endorse a measurement (repeat; default: those that "+
		"run an endorser)")
	base.PolicyVar(f, &d.policy, "policy",
		"endorsement policy, such as \"2 of a, b, 2 of (c, d)\", instead of --require and --of")
	f.BoolVar(&d.published, "public", false, "let anyone download the module; this cannot be undone")
	f.BoolVar(&d.withheld, "withheld", false,
		"give the module only to the endorsers that the policy names and to the notified body")
}

// fixed lists the flags that a renewal cannot change. They have no field in drafting.Terms.
var fixed = []string{"module", "schema", "fuel-limit", "manufacturer", "manufacturer-key", "manufacturer-public"}

func (d *approvalDraft) draft(ctx context.Context, a *base.App, desk *drafting.Desk) (*drafting.Draft, error) {
	terms, err := d.terms()
	if err != nil {
		return nil, err
	}
	if d.renew != "" {
		terms.Start = d.validFrom
		if renewed, err := batch.Read(d.renew); err == nil { // DraftRenewal reports the error
			terms.Reports = office.Available(office.TestReports(filepath.Dir(d.renew), renewed))
		}
		return desk.DraftRenewal(ctx, d.renew, terms)
	}
	first := drafting.Approval{Terms: terms, Module: d.module, Schema: d.schema,
		FuelLimit: ifGiven(d.changed("fuel-limit"), d.fuelLimit), From: d.validFrom, Trial: d.fitting.Trial(a),
		Manufacturer: d.manufacturer, ModuleOmitted: !d.changed("module"), Recordings: d.fitting.Recording.Files,
		ReadRecording: base.LabReader(io.Discard, false)}
	if d.key == "" && d.public == "" && desk.Simulated {
		network, err := d.Required()
		if err != nil {
			return nil, err
		}
		d.key = network.KeyPath(netdir.Manufacturer)
	}
	if d.key != "" || d.public != "" {
		first.ManufacturerKey = func() (signature.Key, error) { return d.manufacturerKey(a) }
	}
	ownSettings := []string{"rate", "parameter", "values"}
	if len(first.Recordings) > 0 {
		ownSettings = statements.FormatFlags(ownSettings...)
	}
	if slices.ContainsFunc(ownSettings, d.changed) {
		first.OwnTrial = func(table string) (_ drafting.Trial, err error) {
			d.fitting.Recording.Files, err = base.ListRecordings(first.Recordings, table)
			return d.fitting.Trial(a), err
		}
	}
	return desk.DraftApproval(ctx, first)
}

// terms returns the terms that the flags give.
func (d *approvalDraft) terms() (drafting.Terms, error) {
	if i := slices.IndexFunc(fixed, d.changed); d.renew != "" && i >= 0 {
		return drafting.Terms{}, base.Usage(
			"a renewal cannot change --%s; \"lacre help approval draft\" lists what it "+
				"can change", fixed[i])
	}
	withheld := ifGiven(d.changed("withheld"), d.withheld)
	if d.changed("public") {
		if withheld != nil {
			return drafting.Terms{}, base.Usage("give --public or --withheld, not both")
		}
		withheld = new(!d.published)
	}
	who, err := d.endorsers()
	return drafting.Terms{
		Policy:       who,
		Require:      ifGiven(d.changed("require"), d.require),
		NotifiedBody: ifGiven(d.changed("notified-body"), d.body),
		Withheld:     withheld,
		TestReport:   d.report, Until: d.validUntil,
	}, err
}

// manufacturerKey returns the manufacturer's public key for the approval.
func (d *approvalDraft) manufacturerKey(a *base.App) (key signature.Key, err error) {
	if d.public != "" {
		if d.key != "" {
			return key, base.Usage("give either --manufacturer-key or --manufacturer-public, not both")
		}
		public, err := founding.ParsePublicKey(d.public)
		if err != nil {
			return key, base.Usage("--manufacturer-public: %w", err)
		}
		return public.Key, nil
	}
	public, err := a.PublicHalf(d.key, d.passphraseFile)
	if err != nil {
		return key, fmt.Errorf("manufacturer's key: %w", err)
	}
	return statement.VerifierKey(public)
}

// endorsers returns the endorsement policy, or nil if the flags name no organisation.
func (d *approvalDraft) endorsers() (*policy.Policy, error) {
	switch {
	case d.policy != "":
		p, err := policy.Parse(d.policy)
		if err != nil {
			return nil, base.Usage("--policy: %w", err)
		}
		return &p, nil
	case len(d.of) == 0:
		return nil, nil
	case d.changed("require"):
		return new(drafting.AtLeast(d.require, d.of)), nil
	}
	return new(drafting.Majority(d.of)), nil
}
