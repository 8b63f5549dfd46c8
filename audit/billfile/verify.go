package billfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/archive"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// Outcome answers whether a bill's amounts may be used. The names never change.
type Outcome string

// The outcomes, in order of precedence.
const (
	Forged      Outcome = "forged"      // a signature or a proof is false
	Uncheckable Outcome = "uncheckable" // the trust bundle or a statement is missing, or the claims give no bill
	Unconfirmed Outcome = "unconfirmed" // replaced signers, no full answer from today's ledger, or other zone data
	Contested   Outcome = "contested"   // a statement contests or corrects a billed record
	Incomplete  Outcome = "incomplete"  // the file does not account for the whole period
	Complete    Outcome = "complete"
)

// Step is a day or an hour of a bill.
type Step = billing.Step

// Verified is the outcome for a bill file.
type Verified struct {
	Outcome Outcome `json:"outcome"`
	Problem string  `json:"problem,omitempty"` // why the file is forged, uncheckable or unconfirmed
	// BeyondEpoch reports that the only problem found is that a retired quorum signed the file beyond its epoch (see
	// receipt.Report.BeyondEpoch). No text may then call the file forged.
	BeyondEpoch bool `json:"beyondEpoch,omitempty"`
	// OtherNetwork reports that the file is Forged because its certificate and the trust bundle differ in origin.
	OtherNetwork bool `json:"-"`

	Claims Claims `json:"claims"`
	// ZoneDifference is nil unless the file's offsets differ from this computer's. The bill then has no tariff periods.
	ZoneDifference *ZoneDifference `json:"zoneDifference,omitempty"`
	Findings
	// Unchecked lists the entries that were not read, such as the instructions.
	Unchecked []string `json:"unchecked,omitempty"`
	// Newest is the record that reached the ledger last, verified as a receipt. Its certificate and its time stamps
	// cover all records. It is nil unless the records are verified.
	Newest *receiptcheck.Verified `json:"-"`

	archive    *archive.Archive
	options    billing.Options // from Claims
	rows       []billing.Row   // in the order of their counters
	statements *provenStatements
	hasOffsets bool // the file has the supplier's offsets
	later      laterFindings
}

// Findings holds the facts that a file proves. It is zero if the file is forged or uncheckable.
type Findings struct {
	// FirstCounter and LastCounter are the ends of the file's range. Later counters may exist.
	FirstCounter    uint64               `json:"firstCounter,omitempty"`
	LastCounter     uint64               `json:"lastCounter,omitempty"`
	MissingCounters []completeness.Range `json:"missingCounters,omitempty"`
	Later           *Later               `json:"laterCounters,omitempty"`
	// StartUnproven reports that counters before FirstCounter may have intervals of the period.
	StartUnproven bool          `json:"startUnproven,omitempty"`
	AsOf          time.Time     `json:"asOf,omitzero"`  // all statements up to this time were examined
	Site          string        `json:"site,omitempty"` // of the meter, when it signed the newest record
	Bill          *billing.Bill `json:"bill,omitempty"`
}

// Verify verifies the bill file called name, and recomputes its bill. It returns an error only if the file cannot be
// read. It does not use the options for modules and approvals.
func Verify(name string, content []byte, o receiptcheck.Options) (*Verified, error) {
	v := new(Verified)
	contents, err := v.unpack(content)
	if err != nil {
		err = fmt.Errorf("cannot read the bill file %s: %w", name, err)
		return nil, remedy.With(err, "Ask the supplier for the file again, and check it with the newest release.")
	}

	judge := completeness.Judge{Trust: o.Trust, TrustMayBeOld: true}
	newest, err := v.readRecords(contents.Records, judge)
	if err != nil {
		v.fail(Forged, err.Error())
		return v, nil
	}
	if !v.checkCertificate(newest, o) {
		return v, nil
	}
	if v.statements, err = contents.Standing.open(v.Newest.Receipt.Proof.Certificate); err != nil {
		v.fail(Forged, err.Error())
		return v, nil
	}
	v.conclude()
	return v, nil
}

// unpack opens the archive and checks the form of the claims.
func (v *Verified) unpack(content []byte) (contents *Contents, err error) {
	if v.archive, err = archiveKind().Open(content); err != nil {
		return nil, err
	}
	if contents, err = readContents(v.archive.Entries); err != nil {
		return nil, err
	}
	v.Unchecked = v.archive.Others
	v.Claims = contents.Claims
	if v.options, err = v.Claims.options(); err != nil {
		return nil, err
	}
	return contents, v.checkOffsets()
}

// checkOffsets compares the supplier's offsets, if the file has them, with this computer's.
func (v *Verified) checkOffsets() error {
	text := v.archive.Entries[offsetsEntry]
	if text == nil {
		return nil
	}
	supplier, err := parseOffsets(text, v.Claims.From)
	if err != nil {
		return fmt.Errorf("%s: %w", offsetsEntry, err)
	}
	v.hasOffsets = true
	if v.ZoneDifference = v.Claims.compareOffsets(supplier, v.options.Zone); v.ZoneDifference != nil {
		v.options.Tariffs = nil
	}
	return nil
}

