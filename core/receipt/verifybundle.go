package receipt

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Runner runs a module once. The result depends only on the module, the input and the fuel limit. An error means
// that the run was impossible (no engine, no memory), never that the module failed. The interface is declared here
// so that core does not depend on the sandbox.
type Runner interface {
	Run(module, input []byte, fuelLimit uint64) (result []byte, fuelUsed uint64, err error)
}

// VerifyBundle verifies a bundle; runner may be nil. The contents are nil when the form of the bundle or of its
// receipt is refuted.
func VerifyBundle(encoded []byte, trusted *trust.Bundle, runner Runner) (*Contents, Report) {
	return Verifier{Trust: trusted, Runner: runner}.Bundle(encoded)
}

// Bundle verifies a bundle's receipt, and then each item against the receipt's leaf and checkpoint. Without a
// module or a runner, re-execution is undecidable and the report's conclusion omits it.
func (v Verifier) Bundle(encoded []byte) (*Contents, Report) {
	return v.BundleWithRegister(encoded, nil)
}

// BundleWithRegister is like Bundle, but uses a register proof to show that the bundle's standing is complete. The
// proof may be empty. The proof never changes the verdict. Any problem with it is reported in Contents.RegisterError.
func (v Verifier) BundleWithRegister(encoded, registerProof []byte) (*Contents, Report) {
	var report Report
	b, err := ParseBundle(encoded)
	if err != nil {
		report.Steps = append(report.Steps, newStep(StepCanonicalForm, "", err))
		for _, name := range allSteps[1:] {
			report.Steps = append(report.Steps, newStep(name, "", lack("the bundle is not in canonical form")))
		}
		report.conclude()
		return nil, report
	}
	r := v.receipt(b.GetReceipt(), &report)
	if r == nil {
		names := allSteps[len(report.Steps):]
		if b.GetStanding() != nil {
			names = append(slices.Clone(names), StepStanding)
		}
		for _, name := range names {
			report.Steps = append(report.Steps, newStep(name, "", lack("the receipt is not for a measurement")))
		}
		report.conclude()
		return nil, report
	}
	restoreRegistration(b)
	c := &checker{Verifier: v, bundle: b, receipt: r, checkpoint: r.Proof.Certificate.Checkpoint,
		registerProof: registerProof, contents: &Contents{Receipt: r}}
	// The meter's key comes from the registration, so the signature step runs after the registration step although
	// the report lists it earlier.
	configuration := c.step(StepConfiguration, c.configuration)
	registration := c.step(StepRegistration, c.registration)
	report.Steps = append(report.Steps,
		c.step(StepMeterSignature, c.meterSignature), configuration, registration,
		c.step(StepApproval, c.approval),
		c.step(StepEndorsements, c.endorsements),
		c.step(StepRawVector, c.rawVector),
		c.step(StepModule, c.module),
		c.step(StepReExecution, c.reExecution),
		c.step(StepNationalTable, c.nationalTable),
		c.step(StepHistory, c.history))
	if b.GetStanding() != nil {
		report.Steps = append(report.Steps, c.step(StepStanding, c.standing))
	}
	if v.replaced(r, &report) {
		report.Steps = append(report.Steps, ReplacedSigners())
		// Retired keys can sign a real tree again with today's date, so only a time inside the tree counts.
		if lives := c.contents.Lives; lives != nil {
			lives.KnownUnixNano = cmp.Or(c.lastBlockUnixNano, r.Sample.CapturedAtUnixNano)
		}
	}
	report.conclude()
	return c.contents, report
}

var allSteps = []string{
	StepCanonicalForm, StepInclusion, StepCertificate, StepRecordForm, StepMeterSignature,
	StepConfiguration, StepRegistration, StepApproval, StepEndorsements, StepRawVector, StepModule, StepReExecution,
	StepNationalTable, StepHistory,
}

