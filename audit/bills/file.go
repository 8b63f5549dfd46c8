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
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/blocks"
	"github.com/lacre-metrology/lacre/internal/remedy"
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
// complete, because it must also account for the counters around the period.
func (l Ledger) File(ctx context.Context, meter string, o Options) (*Bill, *File, error) {
	ledger, err := period.Open(ctx, l.Client, l.Trust)
	if errors.Is(err, period.ErrReplay) {
		return nil, nil, remedy.With(errors.New("the replica cannot prove the register, which a bill file needs"),
			"Raise the network's record version to 5 or later, and ask a replica that is up to date.")
	}
	if err != nil {
		return nil, nil, err
	}
	if err := l.checkIntervalMeter(ctx, meter, o.FromUnixNano); err != nil {
		return nil, nil, err
	}
	bill, err := l.Read(ctx, []string{meter}, o)
	if err != nil {
		return nil, nil, err
	}
	counters, err := l.chooseCounters(ctx, ledger, bill)
	if err != nil {
		return nil, nil, err
	}

	contents, err := l.fetchContents(ctx, meter, counters)
	if err != nil {
		return nil, nil, err
	}
	contents.Claims = billfile.Claims{
		Meter:   meter,
		From:    bill.From,
		Until:   bill.Until,
		Zone:    o.Zone.String(), // "UTC" if it is nil
		Tariffs: o.Tariffs,
	}
	file := new(File)
	if file.Content, err = contents.Pack(time.Now()); err != nil {
		return nil, nil, fmt.Errorf("cannot make the bill file: %w", err)
	}
	file.Verified, err = billfile.Verify("of "+meter, file.Content, receiptcheck.Options{Trust: l.Trust})
	if err != nil {
		return nil, nil, err
	}
	return bill, file, checkSameBill(file.Verified, bill)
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

// chooseCounters returns the counters that prove bill. They begin with the last sample captured before the period, or
// with the meter's first. They end with the last sample that has an interval of the period or shows one of its faults.
func (l Ledger) chooseCounters(ctx context.Context, ledger *period.Ledger, bill *Bill) (completeness.Range, error) {
	var lastFaulty uint64
	for _, fault := range bill.Missing {
		lastFaulty = max(lastFaulty, fault.LastCounter)
	}

	var chosen completeness.Range
	for row, err := range l.rows(ctx, bill.Meter, bill.From.UnixNano()) {
		if err != nil {
			return chosen, err
		}
		counter := row.Measurement.Sample.Counter
		if chosen.First == 0 {
			chosen.First = counter
		}
		if chosen.Last < lastFaulty || touchesPeriod(row, bill) {
			chosen.Last = counter
		}
	}
	if chosen.Last == 0 {
		return chosen, billing.ErrNothing
	}

	before, err := ledger.Below(bill.Meter, chosen.First, ledger.Head.Size)
	if err != nil {
		return chosen, err
	}
	if before.Index > 0 {
		chosen.First = before.Counter
	}
	if chosen.Last-chosen.First >= billfile.MaxCounters {
		err := fmt.Errorf("the bill needs counters %s, but a file has at most %d", chosen, billfile.MaxCounters)
		return chosen, remedy.With(err, "Divide the period, and write a file for each part.")
	}
	return chosen, nil
}

// touchesPeriod reports whether row has an interval of the bill's period, or the interval from which its readings must
// continue.
func touchesPeriod(row billing.Row, bill *Bill) bool {
	covered := row.Coverage()
	return !covered.Empty() && covered.Until >= bill.From.UnixNano() && covered.From < bill.Until.UnixNano()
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
	sameAmount := func(a, b Register) bool { return a.Difference == b.Difference }
	sameTotal := slices.EqualFunc(file.Bill.Registers, bill.Registers, sameAmount)
	sameTariffs := reflect.DeepEqual(file.Bill.Tariffs, bill.Tariffs)
	hidesFault := file.Bill.Complete && !bill.Complete
	if !sameTotal || !sameTariffs || hidesFault {
		return remedy.With(errors.New("the bill changed while its records were fetched"), "Run the command again.")
	}
	return nil
}
