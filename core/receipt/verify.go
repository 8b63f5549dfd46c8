package receipt

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// Verifier holds the configuration for verifying receipts and bundles. The zero value checks format and inclusion,
// and reports certificates as undecidable.
type Verifier struct {
	// Trust defines who certifies the log. It may be nil.
	Trust *trust.Bundle
	// TrustMayBeOld makes the verdict on a certificate undecidable instead of refuted if the certificate might be
	// valid under a configuration newer than Trust (see trust.Bundle.MayBeOld). It is for callers whose trust bundle
	// is not kept up to date.
	TrustMayBeOld bool
	// Runner executes modules. It is nil if no WebAssembly engine is available.
	Runner Runner
	// Signatures checks signatures. A cache helps when many receipts share certificates (rule B4). If it is nil,
	// every check is computed.
	Signatures signature.Verifier
	// Certificates caches certificates that many receipts share (rule B4). If it is nil, every certificate is
	// parsed and checked.
	Certificates *tlog.Certificates
	// Brief omits the details of a receipt's verified steps, for non-interactive callers.
	Brief bool
}

// Verify verifies a receipt. The returned receipt is nil if its form is refuted.
func Verify(text []byte, trusted *trust.Bundle) (*Receipt, Report) {
	return Verifier{Trust: trusted}.Receipt(text)
}

// Receipt verifies a receipt's canonical form, inclusion, certificate and record form. The meter's signature
// remains undecidable, because a receipt does not contain the meter's key. The returned receipt is nil if its form
// is refuted.
func (v Verifier) Receipt(text []byte) (*Receipt, Report) {
	report := Report{Steps: make([]Step, 0, 5)}
	r := v.receipt(text, &report)
	report.Steps = append(report.Steps, Step{Name: StepMeterSignature, Optional: true,
		Detail: "the meter's registration is not in a receipt; a bundle has it"})
	if v.replaced(r, &report) {
		report.Steps = append(report.Steps, ReplacedSigners())
	}
	report.conclude()
	return r, report
}

// replaced reports whether r has a valid certificate whose signers have been replaced.
func (v Verifier) replaced(r *Receipt, report *Report) bool {
	return r != nil && report.Step(StepCertificate).Verdict == Verified && v.Trust.Replaced(r.Proof.Certificate)
}

// ReplacedSigners returns StepSigners for a file that no later proof has settled.
func ReplacedSigners() Step {
	return Step{Name: StepSigners, Optional: true,
		Detail: "they have been replaced, and nothing shows that they signed this tree while they were in force"}
}

// receipt appends the first four steps to the report. It returns nil unless the steps that check the receipt's form
// and the record's form are both verified.
func (v Verifier) receipt(text []byte, report *Report) *Receipt {
	add := func(name string, err error, detail func() string) {
		s := newStep(name, "", err)
		if err == nil && !v.Brief {
			s.Detail = detail()
		}
		report.Steps = append(report.Steps, s)
	}
	proof, err := v.Certificates.ParseProof(text)
	if err == nil && len(proof.Extra) == 0 {
		err = fmt.Errorf("the proof carries no record as its extra data")
	}
	if err != nil {
		add(StepCanonicalForm, err, nil)
		for _, name := range []string{StepInclusion, StepCertificate, StepRecordForm} {
			add(name, lack("the receipt is not in canonical form"), nil)
		}
		return nil
	}
	c := proof.Certificate.Checkpoint
	add(StepCanonicalForm, nil, func() string {
		return fmt.Sprintf("tlog-proof of %d bytes, in canonical form", len(text))
	})
	add(StepInclusion, checkInclusion(proof.Extra, proof.Index, proof.Path, c), func() string {
		return fmt.Sprintf("record %d of %d leads to root %s of the checkpoint", proof.Index, c.Size, c.Root.Short())
	})
	add(StepCertificate, v.certificate(proof.Certificate), func() string { return certifiedBy(proof.Certificate) })
	v.explainCertificate(&report.Steps[len(report.Steps)-1], proof.Certificate)
	m, err := ParseMeasurement(proof.Extra)
	if err == nil {
		err = tlog.CheckOrigin(c.Origin, m.Sample.NetworkID)
	}
	add(StepRecordForm, err, func() string {
		return fmt.Sprintf("measurement of sample %s, meter %s, counter %d; header and claim agree, network %s matches "+
			"the origin",
			m.Sample.Digest.Short(), m.Sample.MeterID, m.Sample.Counter, m.Sample.NetworkID.Short())
	})
	if err != nil {
		return nil
	}
	return &Receipt{Proof: proof, Measurement: m}
}

// certificate checks a certificate against the trust bundle. A tree size beyond the last epoch is undecidable,
// because a newer bundle may cover it.
func (v Verifier) certificate(c *tlog.Certificate) error {
	if v.Trust == nil {
		return lack("no trust bundle; the certificate names %s at size %d", c.Checkpoint.Origin, c.Checkpoint.Size)
	}
	if c.Checkpoint.Origin != v.Trust.Origin() {
		return fmt.Errorf("the certificate is for %s, but the trust bundle is for %s",
			c.Checkpoint.Origin, v.Trust.Origin())
	}
	policy, err := v.Trust.Policy(c.Checkpoint.Size)
	if err != nil {
		return lack("%v", err)
	}
	err = v.Certificates.Check(v.signatures(), policy, c)
	if err != nil && v.TrustMayBeOld {
		if why := v.Trust.MayBeOld(v.signatures(), c); why != "" {
			return lack("%s", why)
		}
	}
	return err
}

// explainCertificate marks the step of a rejected certificate that a retired quorum signed beyond its epoch. The
// step's verdict does not change.
func (v Verifier) explainCertificate(step *Step, c *tlog.Certificate) {
	if step.Verdict == Verified || v.Trust == nil {
		return
	}
	if why := v.Trust.BeyondEpoch(v.signatures(), c); why != "" {
		step.Detail = why
		step.BeyondEpoch = true
	}
}

// certifiedBy describes the signers of a certificate that a policy accepted.
func certifiedBy(c *tlog.Certificate) string {
	names := make([]string, len(c.Cosignatures))
	for i, s := range c.Cosignatures {
		names[i] = shortName(c.Checkpoint.Origin, s.Name)
	}
	return fmt.Sprintf("checkpoint of %s at size %d, cosigned by %s, reaches the quorum of the trust bundle",
		c.Checkpoint.Origin, c.Checkpoint.Size, strings.Join(names, ", "))
}

// shortName returns a cosigner's name without the common origin prefix.
func shortName(origin, name string) string { return strings.TrimPrefix(name, origin+"/") }

func (v Verifier) signatures() signature.Verifier {
	if v.Signatures == nil {
		return signature.Direct{}
	}
	return v.Signatures
}
