package state

// This file limits the decisions that take effect in the future, and their replacement (rule S14).

import (
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// HorizonNano is how far ahead a decision may begin: five years.
const HorizonNano = 1827 * 86_400 * 1_000_000_000

// isAfterFutureBound reports whether unixNano is more than marginNano after the latest capture that the block could
// accept, which is the block time plus the network's future bound.
func (b *Block) isAfterFutureBound(unixNano, marginNano int64) bool {
	if unixNano <= 0 { // the difference could overflow
		return false
	}
	aheadNano := unixNano - b.blockTimeUnixNano
	return aheadNano > b.config.Message.GetLimits().GetFutureBoundNano()+marginNano
}

// checkHorizon refuses a decision that begins unreasonably far ahead. The end of a validity is not limited, because a
// later statement can always shorten it.
func (b *Block) checkHorizon(st *statement) error {
	var begins int64
	// Default for AlgorithmStatus, MeterRegistration, MeterStatus, MeterParameters, MeterReverification, Correction:
	// they have an effective time or a verification.
	// Ignores Doubt: a later doubt can remove its periods.
	// Ignores governance, canaries, retention, oversight, MeterKeyRollover: they name no start time.
	switch m := st.body.(type) {
	case algorithmApproval:
		begins, _ = validity(m.Approval)
	case nationalTable:
		begins = m.GetValidFromUnixNano()
	case interface{ GetEffectiveAtUnixNano() int64 }:
		begins = m.GetEffectiveAtUnixNano()
	}
	if m, ok := st.body.(interface{ GetVerification() *recordv1.Verification }); ok {
		begins = max(begins, m.GetVerification().GetValidFromUnixNano())
	}
	if b.isAfterFutureBound(begins, HorizonNano) {
		return invalid("the statement takes effect at %s, more than five years after the block time %s; "+
			"correct the date, or record the statement later", moment(begins), moment(b.blockTimeUnixNano))
	}
	return nil
}

// replaceable reports whether a decision that takes effect at unixNano can still be replaced.
func (b *Block) replaceable(unixNano int64) bool {
	return b.config.assignsBodies() && b.isAfterFutureBound(unixNano, 0)
}

// checkReplaced refuses a statement on a module that would replace a decision that is already in force.
func (b *Block) checkReplaced(old *approved, body algorithmBody) error {
	if old == nil {
		return nil
	}
	// Ignores governance, meters, canaries, retention, oversight, NationalTable, Correction, Doubt:
	// not in a module's chain.
	switch a := body.(type) {
	case algorithmApproval:
		from, _ := validity(old.terms)
		movesStart := a.NotBeforeUnix != old.terms.NotBeforeUnix
		if movesStart && !b.replaceable(from) {
			return invalid("the start of validity of module %s is %s and cannot change", a.Module.Short(), moment(from))
		}
	case algorithmStatus:
		return a.checkReplaced(b, old)
	}
	return nil
}

func (a algorithmStatus) checkReplaced(b *Block, old *approved) error {
	switch a.GetAction() {
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND, recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME:
		spans := old.state.GetSuspensions()
		_, replaced, err := a.reschedule(spans)
		if !b.replaceable(replaced) {
			_, err = a.extend(spans) // fails if the status would replace another
		}
		return err
	case recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE:
		at := old.state.GetSupersededAtUnixNano()
		if at == 0 && a.cancels() {
			return invalid("there is no supersession to cancel")
		}
		if at != 0 && !b.replaceable(at) {
			return invalid("already superseded from %s by module %s", moment(at), shortOf(old.state.GetSuccessor()))
		}
	}
	return nil
}
