package bills

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/billfile"
	auditcompleteness "github.com/lacre-metrology/lacre/audit/completeness"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// ErrNotIntervals indicates that a bill file was requested for another kind of meter.
var ErrNotIntervals = errors.New("a bill file is only for interval meters; " +
	"a charging station's file would expose other drivers, and a waveform meter has too many records")

// File is a bill file, with the outcome that its recipient will get.
type File struct {
	Content  []byte
	Verified *billfile.Verified
}

// File returns the bill of an interval meter, as Read does, and the file from which the customer recomputes it.
// o must not select values or deliveries.
//
// The file has the bill's amounts, and is complete only if the bill is. It can be incomplete although the bill is
// complete, because it must also account for the counters around the period, and for the whole of its last interval.
func (l Ledger) File(ctx context.Context, meter string, o Options) (*Bill, *File, error) {
	if len(o.Values) > 0 || o.Deliveries {
		return nil, nil, errors.New("a bill file has import and export, so select neither values nor deliveries")
	}
	if err := l.readTests(ctx); err != nil {
		return nil, nil, err
	}
	if err := l.checkIntervalMeter(ctx, meter, o.FromUnixNano); err != nil {
		return nil, nil, err
	}
	ledger, err := period.Open(ctx, l.Client, l.Trust)
	if errors.Is(err, period.ErrReplay) {
		return nil, nil, remedy.With(errors.New("the replica cannot prove the register, which a bill file needs"),
			"Raise the network's record version to 5 or later, and ask a replica that is up to date.")
	}
	if err != nil {
		return nil, nil, err
	}
	bill, err := l.Read(ctx, []string{meter}, o)
	if err != nil {
		return nil, nil, err
	}
	counters, err := l.findCounters(ctx, ledger, bill)
	if err != nil {
		return nil, nil, err
	}

	var file *File
	if bill.Complete {
		file, err = l.makeShortestFile(ctx, bill, o, counters)
	} else {
		file, err = l.makeFile(ctx, bill, o, completeness.Range{First: counters.first, Last: counters.last})
	}
	if err != nil {
		return nil, nil, err
	}
	return bill, file, nil
}

// makeShortestFile makes the file of a complete bill. Every further counter reveals other hours and may be missing, so
// the file has further counters only if they explain a jump in the readings: a later copy can bridge the jump, and an
// earlier table can show that the readings were carried over a gap.
func (l Ledger) makeShortestFile(ctx context.Context, bill *Bill, o Options, c fileCounters) (*File, error) {
	usual := completeness.Range{First: c.first, Last: c.lastBilled}
	file, err := l.makeFile(ctx, bill, o, usual)
	if err != nil || len(file.Verified.Bill.Missing) == 0 {
		return file, err
	}
	earlier, err := l.lastBillableUpTo(ctx, bill.Meter, c.first)
	if err != nil {
		return nil, err
	}
	for _, last := range slices.Compact([]uint64{c.lastBilled, c.last}) {
		for _, first := range slices.Compact([]uint64{c.first, earlier}) {
			counters := completeness.Range{First: first, Last: last}
			if counters == usual || exceedsFile(counters) {
				continue
			}
			longer, err := l.makeFile(ctx, bill, o, counters)
			if err != nil || longer.Verified.Outcome == billfile.Complete {
				return longer, err
			}
		}
	}
	return file, nil
}

func exceedsFile(counters completeness.Range) bool {
	return counters.Last-counters.First >= billfile.MaxCounters
}

// makeFile makes a file with the given counters, verifies it as its recipient will, and compares it with bill.
func (l Ledger) makeFile(ctx context.Context, bill *Bill, o Options, counters completeness.Range) (*File, error) {
	if exceedsFile(counters) {
		err := fmt.Errorf("the bill needs counters %s, but a file has at most %d", counters, billfile.MaxCounters)
		return nil, remedy.With(err, "Divide the period, and write a file for each part.")
	}
	contents, err := l.fetchContents(ctx, bill.Meter, counters)
	if err != nil {
		return nil, err
	}
	contents.Claims = billfile.Claims{
		Meter:   bill.Meter,
		From:    bill.From,
		Until:   bill.Until,
		Zone:    o.Zone.String(), // "UTC" if it is nil
		Tariffs: o.Tariffs,
	}
	content, err := contents.Pack(time.Now())
	if err != nil {
		return nil, fmt.Errorf("cannot make the bill file: %w", err)
	}
	verified, err := billfile.Verify("of "+bill.Meter, content, receiptcheck.Options{Trust: l.Trust})
	if err != nil {
		return nil, err
	}
	return &File{Content: content, Verified: verified}, checkSameBill(verified, bill)
}

