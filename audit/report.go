package audit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// Kind classifies a finding.
type Kind string

// The kinds of findings.
const (
	// InvalidBlock means that a leaf or the header differs from what the transition
	// produces. Either it was altered, or replicas certified it without validating
	// it. If this exact block is certified, the finding names the cosigners.
	InvalidBlock Kind = "INVALID_BLOCK"
	// MissingBlock means that the source's blocks have a gap.
	MissingBlock Kind = "MISSING_BLOCK"
	// WrongNetwork means that the ledger does not belong to the trust bundle's
	// network.
	WrongNetwork Kind = "WRONG_NETWORK"
	// BadCertificate means that the trust bundle rejects a certificate, or that the
	// certificate has the wrong tree size.
	BadCertificate Kind = "BAD_CERTIFICATE"
	// WrongRoot means that a valid certificate has a different root than the leaves
	// produce. Either the leaves were altered, or the cosigners certified two
	// trees.
	WrongRoot Kind = "WRONG_ROOT"
	// Uncertified means that no certificate covers the newest blocks. It is
	// undecidable.
	Uncertified Kind = "UNCERTIFIED"
	// DataLoss means that a raw vector is missing and no expiry decision covers it. It
	// is undecidable if the audit ended before the newest block.
	DataLoss Kind = "DATA_LOSS"
	// RawVectorAltered means that a raw vector does not match the digest that the
	// meter signed.
	RawVectorAltered Kind = "RAW_VECTOR_ALTERED"
	// WrongInput means that the claim's input does not match the raw vector and the
	// registration.
	WrongInput Kind = "WRONG_INPUT"
	// WrongResult means that the module's result differs from the one that the
	// endorsers signed.
	WrongResult Kind = "WRONG_RESULT"
	// WrongFuel means that the module's fuel use differs from what the endorsers
	// signed.
	WrongFuel Kind = "WRONG_FUEL"
	// EngineDivergence means that the auditor's compiler and interpreter disagreed.
	// The interpreter's result was compared with the claim. It is undecidable,
	// because the fault is in the auditor's engine.
	EngineDivergence Kind = "ENGINE_DIVERGENCE"
	// ModuleUnavailable means that a module is missing or violates the profile, so
	// its measurements were not re-executed. It is undecidable.
	ModuleUnavailable Kind = "MODULE_UNAVAILABLE"
	// ModuleWithheld means that the approval withholds the module. Only the
	// notified body, or an auditor with the escrowed copy, can re-execute it. It is
	// undecidable.
	ModuleWithheld Kind = "MODULE_WITHHELD"
	// NotReExecuted means that the resumed state comes from a replay that ran no modules,
	// so the earlier measurements were never re-executed. It is undecidable.
	NotReExecuted Kind = "NOT_RE_EXECUTED"
)

// Finding describes one failed check, with the claimed and the found value.
type Finding struct {
	Kind      Kind               `json:"kind"`
	Verdict   receipt.Verdict    `json:"verdict"` // refuted or undecidable
	Height    uint64             `json:"height"`
	Index     uint64             `json:"index"` // log index of the leaf, or of a block's first leaf
	Meter     string             `json:"meter,omitempty"`
	Counter   uint64             `json:"counter,omitempty"`
	Endorsers []receipt.Endorser `json:"endorsers,omitempty"` // who signed the wrong claim
	Cosigners []string           `json:"cosigners,omitempty"` // who certified the invalid data
	Detail    string             `json:"detail"`
	// Measurements is the number of measurements that were not re-executed because of this
	// finding. It is 0 for other kinds of finding.
	Measurements uint64 `json:"measurements,omitempty"`
	Claimed      string `json:"claimed,omitempty"` // the value on the ledger
	Found        string `json:"found,omitempty"`   // what the audit found
}