// optional lists the steps whose input a bundle may lack. The vector may be in cold storage or erased by a recorded
// decision, the module may not be public, no version of the national table may have been in force yet, and later
// statements may be missing.
var optional = map[string]bool{StepRawVector: true, StepModule: true, StepReExecution: true, StepNationalTable: true,
	StepStanding: true}

// checker holds the state of one bundle's verification. Its steps run in order.
type checker struct {
	Verifier
	bundle     *recordv1.Bundle
	receipt    *Receipt
	checkpoint tlog.Checkpoint
	contents   *Contents

	registerProof     []byte // empty if there is no register proof
	lastBlockUnixNano int64  // time of the last proven block header, or 0
}

func (c *checker) step(name string, check func() (string, error)) Step {
	detail, err := check()
	s := newStep(name, detail, err)
	s.Optional = optional[name]
	return s
}

// configuration checks that the bundle has the configuration that the measurement names.
func (c *checker) configuration() (string, error) {
	config := new(recordv1.NetworkConfig)
	e, err := openMessage(c.bundle.GetConfig(), "configuration", config, c.checkpoint)
	if err != nil {
		return "", err
	}
	if err := sameDigest("configuration", e.Digest(), c.receipt.Config); err != nil {
		return "", err
	}
	network := c.receipt.Sample.NetworkID
	sequence := config.GetHeader().GetSequence()
	if sequence == 1 { // the genesis configuration: the network's identity
		err = sameDigest("genesis configuration", e.Digest(), network)
	} else {
		err = checkHeader(config.GetHeader(), network, record.SubjectNetwork)
	}
	if err != nil {
		return "", err
	}
	origin, err := tlog.Origin(config.GetName(), network)
	if err != nil || origin != c.checkpoint.Origin {
		return "", fmt.Errorf("configuration is for %q, but the checkpoint's origin is %q", origin, c.checkpoint.Origin)
	}
	c.contents.Config = config
	return fmt.Sprintf("digest %s matches the measurement; configuration %d of %s with %d organisations, at index %d",
		c.receipt.Config.Short(), sequence, config.GetName(), len(config.GetOrganisations()),
		c.bundle.GetConfig().GetIndex()), nil
}

// registration checks the meter's registration, which the ledger accepts only once, and the parameters that the
// endorsers' claim names.
func (c *checker) registration() (string, error) {
	reg := new(recordv1.MeterRegistration)
	e, err := openMessage(c.bundle.GetRegistration(), "registration", reg, c.checkpoint)
	if err != nil {
		return "", err
	}
	s := c.receipt.Sample
	if err := checkHeader(reg.GetHeader(), s.NetworkID, record.SubjectMeter(s.MeterID)); err != nil {
		return "", err
	}
	parameters, detail, err := c.parameters(reg, e)
	switch {
	case err != nil:
		return "", err
	case reg.GetMeterId() != s.MeterID:
		return "", fmt.Errorf("the registration is for meter %q, but the sample is from %q", reg.GetMeterId(), s.MeterID)
	case parameters.Algorithm != c.receipt.Claim.Algorithm:
		return "", fmt.Errorf("registration names module %s, but the claim names %s",
			parameters.Algorithm, c.receipt.Claim.Algorithm)
	case parameters.Channels != s.Channels || parameters.SampleRateMillihertz != s.SampleRateMillihertz:
		return "", fmt.Errorf("registration has %d channels at %d mHz, but the sample has %d at %d mHz",
			parameters.Channels, parameters.SampleRateMillihertz, s.Channels, s.SampleRateMillihertz)
	}
	signer, err := c.notifiedBody(e, "")
	if err != nil {
		return "", err
	}
	c.contents.Registration, c.contents.Parameters = reg, parameters
	return fmt.Sprintf("digest %s matches the claim; meter %s, at index %d, %s%s",
		c.receipt.Claim.Registration.Short(), s.MeterID, c.bundle.GetRegistration().GetIndex(), signer, detail), nil
}