// checkIntervalMeter refuses another kind of meter early, by its first measurement from a time onwards.
func (l Ledger) checkIntervalMeter(ctx context.Context, meter string, fromUnixNano int64) error {
	for row, err := range l.rows(ctx, meter, fromUnixNano) {
		if err == nil && !row.HasIntervals() {
			return ErrNotIntervals
		}
		return err
	}
	return nil
}

// fetchContents fetches the records with the given counters and their standing, all in one tree.
func (l Ledger) fetchContents(ctx context.Context, meter string, counters completeness.Range) (*billfile.Contents,
	error) {
	records, report, err := auditcompleteness.Of(ctx, source.Records(l.Client), auditcompleteness.Options{
		Trust:   l.Trust,
		Replica: l.Client,
		Meter:   meter,
		First:   counters.First,
		Last:    counters.Last,
	})
	if err != nil {
		return nil, err
	}
	if len(records) == 0 {
		return nil, fmt.Errorf("%w: the proof of counters %s is %s", blocks.ErrRefuted, counters, report.Verdict)
	}
	treeSize, modules, err := describeRecords(records)
	if err != nil {
		return nil, err
	}

	newest, err := blocks.Open(ctx, l.Client, l.Trust) // the ledger may have grown
	if err != nil {
		return nil, err
	}
	head, err := newest.BlockOf(ctx, treeSize-1)
	if err != nil {
		return nil, err
	}
	standing, err := l.fetchStanding(ctx, head, meter, modules)
	return &billfile.Contents{Records: records, Standing: standing}, err
}

// describeRecords returns the size of the tree of some completeness files, and the modules of their measurements.
func describeRecords(files [][]byte) (treeSize uint64, modules []digest.Digest, err error) {
	for _, encoded := range files {
		file, err := completeness.Parse(encoded)
		if err != nil {
			return 0, nil, err
		}
		certificate, err := tlog.ParseCertificate(file.GetCertificate())
		if err != nil {
			return 0, nil, err
		}
		treeSize = certificate.Checkpoint.Size
		for _, item := range file.GetMeasurements() {
			m, err := receipt.ParseMeasurement(item.GetRecord())
			if err != nil {
				return 0, nil, err
			}
			if !slices.Contains(modules, m.Claim.Algorithm) {
				modules = append(modules, m.Claim.Algorithm)
			}
		}
	}
	return treeSize, modules, nil
}

// checkSameBill fails if a file would show the customer other amounts than bill, or a better verdict.
func checkSameBill(file *billfile.Verified, bill *Bill) error {
	switch file.Outcome {
	case billfile.Forged:
		return fmt.Errorf("%w: %s", blocks.ErrRefuted, file.Problem)
	case billfile.Uncheckable, billfile.Unconfirmed:
		return fmt.Errorf("the bill file would not verify: %s", file.Problem)
	case billfile.Contested, billfile.Incomplete, billfile.Complete:
	}
	isEquivocation := func(o receipt.Objection) bool { return o.ID == receipt.MeterEquivocated }
	if bill.Assessment != nil && slices.ContainsFunc(bill.Assessment.Objections, isEquivocation) {
		return remedy.With(fmt.Errorf("the key of meter %s signed a counter twice, which contests this bill; a bill file "+
			"cannot show that", bill.Meter), "Ask the notified body to examine the meter.")
	}
	sameAmount := func(a, b Register) bool { return a.Difference == b.Difference }
	sameTotal := slices.EqualFunc(file.Bill.Registers, bill.Registers, sameAmount)
	sameTariffs := reflect.DeepEqual(file.Bill.Tariffs, bill.Tariffs)
	hidesFault := file.Bill.Complete && !bill.Complete
	if !sameTotal || !sameTariffs || hidesFault {
		return remedy.With(errors.New("the bill changed while its records were fetched"), "Run the command again.")
	}
	return nil
}
