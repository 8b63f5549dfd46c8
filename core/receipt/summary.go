package receipt

import (
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Summary describes a measurement for people and programs. It contains no verdict; see Report for that.
type Summary struct {
	Meter       string  `json:"meter"`
	Counter     uint64  `json:"counter"`
	CapturedAt  string  `json:"capturedAt"`       // RFC 3339, UTC, by the meter's clock
	Period      *Period `json:"period,omitempty"` // set for a charging session or a sample of intervals
	ClockSync   string  `json:"clockSync"`        // "synchronised", "holdover" or "not synchronised"
	StatusFlags uint32  `json:"statusFlags"`
	Bounds      Bounds  `json:"bounds"`
	Site        *Site   `json:"site,omitempty"` // set if the registration was verified
	Code        uint32  `json:"code"`           // see approval.Schema.Judge
	CodeName    string  `json:"codeName"`
	Measured    []Value `json:"measured"` // measured values; only diagnostic values if Refused is set
	Refused     bool    `json:"refused"`  // the module gave no measured value
	// NamesFrom is the source of the values' names and units. It is empty if they come from the approval that the
	// record names, or if the values have no names.
	NamesFrom  string     `json:"namesFrom,omitempty"`
	Considered Considered `json:"considered"` // always shown with the measured values
	// Recalculated is set if a correction names other parameters and the module could be rerun.
	Recalculated *Recalculated `json:"recalculated,omitempty"`
	Disposition  string        `json:"disposition"`
	Approved     *Approved     `json:"approved,omitempty"` // set if the approval was verified
	// the module's inputs; set if the registration was verified
	Parameters []Value    `json:"parameters,omitempty"`
	Standing   *Standing  `json:"standing,omitempty"` // set if the meter's history was verified
	Ledger     Position   `json:"ledger"`
	Endorsers  []Endorser `json:"endorsers,omitempty"` // set if the endorsements were verified
	Digests    Digests    `json:"digests"`
	Proves     []string   `json:"proves"`
	ProvesNot  []string   `json:"provesNot"`

	everTabled bool // as in Contents
}

// dispositionLate is the Disposition of a measurement that was recorded late.
const dispositionLate = "LATE: recorded beyond the lateness bound, no legal result"

// dispositionOf returns the Disposition of a measurement's Summary.
func dispositionOf(m *Measurement) string {
	if m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE {
		return dispositionLate
	}
	return "on time"
}

// Site is the meter's location, according to the parameters in force at the capture.
type Site struct {
	Name         string `json:"name"`
	Latitude     string `json:"latitude,omitempty"`  // decimal degrees north; empty if none is registered
	Longitude    string `json:"longitude,omitempty"` // decimal degrees east
	Lane         uint32 `json:"lane,omitempty"`      // numbered from 1; 0 if the meter is not on a road
	Seal         string `json:"seal"`
	Model        string `json:"model"`
	TypeApproval string `json:"typeApproval"` // the model's certificate
}

// Bounds identifies the two blocks that bound the capture time (rule S2): the newest block that the meter knew, and
// the measurement's block.
type Bounds struct {
	KnownHeight uint64        `json:"knownHeight"`
	KnownBlock  digest.Digest `json:"knownBlock"`
	NotBefore   string        `json:"notBefore,omitempty"` // time of the known block, if its header is available
	Recorded    string        `json:"recorded,omitempty"`  // time of the measurement's block, if known
	// Ahead is how far a meter's clock may run ahead of the measurement's block.
	Ahead string `json:"ahead,omitempty"`
}

// Approved describes the module as its approval does.
type Approved struct {
	Name         string `json:"name"`
	Version      string `json:"version"`
	Manufacturer string `json:"manufacturer"`
	NotifiedBody string `json:"notifiedBody"`
	ValidFrom    string `json:"validFrom"`
	ValidUntil   string `json:"validUntil"` // end of the approval's validity, exclusive
}

// Value is one value of a result. Name and unit are empty without a verified approval.
type Value = approval.Value

// Position is the measurement's position in the ledger.
type Position struct {
	Origin    string        `json:"origin"`
	Index     uint64        `json:"index"`
	TreeSize  uint64        `json:"treeSize"`
	Root      digest.Digest `json:"root"`
	Cosigners []string      `json:"cosigners"`
	Cosigned  string        `json:"cosigned"` // lower median of the cosignatures' times, RFC 3339
}

// Endorser identifies a node that recomputed and signed the result.
type Endorser struct {
	Node         string `json:"node"`
	Organisation string `json:"organisation"`
}

// Evidence describes data that the meter captured with the measurement. The data are stored encrypted, outside the
// ledger.
type Evidence struct {
	Digest    digest.Digest `json:"digest"` // digest of the encrypted bytes
	Size      uint64        `json:"size"`   // size of the encrypted data in bytes
	MediaType string        `json:"mediaType"`
}

// Digests identifies everything that the measurement depends on.
type Digests struct {
	Network        digest.Digest `json:"network"`
	Sample         digest.Digest `json:"sample"`
	RawVector      digest.Digest `json:"rawVector"`
	Evidence       []Evidence    `json:"evidence,omitempty"`
	Module         digest.Digest `json:"module"` // plain SHA-256
	Registration   digest.Digest `json:"registration"`
	Approval       digest.Digest `json:"approval"`
	Config         digest.Digest `json:"config"`
	EndorsementSet digest.Digest `json:"endorsementSet"`
}

// Describe summarises a receipt. The contents come from VerifyBundle and add the details that only a bundle has. Pass
// nil if there is no bundle. The considered value is withheld until Summary.Assess releases it.
func Describe(r *Receipt, contents *Contents) Summary {
	if contents == nil {
		contents = &Contents{}
	}
	s := r.Sample
	checkpoint := r.Proof.Certificate.Checkpoint
	summary := Summary{
		Meter: s.MeterID, Counter: s.Counter, CapturedAt: timeText(s.CapturedAtUnixNano),
		ClockSync: words(s.ClockSync.String(), "CLOCK_SYNC_"), StatusFlags: s.StatusFlags,
		Ledger: Position{
			Origin: checkpoint.Origin, Index: r.Proof.Index, TreeSize: checkpoint.Size, Root: checkpoint.Root,
			Cosigned: timeText(r.Proof.Certificate.MedianTimeUnixNano()),
		},
		Digests: Digests{
			Network: s.NetworkID, Sample: s.Digest, RawVector: s.RawDigest,
			Module: r.Claim.Algorithm, Registration: r.Claim.Registration, Approval: r.Approval,
			Config: r.Config, EndorsementSet: r.EndorsementSet,
		},
		Disposition: dispositionOf(r.Measurement), Considered: considered(r.Measurement, contents),
		Proves: []string{
			"Once verified: this record is at this position in the ledger, unaltered, and a quorum of the replicas certified " +
				"it.",
		},
		ProvesNot: []string{
			"Signal origin: that the raw signal came from the object or supply in question.",
			"Clock accuracy: the capture time is reported by the meter, and bounded only by the blocks around it.",
			"Freshness: what the ledger recorded after this checkpoint, such as a broken seal or a withdrawal.",
			"Conformity: no legal requirement is claimed to be met; that is for the competent authority to judge.",
		},
	}
	summary.setResult(r.Measurement, schemaOf(contents.Approval))
	for _, e := range s.Evidence {
		summary.Digests.Evidence = append(summary.Digests.Evidence, Evidence(e))
	}
	for _, c := range r.Proof.Certificate.Cosignatures {
		summary.Ledger.Cosigners = append(summary.Ledger.Cosigners, shortName(checkpoint.Origin, c.Name))
	}
	for _, e := range contents.Endorsers {
		summary.Endorsers = append(summary.Endorsers, Endorser{Node: e.GetNodeId(), Organisation: e.GetOrganisation()})
	}
	if len(contents.Endorsers) > 0 {
		summary.Proves = append(summary.Proves,
			"Once the bundle is verified: the endorsers named here signed exactly this result of the approved module.")
	}
	if reg, p := contents.Registration, contents.Parameters; reg != nil && p != nil {
		summary.Site = siteOf(p.Site)
		summary.Site.Seal = p.Seal
		summary.Site.Model = reg.GetModel()
		summary.Site.TypeApproval = reg.GetTypeApproval()
	}
	summary.everTabled = contents.everTabled
	summary.Bounds = bounds(r, contents)
	if a := contents.Approval; a != nil {
		summary.Approved = &Approved{
			Name: a.ModuleName, Version: a.ModuleVersion, Manufacturer: a.Manufacturer.Name, NotifiedBody: a.NotifiedBody,
			ValidFrom: timeText(a.NotBeforeUnix * second), ValidUntil: timeText(a.NotAfterUnix * second),
		}
		if p := contents.Parameters; p != nil {
			summary.Parameters = approval.Values(a.Schema.Parameters, p.Values)
		}
	}
	summary.Standing = standing(r, contents)
	summary.imported()
	return summary
}

// setResult fills in the fields that describe m's result, as the schema judges it. The schema may be nil.
func (s *Summary) setResult(m *Measurement, names *approval.Schema) {
	s.Code = names.Judge(m.Result).Code
	s.CodeName = names.CodeName(s.Code)
	s.Refused = s.Code != abi.CodeValid
	s.Measured = names.Measured(m.Result)
	s.Period = describePeriod(m, names)
}

func siteOf(place *recordv1.Site) *Site {
	s := &Site{Name: place.GetName(), Lane: place.GetLane()}
	if north, east := place.GetLatitudeE7(), place.GetLongitudeE7(); north != 0 || east != 0 {
		s.Latitude, s.Longitude = approval.Decimal(int64(north), -7), approval.Decimal(int64(east), -7)
	}
	return s
}

// imported adds a note if the ledger has only an extract of an imported record. The note explains that only the
// importer checked the signature.
func (s *Summary) imported() {
	for _, v := range s.Measured {
		if v.Name == schema.SignaturesChecked && v.Number == 0 && !s.Refused {
			s.ProvesNot = append(s.ProvesNot, "The station's signature: only the importer of the record has checked it. The "+
				"module received an extract without it; checking it again requires the sealed record, which is the evidence.")
		}
	}
}

func bounds(r *Receipt, c *Contents) Bounds {
	b := Bounds{KnownHeight: r.Sample.KnownHeight, KnownBlock: r.Sample.KnownBlock}
	if c.KnownBlock != nil {
		b.NotBefore = timeText(c.KnownBlock.GetBlockTimeUnixNano())
	}
	if c.Lives != nil && c.Lives.RecordedUnixNano != 0 {
		b.Recorded = timeText(c.Lives.RecordedUnixNano)
	}
	if c.Config != nil {
		b.Ahead = time.Duration(c.Config.GetLimits().GetFutureBoundNano()).String()
	}
	return b
}

// Name applies a schema's names and units to the result of a bare receipt, which has no approval. origin describes the
// source of the schema. It is empty if the schema comes from the approval that the record names.
func (s *Summary) Name(r *Receipt, names *approval.Schema, origin string) {
	s.setResult(r.Measurement, names)
	s.NamesFrom = origin
	s.Considered = considered(r.Measurement, &Contents{Approval: &approval.Approval{Schema: *names}})
	s.imported()
}

// schemaOf returns the approval's schema, or nil if a is nil.
func schemaOf(a *approval.Approval) *approval.Schema {
	if a == nil {
		return nil
	}
	return &a.Schema
}

// fieldsOf returns the approval's description of the values, or nil if a is nil.
func fieldsOf(a *approval.Approval) []approval.Field {
	if a == nil {
		return nil
	}
	return a.Schema.Values
}

// words turns an enum's name into words: CLOCK_SYNC_HOLDOVER into "holdover".
func words(name, prefix string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, prefix)), "_", " ")
}

func timeText(unixNano int64) string { return time.Unix(0, unixNano).UTC().Format(time.RFC3339Nano) }