// accepted is like notifiedBody for a statement that might be newer than the measurement. The bundle has no
// configuration for later statements, so only the replicas' certificate shows that the right keys signed them.
func (c *checker) accepted(e *envelope.Envelope, index uint64) error {
	if index > c.receipt.Proof.Index {
		return nil
	}
	_, err := c.notifiedBody(e, "")
	return err
}

// notifiedBody checks that the notified body with the given id signed a statement, and describes the signer. If id is
// empty, any notified body in the configuration will do. A statement older than the configuration may be signed by a
// body or key that has since been removed. In that case only the replicas' certificate shows that the statement was
// accepted, and the description mentions this.
func (c *checker) notifiedBody(e *envelope.Envelope, id string) (string, error) {
	if c.contents.Config == nil {
		return "", lack("the configuration, which has the notified bodies' keys, is not verified")
	}
	for _, n := range c.contents.Config.GetNotifiedBodies() {
		if id != "" && n.GetId() != id {
			continue
		}
		signed := uint32(0)
		for _, tagged := range n.GetKeys() {
			if key, err := signature.ParseKey(tagged); err == nil && e.Verify(c.signatures(), key) == nil {
				signed++
			}
		}
		if signed > 0 && signed >= n.GetThreshold() {
			return "signed by notified body " + n.GetId(), nil
		}
	}
	return c.signedEarlier("notified body " + id)
}

// signedEarlier handles a statement that no key of the configuration signed. That is an error unless an earlier
// configuration exists.
func (c *checker) signedEarlier(who string) (string, error) {
	sequence := c.contents.Config.GetHeader().GetSequence()
	if sequence <= 1 {
		return "", fmt.Errorf("no signature by a %s of configuration %d", who, sequence)
	}
	return fmt.Sprintf("accepted by the ledger under a configuration before %d", sequence), nil
}

// meterSignature checks the sample's signature under the key in force for its counter.
func (c *checker) meterSignature() (string, error) {
	reg := c.contents.Registration
	if reg == nil {
		return "", lack("the meter's registration is not verified")
	}
	meter, err := c.meterKeys(reg)
	if err != nil {
		return "", err
	}
	s := c.receipt.Sample
	key, err := meterKeyAt(meter, s.Counter)
	if err != nil {
		return "", err
	}
	if !c.signatures().Verify(key.Kind(), key, s.Signed(), c.receipt.Message.GetSignature()) {
		return "", fmt.Errorf("the signature on sample %s does not verify under %v, the meter's key for counter %d",
			s.Digest.Short(), key, s.Counter)
	}
	return fmt.Sprintf("sample %s is signed by %v, the meter's key for counter %d", s.Digest.Short(), key, s.Counter), nil
}

// approval checks that the bundle has the approval that the measurement names, and that it covers the claim's
// module.
func (c *checker) approval() (string, error) {
	e, err := openStatement(c.bundle.GetApproval(), "approval", record.TypeApproval, c.checkpoint)
	if err != nil {
		return "", err
	}
	if err := sameDigest("approval", e.Digest(), c.receipt.Approval); err != nil {
		return "", err
	}
	a, err := approval.Parse(e.Payload)
	if err != nil {
		return "", err
	}
	cl, s := c.receipt.Claim, c.receipt.Sample
	switch {
	case a.NetworkID != s.NetworkID:
		return "", fmt.Errorf("the approval is for network %s, but the measurement is for %s", a.NetworkID, s.NetworkID)
	case a.Module != cl.Algorithm:
		return "", fmt.Errorf("the approval is for module %s, but the claim is for %s", a.Module, cl.Algorithm)
	case a.FuelLimit != cl.FuelLimit || a.ProfileVersion != cl.ProfileVersion:
		return "", fmt.Errorf("approval has profile %d and fuel limit %d, but the claim has %d and %d", a.ProfileVersion,
			a.FuelLimit, cl.ProfileVersion, cl.FuelLimit)
	case !covers(a, s.CapturedAtUnixNano):
		return "", fmt.Errorf("approval is valid from %s until %s, but the sample was captured %s",
			timeText(a.NotBeforeUnix*second), timeText(a.NotAfterUnix*second), timeText(s.CapturedAtUnixNano))
	}
	if err := a.Schema.CheckResult(c.receipt.Result); err != nil {
		return "", err
	}
	signer, err := c.notifiedBody(e, a.NotifiedBody)
	if err != nil {
		return "", err
	}
	if err := e.Verify(c.signatures(), a.Manufacturer.Key); err != nil {
		return "", fmt.Errorf("manufacturer: %w", err)
	}
	c.contents.Approval = a
	return fmt.Sprintf("digest %s matches the measurement; %s %s, policy %v, %s and by manufacturer %s",
		c.receipt.Approval.Short(), a.ModuleName, a.ModuleVersion, a.Policy, signer, a.Manufacturer.Name), nil
}

