package notifiedbody

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// meterBatch is the command line of `meter batch`.
type meterBatch struct {
	statements.Drafting
	sheet          string
	stationKeys    string
	keygen         bool
	dateOrder      string
	forAll, ignore []string
	at             time.Time
	columns        []string
	directory      func() (*netdir.Network, error) // calls target.network once
}

// NewMeterBatch returns the command "lacre meter batch".
func NewMeterBatch(a *base.App) *cobra.Command {
	var m meterBatch
	c := &cobra.Command{
		Use:   "batch CHANGE TABLE",
		Short: "Draft a statement about each meter of a table, all in one file",
		Long: `Reads a table (.xlsx, .ods or CSV) of up to 100,000 meters, one per row, and
writes one file with a statement about each. CHANGE is register, parameters,
verified, suspend, resume, seal-broken, resealed, key-compromised or
decommission.

"lacre statement sign" shows the file as a list and asks for one digest and one
passphrase. "lacre statement submit" submits all statements.

Columns are named after the flags of "lacre meter register", "parameters" and
"status", or after the module's parameters. A unit may follow the name:
  meter, seal, site, lane, certificate, valid from, valid until, spacing (mm), rate (Hz)
A registration needs the same facts as in "lacre meter register", and the
certificate with its dates. In the column "table", none means no national table.
In a table of new parameters, an empty cell keeps the value that the ledger has.
The output of "lacre meter list --csv" is such a table. Use --column or --ignore
for any other heading. A column that the change cannot set must agree with the ledger.

A charging station needs the column "station key", from a source other than its records, or a
line in the list of --station-keys. "lacre ocmf stations" prefills a table of stations.

The command prints the changes as OLD -> NEW. If the table has errors, it
reports each with its line and column, and writes no draft. If something looks
wrong, such as one certificate for two meters, it asks for confirmation.`,
		Example: `  lacre meter batch register meters.xlsx --out register.json
  lacre meter batch register stations.csv --station-keys manufacturer.csv --out stations.json
  lacre meter batch verified renewals.csv --for-all from=2026-03-01 --for-all until=2027-03-01 --out renewals.json
  lacre meter batch parameters meters.csv --for-all module="speed 3.0.0" --ignore Remarks --out module.json
  lacre meter batch suspend recall.csv --for-all reason="recall of the series" --out suspend.json`,
		Args: base.Exactly(2),
		RunE: func(c *cobra.Command, args []string) error {
			if args[0] != "register" {
				a.NoEffect(c, "for "+args[0], "keygen")
			}
			return runMeterBatch(c.Context(), a, &m, args[0], args[1])
		},
	}
	m.Flags(c)
	f := c.Flags()
	f.StringArrayVar(&m.forAll, "for-all", nil, "default for a column, as `COLUMN=VALUE` (repeat)")
	base.TimeVar(f, &m.at, "at", "short for --for-all at=TIME")
	f.StringArrayVar(&m.ignore, "ignore", nil, "`column` to leave out (repeat)")
	f.StringArrayVar(&m.columns, "column", nil, "what a heading means, as `HEADING=COLUMN` (repeat)")
	f.StringVar(&m.dateOrder, "date-order", "", `"day-first" or "month-first" (default: from the file)`)
	a.Zone.Register(f, "of dates, and of times that have no offset (default: dates are in UTC)")
	f.StringVar(&m.sheet, "sheet", "", "`sheet` to read, if the workbook has several that list meters")
	f.StringVar(&m.stationKeys, "station-keys", "", "`table` with the columns \"serial\" and \"station key\" that "+
		"confirms the keys of charging stations")
	f.BoolVar(&m.keygen, "keygen", false, "generate missing meter keys, like \"lacre meter keygen\"")
	m.Answers.Flags(f, slices.Concat(statements.AboutVerification, statements.AboutParameters)...)
	m.Answers.DoubtFlags(c)
	base.RareExcept(c, "for-all", "column", "ignore", "keygen", "sheet", "zone", "out", "network")
	return c
}