// String formats the finding as one line.
func (f Finding) String() string {
	var b strings.Builder
	if f.Measurements > 0 {
		fmt.Fprintf(&b, "%s, %s not re-executed", f.Kind, measurements(f.Measurements))
	} else {
		fmt.Fprintf(&b, "%s at height %d, record %d", f.Kind, f.Height, f.Index)
	}
	if f.Meter != "" {
		fmt.Fprintf(&b, ", meter %s counter %d", f.Meter, f.Counter)
	}
	b.WriteString(": " + f.Detail)
	if f.Claimed != "" || f.Found != "" {
		fmt.Fprintf(&b, "; claimed %s, found %s", f.Claimed, f.Found)
	}
	if len(f.Endorsers) > 0 {
		names := make([]string, len(f.Endorsers))
		for i, e := range f.Endorsers {
			names[i] = e.Node + " of " + e.Organisation
		}
		b.WriteString("; endorsed by " + strings.Join(names, ", "))
	}
	if len(f.Cosigners) > 0 {
		b.WriteString("; cosigned by " + strings.Join(f.Cosigners, ", "))
	}
	return b.String()
}

// Report is the outcome of an audit.
type Report struct {
	Verdict    receipt.Verdict `json:"verdict"`
	Conclusion string          `json:"conclusion"`
	Network    digest.Digest   `json:"network"`
	// FromHeight is the first block of this run. Height is the last block that was replayed successfully.
	FromHeight uint64 `json:"fromHeight"`
	Height     uint64 `json:"height"`
	TreeSize   uint64 `json:"treeSize"`
	// CertifiedHeight is the highest block that a certificate under the trust bundle covers. It is meaningful only if
	// Certified is true.
	Certified       bool   `json:"certified"`
	CertifiedHeight uint64 `json:"certifiedHeight"`
	// Unconfirmed is a notice that only replaced keys certify the ledger (rule B6). It does not affect the verdict.
	Unconfirmed string `json:"unconfirmed,omitempty"`

	Records      uint64            `json:"records"`      // leaves replayed in this run
	Measurements uint64            `json:"measurements"` // Measurement leaves among them
	Codes        map[uint32]uint64 `json:"codes"`        // measurements by result code, over all modules
	Refusals     map[string]uint64 `json:"refusals"`     // by module and name, such as "speed 2.0.0: SATURATION"
	ReExecuted   uint64            `json:"reExecuted"`
	// Expired describes the raw vectors that were dropped under expiry decisions.
	Expired Expired `json:"expired"`
	// Computations counts the Measurement leaves that each organisation endorsed
	// (rule S5). Accounting is based on these counts.
	Computations map[string]uint64 `json:"computations"`

	SamplePermille int    `json:"samplePermille"`
	Seed           uint64 `json:"seed"` // reproduces the sample

	Findings []Finding `json:"findings"` // by height, then record
	// Omitted counts findings beyond MaxFindings.
	Omitted uint64 `json:"omitted"`

	before string // summary of the resumed audit

	// State can be passed as Options.Resume to continue the audit. It is nil if the
	// audit ended at an invalid block.
	State *State `json:"-"`

	ledgerOnly bool // Options.LedgerOnly
}

// String formats the report as human-readable lines.
func (r *Report) String() string {
	var b strings.Builder
	if r.Unconfirmed != "" {
		fmt.Fprintln(&b, r.Unconfirmed)
	}
	fmt.Fprintf(&b, "network       %s\n", r.Network)
	if r.FromHeight > r.Height {
		b.WriteString("replayed      no new block\n")
	} else {
		fmt.Fprintf(&b, "replayed      blocks %d to %d, %s, %s\n",
			r.FromHeight, r.Height, plural.Count(r.Records, "record"), plural.Count(r.Measurements, "measurement"))
	}
	if r.ledgerOnly {
		b.WriteString("re-executed   nothing\n")
	} else {
		fmt.Fprintf(&b, "re-executed   %s, a sample of %g %%, chosen with seed %d\n",
			plural.Count(r.ReExecuted, "measurement"), float64(r.SamplePermille)/10, r.Seed)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Refusals)) {
		fmt.Fprintf(&b, "refused       %s by %s\n", measurements(r.Refusals[name]), name)
	}
	if e := r.Expired; e.RawVectors > 0 {
		fmt.Fprintf(&b, "expired       the raw vectors of %s of blocks %d to %d; not re-executed\n",
			plural.Count(e.RawVectors, "measurement"), e.FromHeight, e.ToHeight)
		for _, d := range e.Decisions {
			fmt.Fprintf(&b, "              %s\n", d)
		}
	}
	if r.Certified {
		fmt.Fprintf(&b, "certified     up to block %d\n", r.CertifiedHeight)
	}
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "finding       %s (%s)\n", f, f.Verdict)
	}
	if r.Omitted > 0 {
		fmt.Fprintf(&b, "finding       and %d more\n", r.Omitted)
	}
	fmt.Fprintf(&b, "%s: %s\n", r.Verdict, r.Conclusion)
	return b.String()
}

