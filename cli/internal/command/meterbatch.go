package command

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// meterBatch is the command line of `meter batch`.
type meterBatch struct {
	target
	networkID, out string
	sheet          string
	forAll, ignore []string
	answers        answered
	directory      func() (*devnet.Network, error) // target.network, read once
}

func newMeterBatch(a *app) *cobra.Command {
	var m meterBatch
	c := &cobra.Command{
		Use:   "batch register|parameters|verified|suspend|resume|seal-broken|resealed|key-compromised|decommission TABLE",
		Short: "Draft a statement about each meter of a table, all in one file",
		Long: `Reads a table (.xlsx, .ods or CSV) with a line for each of up to 100,000 meters, and
writes one file with a statement about each. "lacre approval sign" shows it as a list and
asks for one digest and one passphrase; "lacre approval submit" submits all.

The columns have the names of the flags of "lacre meter register", "parameters" and "status",
or of the module's parameters; a unit may follow the name:
  meter, seal, site, lane, certificate, valid from, valid until, spacing (mm), rate (Hz)
In a table of new parameters, an empty cell keeps the value that the ledger has.
The output of "lacre meter list --csv" is such a table.

The command prints what changes, OLD -> NEW. If anything is wrong, it names every fault with
its line and column, and writes nothing. If something looks like a mistake, such as one
certificate for two meters, it asks first.`,
		Example: `  lacre meter batch register meters.xlsx --out register.json
  lacre meter batch verified renewals.csv --for-all from=2026-03-01 --for-all until=2027-03-01 --out renewals.json
  lacre meter batch parameters meters.csv --for-all module="speed 1.2.0" --ignore Remarks --out module.json
  lacre meter batch suspend recall.csv --for-all reason="recall of the series" --out suspend.json`,
		Args: exactly(2),
		RunE: func(c *cobra.Command, args []string) error { return a.runMeterBatch(c.Context(), &m, args[0], args[1]) },
	}
	m.flags(c)
	f := c.Flags()
	digestVar(f, &m.networkID, "network-id", "digest of the genesis configuration; needed without a network directory")
	f.StringVar(&m.out, "out", "", "file to write (default: stdout)")
	f.StringArrayVar(&m.forAll, "for-all", nil, "value of a column where the table has none, as COLUMN=VALUE (repeat)")
	f.StringArrayVar(&m.ignore, "ignore", nil, "column to leave out (repeat)")
	f.StringVar(&m.sheet, "sheet", "", "name of the workbook's sheet, if several list meters")
	m.answers.flags(f)
	return c
}

func (a *app) runMeterBatch(ctx context.Context, m *meterBatch, change, table string) error {
	m.directory = sync.OnceValues(m.network)
	d := batch.Drafting{Change: change, Now: time.Now().Truncate(time.Millisecond), Keys: m.keys,
		ForAll: map[string]string{}, Ignore: m.ignore}
	for _, given := range m.forAll {
		column, value, ok := strings.Cut(given, "=")
		if !ok {
			return usage("--for-all is %q; want COLUMN=VALUE, such as \"reason=recall\"", given)
		}
		d.ForAll[column] = value
	}
	rows, remark, err := batch.ReadTable(table, m.sheet)
	if err != nil {
		return err
	}
	if remark != "" {
		a.say("%s", remark)
	}
	err = m.approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		d.Modules, err = typeapproval.Modules(ctx, client, d.Now)
		return err
	})
	if err != nil {
		return err
	}
	ledger, err := m.certified(ctx, m.networkID)
	if err != nil {
		return err
	}
	d.Ledger, d.NetworkID = ledger, ledger.Config().NetworkID
	d.Load = func(meters []string) error { return loadMeters(ctx, ledger, meters) }
	if unused := d.Unused(rows); len(unused) > 0 {
		a.say("%s is a list of meters; %q does not use its columns %s", table, change, strings.Join(unused, ", "))
	}
	d.Complete = func(meter *statev1.Meter, r *recordv1.MeterReverification) error { return m.complete(ctx, meter, r) }
	messages, err := d.Draft(rows)
	if err != nil {
		return fmt.Errorf("%s: %w", table, err)
	}
	return a.writeBatch(ctx, m, ledger, messages)
}

// writeBatch shows what is drafted and writes it.
func (a *app) writeBatch(ctx context.Context, m *meterBatch, ledger *follower.Snapshot,
	messages []proto.Message) error {
	known, err := m.onLedger(ctx, a, ledger, messages...)
	if err != nil {
		return err
	}
	if err := checkDrafts(ctx, ledger, known, messages...); err != nil {
		return err
	}
	file, b, err := m.noted(ctx, a, known, messages)
	if err != nil {
		return err
	}
	schemas, err := typeapproval.Schemas("", ledger)
	if err != nil {
		return err
	}
	list, err := b.Summary(schemas, known)
	if err != nil {
		return err
	}
	a.say("%s\ndigest of all %d statements  %s", list, len(b), b.Digest())
	if err := a.ask(b, known, &m.answers); err != nil {
		return err
	}
	if err := a.writeFile(m.out, file); err != nil {
		return err
	}
	for _, message := range messages {
		if r, ok := message.(*recordv1.MeterRegistration); ok {
			if err := m.tellMeter(r, ledger.Config().NetworkID, schemas); err != nil {
				return err
			}
		}
	}
	return nil
}

// keys are those that "lacre meter keygen" made.
func (m *meterBatch) keys(id string) (crypto.PublicKey, identity.SPKI, error) {
	network, err := m.directory()
	if err != nil {
		return nil, identity.SPKI{}, err
	}
	if network == nil {
		return nil, identity.SPKI{}, errors.New("is missing, and there is no network directory with the meter's keys")
	}
	dir := network.MeterDir(id)
	key, err := statement.ReadKey(filepath.Join(dir, meter.KeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, identity.SPKI{}, fmt.Errorf("is missing, and %s has no key: run \"lacre meter keygen %s\", or write "+
			"the key that the manufacturer gives into the table", dir, id)
	}
	if err != nil {
		return nil, identity.SPKI{}, err
	}
	tls, err := identity.Load(filepath.Join(dir, meter.TLSKeyFile))
	if err != nil {
		return nil, identity.SPKI{}, err
	}
	return key.Public(), tls.SPKI(), nil
}

// tellMeter writes how a meter is registered beside its keys, if they are here.
func (m *meterBatch) tellMeter(r *recordv1.MeterRegistration, networkID digest.Digest,
	schemas statement.Schemas) error {
	network, err := m.directory()
	if err != nil || network == nil {
		return err
	}
	dir := network.MeterDir(r.GetMeterId())
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s := meter.Registration{MeterID: r.GetMeterId(), NetworkID: networkID, Channels: r.GetChannels(),
		SampleRateMillihertz: r.GetSampleRateMillihertz()}
	if module, err := digest.FromBytes(r.GetAlgorithm()); err == nil {
		if schema, _ := schemas(module); schema != nil {
			s.SpacingMillimetres = statement.SpacingMillimetres(schema, r.GetParameters())
			s.Module, s.Parameters, s.Schema = module, r.GetParameters(), schema
		}
	}
	return s.Write(dir)
}