func runMeterBatch(ctx context.Context, a *base.App, m *meterBatch, change, table string) error {
	m.directory = sync.OnceValues(m.Network)
	d := drafting.Batch{Change: change, Name: table, Keys: m.keys, ForAll: map[string]string{}, Ignore: m.ignore}
	if !m.at.IsZero() {
		d.ForAll["at"] = m.at.Format(time.RFC3339Nano)
	}
	for _, given := range m.forAll {
		column, value, ok := strings.Cut(given, "=")
		if !ok {
			return base.Usage("--for-all is %q; want COLUMN=VALUE, such as \"reason=recall\"", given)
		}
		if earlier, repeated := d.ForAll[column]; repeated && earlier != value {
			return base.Usage("the column %q has two defaults, %q and %q: give one", column, earlier, value)
		}
		d.ForAll[column] = value
	}
	if !slices.Contains([]string{"", "day-first", "month-first"}, m.dateOrder) {
		return base.Usage("--date-order is %q; want day-first or month-first", m.dateOrder)
	}
	meanings := make(map[string]string)
	for _, given := range m.columns {
		heading, meaning, found := strings.CutLast(given, "=")
		if !found {
			return base.Usage("--column is %q; want HEADING=COLUMN, such as \"Expiry=until\"", given)
		}
		meanings[strings.ToLower(strings.TrimSpace(heading))] = strings.TrimSpace(meaning)
	}
	rows, remark, err := batch.ReadTable(table, m.sheet)
	if err != nil {
		return err
	}
	if remark != "" {
		a.Say("%s", remark)
	}
	if m.stationKeys != "" {
		if d.StationKeys, remark, err = batch.ReadTable(m.stationKeys, ""); err != nil {
			return fmt.Errorf("--station-keys: %w", err)
		}
		if remark != "" {
			a.Say("%s", remark)
		}
	}
	d.Rows = rows
	rows.DateOrder = m.dateOrder
	rows.Zone = a.Zone.Given
	rows.Heading = func(heading, known string, _ []string) string {
		return cmp.Or(meanings[strings.ToLower(heading)], known)
	}
	desk, err := m.Desk(a)
	if err != nil {
		return err
	}
	draft, err := desk.AskingOnce(func(desk *drafting.Desk) (*drafting.Draft, error) { return desk.DraftBatch(ctx, d) })
	if err != nil {
		return err
	}
	if err := a.WriteFile(m.Out, draft.File); err != nil {
		return err
	}
	return m.tellMeters(draft)
}

// tellMeters calls tellMeter for each registration in a draft.
func (m *meterBatch) tellMeters(draft *drafting.Draft) error {
	for _, message := range draft.Messages {
		if r, ok := message.(*recordv1.MeterRegistration); ok {
			if err := m.tellMeter(r, draft.Schemas); err != nil {
				return err
			}
		}
	}
	return nil
}

// keys returns the keys that "lacre meter keygen" generated.
func (m *meterBatch) keys(id string) (crypto.PublicKey, identity.SPKI, error) {
	network, err := m.directory()
	if err != nil {
		return nil, identity.SPKI{}, err
	}
	if network == nil {
		return nil, identity.SPKI{}, errors.New("is missing, and there is no network directory with the meter's keys")
	}
	return metering.MeterKeys(network.MeterDir(id), id, m.keygen)
}

// tellMeter writes a meter's registration file next to its keys, if the keys are on this machine.
func (m *meterBatch) tellMeter(r *recordv1.MeterRegistration, schemas statement.Schemas) error {
	network, err := m.directory()
	if err != nil || network == nil {
		return err
	}
	dir := network.MeterDir(r.GetMeterId())
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s, err := meterFile(r, schemas)
	if err != nil {
		return err
	}
	return s.Write(dir)
}
