package receipt

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
)

// MaxRegisterProofBytes is the size limit of the register proof that accompanies a bundle.
const MaxRegisterProofBytes = 1 << 20

// doubtable returns the subjects whose doubts can mark the measurement. A doubt about a key rollover never marks a
// measurement.
func doubtable(m *Measurement, onMeter []Stated) []string {
	subjects := []string{record.SubjectMeter(m.Sample.MeterID), record.SubjectAlgorithm(m.Claim.Algorithm)}
	for _, st := range onMeter {
		if st.Envelope.PayloadType != record.TypeMeterKeyRollover {
			subjects = append(subjects, record.SubjectStatement(st.Envelope.Digest()))
		}
	}
	return subjects
}

// LacksRegister reports whether the bundle has no usable register proof although its network has a register. Such a
// bundle can still prove that no statement followed the measurement. It cannot prove that it includes every earlier
// doubt.
func (c *Contents) LacksRegister() bool {
	return c.Register == nil && c.Config.GetRecordVersion() >= state.RegisterSince
}

// byRegister compares the bundle with the register after the checkpoint's last block. The first result is false if
// there is no usable proof. If there is one, err names the statements that are missing from the bundle, or is nil if
// the bundle is complete.
func (c *checker) byRegister() (decided bool, err error) {
	if len(c.registerProof) == 0 {
		return false, nil
	}
	register, err := c.contents.openRegister(c.registerProof)
	if err == nil {
		err = c.compareWith(register)
	}
	c.contents.RegisterError = err
	if missing := (*missingError)(nil); err != nil && !errors.As(err, &missing) {
		return false, nil
	}
	c.contents.Register = register
	return true, err
}

func (c *Contents) openRegister(proof []byte) (*state.Register, error) {
	if n := len(proof); n > MaxRegisterProofBytes {
		return nil, fmt.Errorf("the register proof has %d bytes, the limit is %d", n, MaxRegisterProofBytes)
	}
	if c.LastBlock == nil {
		return nil, errors.New("the bundle lacks the header of the checkpoint's last block")
	}
	return state.OpenRegister(c.LastBlock, proof)
}

// compareWith returns a *missingError if the register has a statement that the bundle lacks. The statements on each
// subject were verified to be a chain from the first one, so it is enough to compare the newest statement on each
// subject.
func (c *checker) compareWith(register *state.Register) error {
	if err := c.tableInForce(register); err != nil {
		return err
	}
	m, lives := c.receipt.Measurement, c.contents.Lives
	meter, module := record.SubjectMeter(m.Sample.MeterID), record.SubjectAlgorithm(m.Claim.Algorithm)
	chains := map[string][]*envelope.Envelope{}
	for _, st := range slices.Concat(lives.Meter, lives.Algorithm, lives.Corrections) {
		subject, err := state.SubjectOf(st.Envelope)
		if err != nil {
			return err
		}
		chains[subject] = append(chains[subject], st.Envelope)
	}
	subjects := []string{meter, module, record.SubjectCorrection(m.Sample.MeterID)}
	for _, about := range doubtable(m, lives.Meter) {
		subjects = append(subjects, record.SubjectDoubt(about))
	}
	for _, subject := range subjects {
		next, newest, err := state.NextStatement(register, subject)
		if err != nil {
			return err
		}
		chain, last := chains[subject], digest.Zero
		if len(chain) > 0 {
			last = chain[len(chain)-1].Digest()
		}
		if last != newest {
			return lack("the register has %d statements on %s, but the bundle has %d", next-1, subject, len(chain))
		}
	}
	return lives.readTable(m, register, c.contents.Parameters.NationalTable)
}

// tableInForce returns a *missingError, and drops the bundle's national table, if another version covers the capture.
func (c *checker) tableInForce(register *state.Register) error {
	want, err := tableVersion(register, c.contents.Parameters.NationalTable, c.receipt.Sample.CapturedAtUnixNano)
	if err != nil {
		return err
	}
	if have := c.contents.Table.GetVersion(); have != want {
		c.contents.Table = nil
		return lack("version %d of national table %s was in force at the capture, and the bundle does not have it",
			want, c.contents.Parameters.NationalTable)
	}
	return nil
}

// tableVersion returns the number of the version of a national table that covers a capture, or 0 if none does.
func tableVersion(register *state.Register, id string, capturedAtUnixNano int64) (uint32, error) {
	if id == "" {
		return 0, nil
	}
	table, err := state.GetTable(register, id)
	if err != nil {
		return 0, err
	}
	versions := table.GetVersions() // versions[0] is version 1
	return uint32(slices.Index(versions, state.VersionAt(versions, capturedAtUnixNano)) + 1), nil
}
