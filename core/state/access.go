package state

import (
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// The getters read one decoded value from a view. The value may be shared, so the caller must not modify it. If the
// value does not exist, they return nil and no error.

// GetConfig returns the configuration in force, or nil before genesis.
func GetConfig(view View) (*Config, error) { return newReader(view).loadConfig() }

// GetNode returns the state of a node.
func GetNode(view View, id string) (*statev1.Node, error) { return lookup(view).node(id) }

// GetAlgorithm returns the state of an approved module.
func GetAlgorithm(view View, module digest.Digest) (*statev1.Algorithm, error) {
	return message[statev1.Algorithm](lookup(view), AlgorithmKey(module))
}

// GetTerms returns the terms of a module's approval, unless the approval is withdrawn. It does not check validity
// or suspension, which the ledger checks at the capture time (rule S2). The error is a *reason.Error
// (UnknownAlgorithm or AlgorithmNotInForce), or reports that the state is damaged.
func GetTerms(view View, module digest.Digest) (*approval.Approval, error) {
	a, err := newReader(view).algorithm(module)
	if err != nil {
		return nil, err
	}
	if a == nil {
		return nil,
			reason.New(reason.UnknownAlgorithm, "no approval on the certified ledger names algorithm %s", module.Short())
	}
	if a.state.GetWithdrawn() {
		return nil, reason.New(reason.AlgorithmNotInForce, "the approval of algorithm %s is withdrawn", module.Short())
	}
	return a.terms, nil
}

// GetMeter returns the state of a meter.
func GetMeter(view View, id string) (*statev1.Meter, error) { return lookup(view).meter(id) }

// GetEnrolled returns the state of a meter in the form used to check its measurements.
func GetEnrolled(view View, id string) (*Enrolled, error) { return lookup(view).enrolled(id) }

// GetCanary returns a notified body's commitment to a canary, or nil if there is none yet.
func GetCanary(view View, id string) (*statev1.Canary, error) {
	return message[statev1.Canary](lookup(view), CanaryKey(id))
}

// GetMeterChain returns the state of a meter's counters, or nil before its first sample.
func GetMeterChain(view View, id string) (*statev1.MeterChain, error) {
	return message[statev1.MeterChain](lookup(view), ChainKey(id))
}

// GetDoubts returns the captures that are in doubt because of the given subject. It returns nil if no doubt was ever
// recorded for that subject.
func GetDoubts(view View, about string) (*statev1.Doubts, error) {
	return message[statev1.Doubts](lookup(view), DoubtKey(about))
}

// IndexOf returns the leaf index of a measurement. It returns ok == false if the counter is missing.
func IndexOf(view View, meter string, counter uint64) (index uint64, ok bool, err error) {
	return lookup(view).indexOf(meter, counter)
}

// TLSSubject returns the subject of the node or meter whose TLS key has the given SubjectPublicKeyInfo digest (rule
// N1), or "" if the key is unknown. It also finds a key that its owner has replaced, so the caller must compare the
// digest with the owner's tls_spki.
func TLSSubject(view View, spki []byte) (string, error) {
	subject, err := lookup(view).raw(tlsKey(spki))
	return string(subject), err
}

// FirstCounter returns the counter of a meter's first sample. The ledger never expects a sample with a lower counter.
func FirstCounter(meter *statev1.Meter) uint64 {
	if len(meter.GetKeys()) == 0 {
		return 0 // no transition writes a meter without a key
	}
	return meter.GetKeys()[0].GetFirstCounter()
}

func (r *reader) node(id string) (*statev1.Node, error) {
	return message[statev1.Node](r, NodeKey(id))
}

func (r *reader) meter(id string) (*statev1.Meter, error) {
	e, err := r.enrolled(id)
	if err != nil || e == nil {
		return nil, err
	}
	return e.Meter, nil
}

func (r *reader) indexOf(meter string, counter uint64) (uint64, bool, error) {
	page, err := r.raw(PageKey(meter, counter))
	if err != nil || page == nil {
		return 0, false, err
	}
	_, plusOne, _, ok := splitPage(page, counter)
	if !ok {
		return 0, false, corrupt("page of counter %d of %s is malformed: %x", counter, meter, page)
	}
	return plusOne - 1, plusOne != 0, nil
}

// lastStatement is like LastStatement but includes the block's writes.
func (r *reader) lastStatement(subject string) (*statev1.StatementRef, error) {
	if key, _, err := chainOf(subject); err == nil && r.cells[key] != nil {
		if value, ok := r.cells[key].message.(chained); ok {
			return newestIn(value, subject), nil
		}
	}
	return LastStatement(r.view, subject)
}