func (v *Verified) fail(outcome Outcome, problem string) {
	v.Outcome = outcome
	v.Problem = problem
	v.Findings = Findings{}
}

// readRecords verifies the completeness files, and sets the rows and the findings about counters. It returns a receipt
// of the newest record. The certificate may still be unknown to the trust bundle.
func (v *Verified) readRecords(files [][]byte, judge completeness.Judge) (newest []byte, err error) {
	var results []*completeness.Result
	var items []*recordv1.ProvenRecord
	var certificate []byte
	for i, encoded := range files {
		file, err := completeness.Parse(encoded)
		if err != nil {
			return nil, fmt.Errorf("the records are malformed: %w", err)
		}
		if i > 0 && !bytes.Equal(file.GetCertificate(), certificate) {
			return nil, errors.New("the records have different certificates")
		}
		if i > 0 && file.GetFirstCounter() <= results[i-1].Last {
			return nil, fmt.Errorf("counter %d follows counter %d", file.GetFirstCounter(), results[i-1].Last)
		}
		certificate = file.GetCertificate()
		if i == 0 {
			v.OtherNetwork = isOtherNetwork(certificate, judge.Trust)
		}
		if i == 0 && isBeyondEpoch(certificate, judge.Trust) {
			judge.Trust = nil // checkCertificate rejects it, unless the records fail first
		}
		results = append(results, judge.Verify(encoded))
		items = append(items, file.GetMeasurements()...)
	}
	joined := completeness.Join(results)
	switch {
	case joined.Verdict == receipt.Refuted:
		return nil, errors.New(joined.Conclusion)
	case joined.Meter != v.Claims.Meter:
		return nil, fmt.Errorf("the records are of meter %s, but the file names meter %s", joined.Meter, v.Claims.Meter)
	case len(items) == 0:
		return nil, errors.New("the file has no record")
	}

	for _, item := range items {
		m, err := receipt.ParseMeasurement(item.GetRecord())
		if err != nil {
			return nil, err
		}
		v.rows = append(v.rows, billing.Row{Measurement: m, Record: item.GetIndex()})
	}
	v.FirstCounter = joined.First
	v.LastCounter = joined.Last
	v.MissingCounters = joined.Missing
	return receiptOfNewest(items, certificate)
}

func isOtherNetwork(certificate []byte, trusted *trust.Bundle) bool {
	parsed, err := tlog.ParseCertificate(certificate)
	return err == nil && trusted != nil && parsed.Checkpoint.Origin != trusted.Origin()
}

func isBeyondEpoch(certificate []byte, trusted *trust.Bundle) bool {
	parsed, err := tlog.ParseCertificate(certificate)
	return err == nil && trusted != nil && trusted.BeyondEpoch(signature.Direct{}, parsed) != ""
}

func receiptOfNewest(items []*recordv1.ProvenRecord, certificate []byte) ([]byte, error) {
	newest := slices.MaxFunc(items, func(a, b *recordv1.ProvenRecord) int {
		return cmp.Compare(a.GetIndex(), b.GetIndex())
	})
	path, err := pathOf(newest)
	if err != nil {
		return nil, err
	}
	parsed, err := tlog.ParseCertificate(certificate)
	if err != nil {
		return nil, err
	}
	return receipt.Build(newest.GetRecord(), newest.GetIndex(), path, parsed)
}

// checkCertificate verifies the receipt of the newest record together with the renewal file. It sets v.Newest and
// returns true, or sets the outcome.
func (v *Verified) checkCertificate(newest []byte, o receiptcheck.Options) bool {
	checked := receiptcheck.VerifyBare(receiptcheck.File{
		Name:    "the newest record",
		Content: newest,
		Renewal: func() (string, []byte, error) { return renewalEntry, v.Renewal(), nil },
	}, o)
	v.BeyondEpoch = checked.BeyondEpoch()
	switch {
	case checked.Verdict == receipt.Refuted:
		v.fail(Forged, checked.Conclusion)
	case checked.Verdict != receipt.Verified:
		v.fail(Uncheckable, checked.Conclusion)
	default:
		v.Newest = checked
	}
	return v.Newest != nil
}

