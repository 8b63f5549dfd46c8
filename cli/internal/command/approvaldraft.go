package command

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// approvalDraft is the command line of `approval draft`.
type approvalDraft struct {
	target
	networkID, predecessor string
	sequence               uint64
	body, manufacturer     string
	key, public            string // of the manufacturer: a private key's file, or the public key
	passphraseFile         string // of that file
	module, schema, renew  string
	fuelLimit              uint64
	validFrom, validUntil  time.Time
	report, out            string
	require                int
	of                     []string
	policy                 string
	withheld               bool
	fitting                fitting
	changed                func(flag string) bool // given on the command line
}

func newApprovalDraft(a *app) *cobra.Command {
	var d approvalDraft
	c := &cobra.Command{
		Use:   "draft",
		Short: "Draft the approval of a module, or its renewal",
		Long: `Writes the text that the notified body and the manufacturer will sign. The
command asks the network which statement comes next. To work without a
connection, give --network-id, and for a renewal also --sequence and
--predecessor.

A module that is not built in needs two more flags. --fuel-limit bounds the work
of one run. --schema names a JSON file that explains the module's parameters,
values and refusals, in their order:
  {"parameters":[{"name":"spacing","unit":"um","scale":0}],
   "values":[{"name":"speed","unit":"km/h","scale":-3}],
   "refusals":[{"code":1,"name":"LOW_SIGNAL"}]}
An earlier approval also works as --schema: its schema is used. The module's
name and version are read from the module.

The module runs on test signals first. If its results do not match the schema,
no draft is written.

--renew drafts an existing approval again, signed or not. A renewal can change
the endorsement policy, the end of validity, the test report and the disclosure.
Another module needs another approval.`,
		Example: `  lacre approval draft --test-report report.json --out approval.json
  lacre approval draft --of institute --of operator --of university --test-report report.json --out approval.json
  lacre approval draft --module radar.wasm --schema radar.json --fuel-limit 5000000 --test-report test.pdf --out a.json
  lacre approval draft --network-id HEX --manufacturer-public HEX --test-report report.json --out approval.json
  lacre approval draft --renew approval.dsse --until 2036-01-01T00:00:00Z --out renewal.json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			d.changed = c.Flags().Changed
			return a.runDraft(c.Context(), &d)
		},
	}
	d.flags(c)
	d.termFlags(c.Flags())
	d.fitting.flags(c.Flags())
	f := c.Flags()
	digestVar(f, &d.networkID, "network-id", "digest of the genesis configuration: draft without a connection")
	f.Uint64Var(&d.sequence, "sequence", 1, "with --network-id: number of this statement about the module")
	digestVar(f, &d.predecessor, "predecessor",
		"with --network-id: digest of the previous statement, if --sequence is above 1")
	f.StringVar(&d.renew, "renew", "", "file of the approval to renew")
	f.StringVar(&d.out, "out", "", "file to write (default: stdout)")
	return c
}

// termFlags are what the approval says.
func (d *approvalDraft) termFlags(f *pflag.FlagSet) {
	f.StringVar(&d.module, "module", builtIn, "file of the module, or "+moduleNames())
	f.StringVar(&d.schema, "schema", "", "JSON file that explains the module's parameters, values and refusals, or "+
		"an approval with the same schema; not for the built-in module")
	f.Uint64Var(&d.fuelLimit, "fuel-limit", 0, "most fuel that one run may use, such as \"lacre module run\" proposes; "+
		"needed for a module that is not built in")
	f.StringVar(&d.body, "notified-body", devnet.NotifiedBody, "id of the notified body")
	f.StringVar(&d.manufacturer, "manufacturer", devnet.Manufacturer, "name of the manufacturer")
	f.StringVar(&d.key, "manufacturer-key", "", "file of the manufacturer's public key, or of the private one, whose "+
		"public half the approval names (default: the key in the network directory)")
	passphraseVar(f, &d.passphraseFile)
	publicKeyVar(f, &d.public, "manufacturer-public",
		"the manufacturer's public key in hexadecimal, as \"lacre key show\" prints it, instead of --manufacturer-key")
	timeVar(f, &d.validFrom, "from", "first capture time that the approval covers (default: an hour ago)")
	timeVar(f, &d.validUntil, "until", "first capture time that it no longer covers (default: in ten years)")
	alias(f, "from", "valid-from")
	alias(f, "until", "valid-until")
	f.StringVar(&d.report, "test-report", "", "file of the type test's report, such as \"lacre module test --out "+
		"FILE\" writes; the approval names its SHA-256")
	f.IntVar(&d.require, "require", 2, "how many of the --of organisations must endorse a measurement")
	f.StringArrayVar(&d.of, "of", devnet.EndorsingOrganisations(),
		"organisation that may endorse a measurement (repeat)")
	policyVar(f, &d.policy, "policy",
		"endorsement policy, such as \"2 of a, b, 2 of (c, d)\", instead of --require and --of")
	f.BoolVar(&d.withheld, "withheld", false,
		"give the module only to the endorsers that the policy names and to the notified body")
}

// fixed are the flags of what has no place in a typeapproval.Renewal.
var fixed = []string{"module", "schema", "fuel-limit", "manufacturer", "manufacturer-key", "manufacturer-public",
	"from"}

func (a *app) runDraft(ctx context.Context, d *approvalDraft) error {
	now := time.Now()
	draft, err := d.terms(ctx, a, now)
	if err != nil {
		return err
	}
	changes, err := d.changes(draft)
	if err != nil {
		return err
	}
	draft = changes.Of(draft)
	place, err := d.place(ctx, draft.Module)
	if err != nil {
		return err
	}
	draft.NetworkID, draft.Sequence, draft.Predecessor = place.NetworkID, place.Sequence, place.Predecessor
	draft.IssuedAtUnix = now.Unix()
	payload, err := draft.Encode()
	if err != nil {
		return err
	}
	a.say("module %s %s, SHA-256 %s; policy %s; statement %d", draft.ModuleName, draft.ModuleVersion, draft.Module,
		draft.Policy, draft.Sequence)
	known := judging{target: d.target}
	basis, _, err := known.founding()
	if err != nil || basis != nil && basis.Config.NetworkID != draft.NetworkID {
		basis = nil // the draft stands without it
	}
	a.warnOfPolicy(basis, draft.Policy)
	a.readOut(record.StatementDigest(record.TypeApproval, payload))
	return a.writeFile(d.out, payload)
}

// terms is the approval that is renewed, or a new one.
func (d *approvalDraft) terms(ctx context.Context, a *app, now time.Time) (*approval.Approval, error) {
	if d.renew == "" {
		return d.first(ctx, a, now)
	}
	for _, flag := range fixed {
		if d.changed(flag) {
			return nil, usage("a renewal cannot change --%s; \"lacre approval draft --help\" lists what it can "+
				"change", flag)
		}
	}
	e, err := readDraft(d.renew)
	if err != nil {
		return nil, err
	}
	if e.PayloadType != record.TypeApproval {
		return nil, fmt.Errorf("%s is a statement of type %s; --renew needs an approval", d.renew, e.PayloadType)
	}
	return approval.Parse(e.Payload)
}

// first is the approval of a module that had none.
func (d *approvalDraft) first(ctx context.Context, a *app, now time.Time) (*approval.Approval, error) {
	if d.report == "" {
		return nil, usage("--test-report FILE is missing: an approval names its test report; \"lacre module test " +
			"--out report.json\" writes one")
	}
	manufacturer, err := d.manufacturerKey(a)
	if err != nil {
		return nil, err
	}
	who, err := d.endorsers()
	if err != nil {
		return nil, err
	}
	known := instrument.ModuleNamed(d.module)
	if known != nil && d.schema != "" {
		return nil, usage("--schema is only for a module that is not built in")
	}
	draft := statement.Approval(statement.Place{}, now, cmp.Or(known, instrument.Default().Current()), d.body,
		d.manufacturer, manufacturer, who, digest.Zero)
	if known == nil {
		if err := d.describe(draft); err != nil {
			return nil, err
		}
		if err := a.put(typeapproval.Unscaled(d.schema), &answered{}); err != nil {
			return nil, err
		}
	}
	draft.FuelLimit = cmp.Or(d.fuelLimit, draft.FuelLimit)
	module, err := readModule(d.module)
	if err != nil {
		return nil, err
	}
	if err := d.fitting.demand(ctx, a, module, &draft.Schema, draft.FuelLimit); err != nil {
		return nil, err
	}
	draft.NotBeforeUnix, err = wholeSeconds("--from", d.validFrom, draft.NotBeforeUnix)
	return draft, err
}

// describe fills in what a module is that this build does not know.
func (d *approvalDraft) describe(draft *approval.Approval) error {
	if d.schema == "" || !d.changed("fuel-limit") {
		return usage("a module that is not built in needs --schema FILE and --fuel-limit N")
	}
	module, err := readModule(d.module)
	if err != nil {
		return err
	}
	m, err := profile.Check(module)
	if err != nil {
		return fmt.Errorf("%s: %w", d.module, err)
	}
	draft.Module, draft.ModuleName, draft.ModuleVersion = digest.Plain(module), m.Name, m.Version
	if draft.Schema, err = typeapproval.ReadSchema(d.schema); err != nil {
		return fmt.Errorf("schema %s: %w", d.schema, err)
	}
	return nil
}

// changes are what the flags say that a renewal may change too; draft is what they change.
func (d *approvalDraft) changes(draft *approval.Approval) (r typeapproval.Renewal, err error) {
	if d.renew != "" && (d.changed("policy") || d.changed("require") || d.changed("of")) {
		who, err := d.endorsers()
		if err != nil {
			return r, err
		}
		r.Policy = &who
	}
	if d.changed("notified-body") {
		r.NotifiedBody = &d.body
	}
	if d.report != "" {
		b, err := userfile.Read(d.report, typeapproval.MaxReportBytes)
		if err != nil {
			return r, fmt.Errorf("test report: %w", err)
		}
		report := digest.Plain(b)
		r.TestReport = &report
	}
	if d.changed("withheld") {
		disclosure := approval.Public
		if d.withheld {
			disclosure = approval.Withheld
		}
		r.Disclosure = &disclosure
	}
	end, err := wholeSeconds("--until", d.validUntil, draft.NotAfterUnix)
	r.NotAfterUnix = &end
	return r, err
}

// wholeSeconds is a time as approvals have it, or the other one if the flag was not given.
func wholeSeconds(flag string, at time.Time, otherwiseUnix int64) (unix int64, err error) {
	if at.IsZero() {
		return otherwiseUnix, nil
	}
	if at.Nanosecond() != 0 {
		return 0, usage("%s is %s; an approval takes whole seconds", flag, notation.Time(at))
	}
	return at.Unix(), nil
}

// manufacturerKey is the public key that the approval names.
func (d *approvalDraft) manufacturerKey(a *app) (key signature.Key, err error) {
	if d.public != "" {
		if d.key != "" {
			return key, usage("give either --manufacturer-key or --manufacturer-public, not both")
		}
		public, err := founding.ParsePublicKey(d.public)
		if err != nil {
			return key, usage("--manufacturer-public: %w", err)
		}
		return public.Key, nil
	}
	if d.key == "" && d.networkID == "" {
		network, err := d.network()
		if err != nil {
			return key, err
		}
		if network != nil {
			d.key = network.KeyPath(devnet.Manufacturer)
		}
	}
	if d.key == "" {
		return key, usage("without a network directory, give --manufacturer-key or --manufacturer-public")
	}
	public, err := a.publicHalf(d.key, d.passphraseFile)
	if err != nil {
		return key, fmt.Errorf("manufacturer's key: %w", err)
	}
	return statement.VerifierKey(public)
}

// endorsers is the endorsement policy.
func (d *approvalDraft) endorsers() (policy.Policy, error) {
	if d.policy != "" {
		p, err := policy.Parse(d.policy)
		if err != nil {
			return p, usage("--policy: %w", err)
		}
		return p, nil
	}
	who := make([]policy.Policy, len(d.of))
	for i, id := range d.of {
		who[i] = policy.Organisation(id)
	}
	return policy.OutOf(d.require, who...), nil
}

// place is where the approval attaches: from the command line, or asked.
func (d *approvalDraft) place(ctx context.Context, module digest.Digest) (p statement.Place, err error) {
	if d.networkID == "" {
		return d.placeOf(ctx, record.SubjectAlgorithm(module))
	}
	return offlinePlace(d.networkID, d.sequence, d.predecessor)
}
