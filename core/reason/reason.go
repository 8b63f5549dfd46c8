// Package reason defines the closed list of reasons for a refusal. The strings appear in ErrorInfo.reason and in
// outcomes. docs/reference/errors.md explains each one, and a test keeps that page consistent with the list.
package reason

import (
	"errors"
	"fmt"
)

// Reason is a stable, upper-case name of a cause.
type Reason string

// The reasons for which records and samples are refused.
const (
	Malformed           Reason = "MALFORMED"              // not decodable
	NotCanonical        Reason = "NOT_CANONICAL"          // decodable, but not the canonical encoding (rule B1)
	TooLarge            Reason = "TOO_LARGE"              // above a size limit
	WrongNetwork        Reason = "WRONG_NETWORK"          // the network id belongs to another network
	Unsigned            Reason = "UNSIGNED"               // no signature at all
	BadSignature        Reason = "BAD_SIGNATURE"          // a signature that does not verify
	WeakKey             Reason = "WEAK_KEY"               // a public key that rule B3 excludes
	UnknownMeter        Reason = "UNKNOWN_METER"          // no such registration
	MeterNotInService   Reason = "METER_NOT_IN_SERVICE"   // suspended, decommissioned or barred
	OutOfVerification   Reason = "OUT_OF_VERIFICATION"    // captured outside every verification
	WrongAlgorithm      Reason = "WRONG_ALGORITHM"        // not the algorithm that the meter used at the capture time
	UnknownAlgorithm    Reason = "UNKNOWN_ALGORITHM"      // no approval names it
	AlgorithmNotInForce Reason = "ALGORITHM_NOT_IN_FORCE" // outside validity, suspended or withdrawn
	WrongChannelCount   Reason = "WRONG_CHANNEL_COUNT"    // differs from the registration
	WrongSampleRate     Reason = "WRONG_SAMPLE_RATE"      // differs from the parameters in force
	DigestMismatch      Reason = "DIGEST_MISMATCH"        // bytes do not have the digest that was signed
	FutureDated         Reason = "FUTURE_DATED"           // captured after the block's time plus the bound (rule S2)
	BackDated           Reason = "BACK_DATED"             // captured before the block that the sample names (rule S2)
	TimeNotMonotonic    Reason = "TIME_NOT_MONOTONIC"     // capture times decrease with the counter (rule S2)
	// The sample or statement refers to a block that is not on this ledger.
	UnknownBlock Reason = "UNKNOWN_BLOCK"
	Duplicate    Reason = "DUPLICATE" // the sample is already recorded; its receipt is returned
	// A different sample already uses this counter, or the chain of samples is broken (rule S3).
	Equivocation Reason = "EQUIVOCATION"
	// The counter is below the meter's first counter, or in an abandoned gap.
	CounterOutOfRange Reason = "COUNTER_OUT_OF_RANGE"
	// The meter would exceed the limit on gaps. Send the missing samples first.
	TooManyGaps      Reason = "TOO_MANY_GAPS"
	WrongDisposition Reason = "WRONG_DISPOSITION" // marked as late although it is on time, or the reverse
	StaleConfig      Reason = "STALE_CONFIG"      // names a configuration that is not in force
	// The record refers to a registration or parameter version that was not in force at the capture time.
	StaleRegistration   Reason = "STALE_REGISTRATION"
	StaleApproval       Reason = "STALE_APPROVAL"       // names an approval that is not in force
	PolicyNotMet        Reason = "POLICY_NOT_MET"       // not enough distinct organisations endorsed
	BadEndorsement      Reason = "BAD_ENDORSEMENT"      // claim, index, root or endorser does not match
	OutOfSequence       Reason = "OUT_OF_SEQUENCE"      // not the next statement on its subject (rule S4)
	NotAuthorised       Reason = "NOT_AUTHORISED"       // signed, but a required signature is missing
	AlreadyReported     Reason = "ALREADY_REPORTED"     // the event is on the ledger (rule S3)
	BadEvidence         Reason = "BAD_EVIDENCE"         // the evidence does not prove the event
	Expired             Reason = "EXPIRED"              // a statement whose validity ended before its block
	UnknownOrganisation Reason = "UNKNOWN_ORGANISATION" // a policy names an organisation outside the network
	// a heartbeat less than 10 s after the meter's previous heartbeat
	TooSoon Reason = "TOO_SOON"
	// A validity period or effective time overlaps a period that was already assigned or used.
	Overlapping Reason = "OVERLAPPING"
	// the meter already has a registration, which cannot be overwritten
	AlreadyRegistered Reason = "ALREADY_REGISTERED"
	KeyInUse          Reason = "KEY_IN_USE"        // the key has or had another owner, or the meter used it before
	InvalidStatement  Reason = "INVALID_STATEMENT" // well formed and signed, but its content is not allowed
	WrongPlace        Reason = "WRONG_PLACE"       // a record that is misplaced in its submission or block
	EvidenceErased    Reason = "EVIDENCE_ERASED"   // the ledger records that the evidence was erased
	// The decision would expire raw vectors that are still within the configured retention period.
	RetentionNotOver Reason = "RETENTION_NOT_OVER"
)