// conclude computes the bill of the verified records and statements, and sets the outcome.
func (v *Verified) conclude() {
	if err := v.examine(); err != nil {
		v.fail(Uncheckable, err.Error())
		return
	}
	v.Problem = v.whyUnconfirmed()
	switch {
	case v.Problem != "":
		v.Outcome = Unconfirmed
	case len(v.Bill.Against) > 0:
		v.Outcome = Contested
	case !v.Bill.Complete:
		v.Outcome = Incomplete
	case v.later.gapErr != nil:
		// A gap can be honest, so it hides no objection and no fault that is already proven.
		v.Outcome = Unconfirmed
		v.Problem = v.later.gapErr.Error()
		v.Bill.Complete = false
		v.Bill.Open = append(v.Bill.Open, "a later counter was not examined")
	case v.ZoneDifference != nil && v.Claims.Tariffs != nil:
		// The total does not depend on the zone, so a file without tariffs is complete on every computer.
		v.Outcome = Unconfirmed
		v.Problem = v.ZoneProblem()
		v.Bill.Complete = false
		v.Bill.Open = append(v.Bill.Open, "the supplier's time zone data differ from this computer's")
	default:
		v.Outcome = Complete
	}
}

// examine sets the findings that depend on the statements.
func (v *Verified) examine() (err error) {
	for _, row := range v.rows {
		if !row.HasIntervals() {
			return fmt.Errorf("counter %d is not from a module for interval meters that this release knows",
				row.Measurement.Sample.Counter)
		}
	}
	if signersReplaced := v.Newest.Step(receipt.StepSigners).Name != ""; signersReplaced && !v.statements.isToday {
		// Retired keys can sign a real tree again with any date, so only a time inside the tree counts.
		v.statements.asOf = v.statements.blockTime
	}
	if err := v.assessRows(); err != nil {
		return err
	}
	if v.Site, err = v.statements.siteOf(v.Newest.Receipt.Measurement); err != nil {
		return err
	}

	// Capture times rise with the counters (rule S2), and a sample counts only for the time before its capture. No
	// counter before a sample that was captured before the period can therefore concern the period.
	first := v.rows[0].Measurement.Sample
	meter, err := state.GetMeter(v.statements.register, v.Claims.Meter)
	if err != nil {
		return err
	}
	v.StartUnproven = first.CapturedAtUnixNano >= v.options.FromUnixNano && first.Counter != state.FirstCounter(meter)

	v.AsOf = v.statements.asOf
	if v.Bill, err = v.compute(v.options); err != nil {
		return err
	}
	v.applyLater()
	return nil
}

// whyUnconfirmed returns the reason why today's ledger may not confirm the file, or "".
func (v *Verified) whyUnconfirmed() string {
	if step := v.Newest.Step(receipt.StepCurrentLedger); step.Name != "" && step.Verdict != receipt.Verified {
		return "the comparison with today's ledger failed: " + step.Detail
	}
	if step := v.Newest.Step(receipt.StepSigners); step.Name != "" && step.Verdict != receipt.Verified {
		return "the keys that certified the records have been replaced"
	}
	if v.later.err != nil {
		return "the later counters could not be examined: " + v.later.err.Error()
	}
	return ""
}

// compute runs the billing engine. The engine assumes that it is given all of the ledger's records, so compute adds
// the reasons why the file may not have them.
func (v *Verified) compute(o billing.Options) (*billing.Bill, error) {
	bill, err := billing.Read(o, billing.Source{ID: v.Claims.Meter, First: &v.rows[0], Rows: v.rowsFrom})
	if err != nil {
		return nil, err
	}
	v.assumeZoneData(bill)
	if v.StartUnproven {
		bill.Open = append(bill.Open, "the file begins neither before the period nor with the meter's first sample")
	}
	for _, missing := range v.MissingCounters {
		bill.Open = append(bill.Open, fmt.Sprintf("counters are missing from the file: %s", missing))
	}
	if why := v.whyUnconfirmed(); why != "" {
		bill.Open = append(bill.Open, why)
	}
	if bill.Complete && len(bill.Open) == 0 && !v.hasFinishedEnd() {
		const why = "the last interval was signed before it ended, so a later counter may add to it"
		bill.Missing = append(bill.Missing, billing.Missing{From: bill.Until, Until: bill.Until, Why: why})
	}
	if len(bill.Open) > 0 || len(bill.Missing) > 0 {
		bill.Complete = false
	}
	return bill, nil
}

// Days returns the energy of each day in the claimed zone. A step is complete if the file's records cover it; only
// the Outcome reports whether they may be used. Days fails if there is a ZoneDifference.
func (v *Verified) Days() ([]Step, error) { return v.steps(billing.Day) }

// Hours is like Days for each hour.
func (v *Verified) Hours() ([]Step, error) { return v.steps(billing.Every(time.Hour)) }

func (v *Verified) steps(every billing.Every) ([]Step, error) {
	if v.Bill == nil {
		return nil, errors.New(v.Problem)
	}
	if v.ZoneDifference != nil {
		return nil, errors.New(v.ZoneProblem())
	}
	o := v.options
	o.Every = every
	bill, err := v.compute(o)
	if err != nil {
		return nil, err
	}
	for i := range bill.Steps {
		if v.laterMayChange(&bill.Steps[i]) {
			bill.Steps[i].Complete = false
		}
	}
	return bill.Steps, nil
}