func (r *Report) conclude(reExecuting bool) {
	r.Verdict, r.ledgerOnly = receipt.Verified, !reExecuting
	var first Finding // the first of the most serious findings
	for _, f := range r.Findings {
		if r.Verdict == receipt.Verified || f.Verdict == receipt.Refuted {
			r.Verdict, first = f.Verdict, f
		}
		if r.Verdict == receipt.Refuted {
			break
		}
	}
	switch {
	case r.Verdict != receipt.Verified && len(r.Findings) == 1 && r.Omitted == 0:
		r.Conclusion = "1 finding: " + first.String()
	case r.Verdict != receipt.Verified:
		r.Conclusion = fmt.Sprintf("%d findings, the most serious: %s", uint64(len(r.Findings))+r.Omitted, first)
	case !reExecuting:
		r.Conclusion = "every block is valid and certified; nothing was re-executed"
	case r.Records == 0:
		r.Conclusion = fmt.Sprintf("no new block since the previous audit, which ended with block %d; %s", r.Height,
			r.before)
	case r.Measurements == 0:
		r.Conclusion = "every block is valid and certified; there was no measurement to re-execute"
	case r.ReExecuted < r.Measurements:
		r.Conclusion = fmt.Sprintf("every block is valid and certified; %d of %s re-executed with the same results",
			r.ReExecuted, plural.Phrase(r.Measurements, "measurement was", "measurements were"))
	case r.Measurements == 1:
		r.Conclusion = "every block is valid and certified; the only measurement was re-executed with the same result"
	default:
		r.Conclusion = fmt.Sprintf("every block is valid and certified; all %d measurements were re-executed with the "+
			"same results", r.Measurements)
	}
	if r.FromHeight > 0 && r.Records > 0 && r.Verdict == receipt.Verified {
		r.Conclusion += fmt.Sprintf("; this covers blocks %d to %d: %s", r.FromHeight, r.Height, r.before)
	}
	if e := r.Expired; e.RawVectors > 0 && r.Verdict == receipt.Verified {
		r.Conclusion += fmt.Sprintf("; the raw vectors of %s were dropped by decisions on the ledger, in "+
			"blocks %d to %d",
			plural.Count(e.RawVectors, "measurement"), e.FromHeight, e.ToHeight)
	}
}

// endEarly marks the report as partial and states how many blocks it covers. A
// verified verdict becomes undecidable, because the remaining blocks are unknown. A
// refuted verdict is kept.
func (r *Report) endEarly(blocks uint64, ended error) {
	read := "no block was read"
	if r.TreeSize > 0 {
		read = fmt.Sprintf("the first %s blocks", notation.Grouped(r.Height+1))
		if blocks > r.Height+1 {
			read = fmt.Sprintf("the first %s of %s blocks", notation.Grouped(r.Height+1), notation.Grouped(blocks))
		}
		read += ": " + r.Conclusion
	}
	if r.Verdict == receipt.Verified {
		r.Verdict = receipt.Undecidable
	}
	cause := ended.Error()
	if errors.Is(ended, context.Canceled) {
		cause = "interrupted"
	}
	r.Conclusion = read + "; " + cause
}

func measurements(n uint64) string {
	if n == 1 {
		return "1 measurement"
	}
	return notation.Grouped(n) + " measurements"
}