// The reasons that come from a service and not from a record.
const (
	EvidenceUnreadable Reason = "EVIDENCE_UNREADABLE" // not in sealed form, or not sealed to a key in force
	PermissionDenied   Reason = "PERMISSION_DENIED"   // the caller's role is not allowed to call this method
	// A statement on the ledger ended the caller's registration or replaced the caller's key.
	KeyEnded     Reason = "KEY_ENDED"
	Overloaded   Reason = "OVERLOADED"    // a bounded queue is full; retry after the delay
	NotLeader    Reason = "NOT_LEADER"    // no leader is known, or the leader changed
	NotReady     Reason = "NOT_READY"     // the node has not caught up with the certified height
	NotFound     Reason = "NOT_FOUND"     // the requested item is not on the ledger
	NotCertified Reason = "NOT_CERTIFIED" // applied, but not certified in time; retry
	NotInstalled Reason = "NOT_INSTALLED" // approved, but the module is not installed on this endorser
	// The approved module returned a result that its approval does not define.
	ResultUndefined Reason = "RESULT_UNDEFINED"
	// The module is not public, and its endorsement policy does not include this endorser's organisation.
	NotContracted      Reason = "NOT_CONTRACTED"
	ProfileViolation   Reason = "PROFILE_VIOLATION"   // the module breaks the sandbox profile
	UnsupportedVersion Reason = "UNSUPPORTED_VERSION" // the network or the directory needs a newer build
	// A decision on the ledger expired the raw vector, and this replica no longer has the vector.
	RawVectorExpired Reason = "RAW_VECTOR_EXPIRED"
	DataLoss         Reason = "DATA_LOSS" // stored bytes do not match their digests; the node stopped serving
	// New parameters would end a doubt that their signer had not seen, or although they keep the doubted values.
	EndsDoubt Reason = "ENDS_DOUBT"
)

// Error is a refusal. It has a reason, and a detail that shows both sides of the mismatch.
type Error struct {
	Reason Reason
	Detail string
}

func (e *Error) Error() string {
	if e.Detail == "" {
		return string(e.Reason)
	}
	return string(e.Reason) + ": " + e.Detail
}

// Is matches another *Error by reason, so errors.Is(err, reason.New(r, "")) works.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Reason == e.Reason
}

// New returns a refusal. The formatted detail should show both sides of the mismatch.
func New(r Reason, format string, args ...any) *Error {
	return &Error{Reason: r, Detail: fmt.Sprintf(format, args...)}
}

// Of returns the reason of the first *Error in err's chain, or "" when there is none.
func Of(err error) Reason {
	var e *Error
	if errors.As(err, &e) {
		return e.Reason
	}
	return ""
}
