package account

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// Row is one line of an account.
type Row struct {
	Key          string            `json:"key"`          // organisation, owner, meter, site or period
	Measurements uint64            `json:"measurements"` // Measurement leaves
	Refused      uint64            `json:"refused"`      // measurements with a code other than VALID
	Late         uint64            `json:"late"`         // measurements beyond the lateness bound
	Computations map[string]uint64 `json:"computations"` // by endorsing organisation, refusals and late ones included
}

func row(rows map[string]*Row, key string) *Row {
	r := rows[key]
	if r == nil {
		r = &Row{Key: key, Computations: map[string]uint64{}}
		rows[key] = r
	}
	return r
}

func (r *Row) add(other *Row) {
	r.Measurements += other.Measurements
	r.Refused += other.Refused
	r.Late += other.Late
	for organisation, n := range other.Computations {
		r.Computations[organisation] += n
	}
}

// Account lists the computations of each organisation up to a certified block.
type Account struct {
	Network         digest.Digest `json:"network"`
	FromHeight      uint64        `json:"fromHeight"`      // the first block that counts
	CertifiedHeight uint64        `json:"certifiedHeight"` // last block counted; below FromHeight if none was
	CertifiedTime   string        `json:"certifiedTime"`   // its block time, RFC 3339
	From            string        `json:"from,omitempty"`  // first block time that counts
	Until           string        `json:"until,omitempty"` // end of the period, exclusive
	By              By            `json:"by"`
	Rows            []Row         `json:"rows"` // ascending by key
	// Unowned are the meters that the list of owners does not name, ascending.
	Unowned []string `json:"unowned,omitempty"`
	// Organisations lists the organisations that endorsed a measurement, in
	// ascending order.
	Organisations []string `json:"organisations"`
}

// Account returns the totals of the certified blocks. report must come from the audit
// that supplied the blocks.
func (t *Tally) Account(report *audit.Report) (*Account, error) {
	if t.failed != nil {
		return nil, t.failed
	}
	if report.CertifiedHeight < t.settled {
		return nil, fmt.Errorf("account: blocks up to %[2]d were counted, but the newest certificate is for block %[1]d; "+
			"no valid ledger is so far ahead of its certificates", report.CertifiedHeight, t.settled)
	}
	newest, _, err := t.after.Block(report.CertifiedHeight)
	if err != nil {
		return nil, err
	}
	a := &Account{Network: report.Network, FromHeight: report.FromHeight, CertifiedHeight: report.CertifiedHeight,
		By: t.By, Rows: []Row{}, Organisations: []string{},
		From: timeText(t.FromUnixNano), Until: timeText(t.UntilUnixNano), CertifiedTime: timeText(newest.BlockTimeUnixNano)}
	t.settle(t.pending.Release(report.CertifiedHeight))
	for _, r := range t.rows {
		a.Rows = append(a.Rows, *r)
		for organisation := range r.Computations {
			if !slices.Contains(a.Organisations, organisation) {
				a.Organisations = append(a.Organisations, organisation)
			}
		}
	}
	slices.SortFunc(a.Rows, func(x, y Row) int { return strings.Compare(x.Key, y.Key) })
	slices.Sort(a.Organisations)
	a.Unowned = slices.Sorted(maps.Keys(t.unowned))
	return a, nil
}

func timeText(unixNano int64) string {
	if unixNano == 0 {
		return ""
	}
	return time.Unix(0, unixNano).UTC().Format(time.RFC3339Nano)
}

// table returns the account as cells, starting with a header row.
func (a *Account) table() [][]string {
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	heading := []string{string(a.By), "measurements", "refused", "late"}
	if a.By != Organisation {
		for _, organisation := range a.Organisations {
			heading = append(heading, "computed by "+organisation)
		}
	}
	cells := [][]string{heading}
	for _, r := range a.Rows {
		line := []string{r.Key, number(r.Measurements), number(r.Refused), number(r.Late)}
		if a.By != Organisation {
			for _, organisation := range a.Organisations {
				line = append(line, number(r.Computations[organisation]))
			}
		}
		cells = append(cells, line)
	}
	return cells
}

// CSV returns the table with a header row (RFC 4180, but with LF line endings). It
// does not include the height, which the caller should record separately. A name that
// a spreadsheet would treat as a formula is prefixed with an apostrophe.
func (a *Account) CSV() string {
	cells := a.table()
	var rows [][]any
	for _, line := range cells[1:] {
		rows = append(rows, table.Cells(line))
	}
	return table.Format(cells[0], rows)
}

// String formats the account for display.
func (a *Account) String() string {
	var b strings.Builder
	window := ""
	if a.From != "" {
		window += ", from " + a.From
	}
	if a.Until != "" {
		window += ", before " + a.Until
	}
	if a.FromHeight > 0 {
		window = fmt.Sprintf(", from block %d on%s", a.FromHeight, window)
	}
	fmt.Fprintf(&b, "network %s\ncounted up to the certified block %d of %s%s\n\n", a.Network, a.CertifiedHeight,
		a.CertifiedTime, window)
	cells := a.table()
	widths := make([]int, len(cells[0]))
	for _, line := range cells {
		for i, cell := range line {
			widths[i] = max(widths[i], len(cell))
		}
	}
	for _, line := range cells {
		for i, cell := range line {
			if i == 0 {
				fmt.Fprintf(&b, "%-*s", widths[i], cell)
			} else {
				fmt.Fprintf(&b, "  %*s", widths[i], cell)
			}
		}
		b.WriteByte('\n')
	}
	if len(a.Rows) == 0 {
		b.WriteString("nothing was measured\n")
	}
	return b.String()
}