const second = 1_000_000_000

func covers(a *approval.Approval, unixNano int64) bool {
	return unixNano >= a.NotBeforeUnix*second && unixNano < a.NotAfterUnix*second
}

// rawVector checks the raw vector against the digest in the meter's header.
func (c *checker) rawVector() (string, error) {
	raw, want := c.bundle.GetRawVector(), c.receipt.Sample.RawDigest
	if len(raw) == 0 {
		return "", lack("the bundle has no raw vector; the header names %s", want.Short())
	}
	if got := sample.DigestRaw(raw); got != want {
		return "", fmt.Errorf("raw vector has digest %s, the signed header names %s", got, want)
	}
	c.contents.RawVector = raw
	return fmt.Sprintf("%d bytes with digest %s, which matches the signed header", len(raw), want.Short()), nil
}

// module checks the module against the SHA-256 that the approval names.
func (c *checker) module() (string, error) {
	module, want := c.bundle.GetModule(), c.receipt.Claim.Algorithm
	if len(module) == 0 {
		return "", lack("the bundle has no module; the approval names %s", want.Short())
	}
	if got := digest.Plain(module); got != want {
		return "", fmt.Errorf("module has SHA-256 %s, the claim and the approval name %s", got, want)
	}
	c.contents.Module = module
	return fmt.Sprintf("%d bytes with SHA-256 %s, which matches the claim and the approval",
		len(module), want.Short()), nil
}

// reExecution checks that running the module on the raw vector reproduces the claim's result. It first checks that
// the claim is about this input, which needs no engine.
func (c *checker) reExecution() (string, error) {
	cl := c.receipt.Claim
	switch {
	case c.contents.RawVector == nil:
		return "", lack("no raw vector was verified")
	case c.contents.Parameters == nil:
		return "", lack("the registration, which has the parameters, is not verified")
	case cl.ProfileVersion != claim.ProfileVersion:
		return "", lack("the claim uses sandbox profile %d, but this program supports %d",
			cl.ProfileVersion, claim.ProfileVersion)
	}
	input, err := claim.Input(c.contents.Parameters, c.receipt.Sample, c.contents.RawVector)
	if err != nil {
		return "", err
	}
	if got := claim.InputDigest(input); got != cl.Input {
		return "", fmt.Errorf("the module's input has digest %s, the claim names %s", got, cl.Input)
	}
	switch {
	case c.contents.Module == nil:
		return "", lack("no module was verified")
	case c.Runner == nil:
		return "", lack("this program has no engine to run the module")
	}
	result, fuelUsed, err := c.Runner.Run(c.contents.Module, input, cl.FuelLimit)
	switch {
	case err != nil:
		return "", lack("the module could not be run: %v", err)
	case !bytes.Equal(result, cl.Result):
		return "", fmt.Errorf("the module gives %x, but the endorsers claim %x", result, cl.Result)
	case fuelUsed != cl.FuelUsed:
		return "", fmt.Errorf("the module uses %d fuel, but the endorsers claim %d", fuelUsed, cl.FuelUsed)
	}
	return fmt.Sprintf("the module gives the same %d result bytes with the same %d fuel", len(result), fuelUsed), nil
}
