package rpcerror

import (
	"google.golang.org/grpc/codes"

	"github.com/lacre-metrology/lacre/core/reason"
)

// Entry describes how a reason is sent over gRPC and what the recipient should do about it.
type Entry struct {
	Reason reason.Reason
	Code   codes.Code // the gRPC status code
	// Permanent means that resending the same bytes later cannot succeed. A meter's outbox moves such a sample to
	// its refused store (rule N2), and keeps and retries all others. When in doubt, a reason is not permanent: a
	// useless retry costs less than a sample that is set aside needlessly.
	Permanent bool
	Meaning   string // one sentence for docs/reference/errors.md
	Remedy    string // one sentence for docs/reference/errors.md
}

// Reasons is the whole table, in the order of package reason. A test keeps it consistent with package reason and
// docs/reference/errors.md. Callers must not modify it.
var Reasons = []Entry{
	{reason.Malformed, codes.InvalidArgument, true, "The bytes cannot be decoded.",
		"Correct the sender; compare with docs/formats.md. A meter's signature has 64 bytes, and is not DER."},
	{reason.NotCanonical, codes.InvalidArgument, true,
		"The bytes can be decoded, but are not in the canonical encoding (rule B1).",
		"Encode with ascending fields, minimal varints and no default, duplicate or unknown fields."},
	{reason.TooLarge, codes.InvalidArgument, true,
		"A record, raw vector or message exceeds its size limit. If the transport's limit is exceeded, gRPC itself " +
			"returns RESOURCE_EXHAUSTED, without a reason.",
		"Send less: fewer records in a submission, a shorter or compactly encoded raw vector."},
	{reason.WrongNetwork, codes.InvalidArgument, true, "The network identifier belongs to another network.",
		"Compare the meter's or the statement's network with `lacre trust show`."},
	{reason.Unsigned, codes.InvalidArgument, true, "The sample has no signature.",
		"Sign the header with the meter's key."},
	{reason.BadSignature, codes.InvalidArgument, true, "A signature does not verify.",
		"Check which key is registered and which one signed. A P-256 signature needs a low S: replace an S above " +
			"n/2 by n - S (docs/formats.md, \"Keys and signatures\")."},
	{reason.WeakKey, codes.InvalidArgument, true,
		"The public key is not canonical, of small order or has a torsion component (rule B3).",
		"Generate the key with a standard library."},
	{reason.UnknownMeter, codes.NotFound, false, "The ledger has no registration of this meter.",
		"Have the notified body register the meter; samples wait in the outbox."},
	{reason.MeterNotInService, codes.FailedPrecondition, true, "The meter is suspended, decommissioned or barred.",
		"Ask the notified body; the sample stays in the refused store as evidence."},
	{reason.OutOfVerification, codes.FailedPrecondition, true,
		"The sample was captured outside every verification period of the meter.",
		"Have the meter verified; earlier captures have no legal effect."},
	{reason.WrongAlgorithm, codes.FailedPrecondition, false,
		"The algorithm differs from the one in the meter's parameters at capture time.",
		"Endorse again: the meter's parameters may have changed in the meantime."},
	{reason.UnknownAlgorithm, codes.FailedPrecondition, false, "No approval on the ledger names this algorithm.",
		"Ask the notified body to approve the module; endorsers run only approved modules."},
	{reason.AlgorithmNotInForce, codes.FailedPrecondition, true,
		"The approval was not in force: outside its validity, suspended or withdrawn.",
		"Ask the notified body which algorithm is in force."},
	{reason.WrongChannelCount, codes.InvalidArgument, true, "The number of channels differs from the registration.",
		"Record as many channels as are registered. If the registration is wrong, register the meter under another id."},
	{reason.WrongSampleRate, codes.InvalidArgument, true,
		"The sample rate differs from the meter's parameters in force at the capture.",
		"Correct the meter's configuration or its parameters."},
	{reason.DigestMismatch, codes.InvalidArgument, true, "The bytes do not match the signed digest.",
		"The bytes were altered after signing; look for the fault between meter and gateway."},
	{reason.FutureDated, codes.FailedPrecondition, false,
		"The capture time is after the block's time plus the bound (rule S2).",
		"Correct the meter's clock; the sample is accepted once block time has caught up."},
	{reason.BackDated, codes.InvalidArgument, true,
		"The capture time is before the block that the sample names (rule S2).", "Correct the meter's clock."},
	{reason.TimeNotMonotonic, codes.InvalidArgument, true,
		"Capture times decrease while counters increase (rule S2).",
		"Correct the meter's clock (docs/operate/incidents.md#a-meter-has-a-wrong-clock)."},
	{reason.UnknownBlock, codes.FailedPrecondition, true,
		"The sample, or a decision to expire raw vectors, names a block that is not on this ledger.",
		"Check that meter and gateway belong to the same network; draft the decision again."},
	{reason.Duplicate, codes.AlreadyExists, true, "The same submission is on the ledger already.",
		"No action is needed: use the receipt or index in the response."},
	{reason.Equivocation, codes.AlreadyExists, true,
		"Another sample has this counter, or the chain of samples is broken (rule S3); a security event is recorded.",
		"Examine the meter: its key was used on two devices, or from an old copy of its directory " +
			"(docs/operate/incidents.md#two-devices-use-one-key)."},
	{reason.CounterOutOfRange, codes.OutOfRange, true,
		"The counter is below the first counter of the meter's key, or in a gap that was given up (rule S3).",
		"Examine the meter's stored counter; samples that arrived too late for their gap stay in the refused store as " +
			"evidence."},
	{reason.TooManyGaps, codes.FailedPrecondition, false,
		"The sample would leave the meter with more gaps than the limit allows.",
		"Send the missing samples first, oldest first."},
	{reason.WrongDisposition, codes.FailedPrecondition, false,
		"The measurement is marked late but is on time, or the reverse.",
		"The gateway submits it again with the right mark."},
	{reason.StaleConfig, codes.Aborted, false, "The named network configuration is not the one in force.",
		"Build the submission again from the current state."},
	{reason.StaleRegistration, codes.Aborted, false,
		"The named registration or parameter version is not the one that was in force at capture time.",
		"Build the submission again from the current state."},
	{reason.StaleApproval, codes.Aborted, false, "The named approval is not the one in force.",
		"Build the submission again from the current state."},
	{reason.PolicyNotMet, codes.FailedPrecondition, false,
		"Fewer organisations endorsed than the approval's policy requires.", "Ask more endorsers."},
	{reason.BadEndorsement, codes.InvalidArgument, false, "The claim, position, root and endorser are inconsistent.",
		"Have the batch endorsed again."},
	{reason.OutOfSequence, codes.FailedPrecondition, false, "The statement is not the next one on its subject (rule S4).",
		"Draft it again as the successor of the newest statement."},
	{reason.NotAuthorised, codes.PermissionDenied, true,
		"The statement is signed by an unauthorised key, or lacks a required signature.",
		"Sign with the keys that the detail names; `lacre network change show FILE --online` lists them."},
	{reason.AlreadyReported, codes.AlreadyExists, true, "The event is on the ledger already (rule S3).",
		"No action is needed."},
	{reason.BadEvidence, codes.InvalidArgument, true, "The evidence does not prove the event.",
		"Report only what the attached headers and signatures show."},
	{reason.Expired, codes.InvalidArgument, true, "The statement's validity period ended before the block time.",
		"Draft it again with a later end of validity."},
	{reason.UnknownOrganisation, codes.InvalidArgument, true,
		"The endorsement policy names an organisation that the network does not have.",
		"Draft it again with organisations of the configuration in force."},
	{reason.TooSoon, codes.FailedPrecondition, true,
		"The heartbeat is less than 10 s after the meter's previous heartbeat.",
		"No action is needed: the previous heartbeat already shows that the meter works."},
	{reason.Overlapping, codes.FailedPrecondition, true,
		"A validity period, suspension or version starts before the start or end of the current one, or before a " +
			"capture that is already on the ledger.",
		"Draft it again with a later time; the detail gives the conflicting time."},
	{reason.AlreadyRegistered, codes.AlreadyExists, true,
		"The meter is already registered; a registration is never overwritten.",
		"Choose another id, or change the existing meter with a statement."},
	{reason.KeyInUse, codes.AlreadyExists, true,
		"The key is or was used by another node or meter, or was used earlier by this meter. A key under two names " +
			"would be counted twice.",
		"Generate a new key."},
	{reason.InvalidStatement, codes.InvalidArgument, true,
		"The statement is well formed and signed, but its content is not valid.",
		"Correct the value that the detail names, then sign and submit the statement again."},
	{reason.WrongPlace, codes.InvalidArgument, true,
		"A record is not allowed at its position in the submission or block.",
		"Submit one statement, one event, heartbeats alone, or one endorsement set followed by its measurements."},
	{reason.EvidenceErased, codes.FailedPrecondition, true,
		"The erasure of this piece of evidence is already on the ledger.",
		"No action is needed: the evidence is no longer available, and every proof of the measurement stays valid."},
	{reason.RetentionNotOver, codes.FailedPrecondition, false,
		"The decision names raw vectors that the current configuration still retains: their retention period has not " +
			"ended, or none is set.",
		"The detail gives the age of the block and the retention period; expire fewer blocks, wait, or change the " +
			"retention with `lacre network change`."},
	{reason.EndsDoubt, codes.FailedPrecondition, false,
		"The parameters would end a doubt about the version that they replace, although they were drafted before that " +
			"doubt or change nothing on which a value depends. Or a correction would return a version to " +
			"doubted values.",
		"Draft them again with the current `lacre statement redraft`, which shows the doubt and can carry it, or have " +
			"the body that raised the doubt end it first. For a correction, first record the doubt that the " +
			"detail names."},
	{reason.EvidenceUnreadable, codes.InvalidArgument, true,
		"The bytes are not evidence sealed to an authority's key in force, or cannot be decrypted with the given key.",
		"Seal to the evidence key that the network's configuration names; open with the same network, meter, media type " +
			"and key."},
	{reason.PermissionDenied, codes.PermissionDenied, false,
		"The caller's TLS key has no role that allows this call (rule N1), or the network does not show measurements to " +
			"this caller.",
		"Call with the key of an authorised node or observer (`--as KEY.pem`); a notice code works too, but only " +
			"if it matches the notice. A proxy that terminates TLS hides the key, so have it pass TLS through."},
	{reason.KeyEnded, codes.PermissionDenied, false,
		"A statement on the ledger ended the registration of the caller's key, or replaced the key (rule N1).",
		"Use the newer key, or contact the signer of the statement that the detail names."},
	{reason.Overloaded, codes.ResourceExhausted, false, "A bounded queue is full.",
		"Retry after the delay in the response, or back off if it has none."},
	{reason.NotLeader, codes.Unavailable, false, "This replica is not the leader, and could not forward the request.",
		"Try the leader named in the response, or any other replica."},
	{reason.NotReady, codes.Unavailable, false,
		"The node has not caught up with the certified height yet, is stopping, or cannot read its cold storage.",
		"Try again, or try another node."},
	{reason.NotFound, codes.NotFound, false, "The ledger has no such entry.",
		"Check the identifier. The height in the response shows whether the replica is behind."},
	{reason.NotCertified, codes.Unavailable, false, "The block is applied, but was not certified in time.",
		"Retry with the same bytes: the response will be the same receipt."},
	{reason.NotInstalled, codes.FailedPrecondition, false,
		"The algorithm is approved, but this endorser does not have its module.",
		"Install the module, or ask another endorser."},
	{reason.ResultUndefined, codes.FailedPrecondition, true,
		"The approved module returned a result that its approval does not define: the wrong number of values, or an " +
			"unknown code.",
		"Ask the notified body; the sample can be resent under a module that matches its approval " +
			"(docs/operate/approvals.md#a-module-returns-undefined-results)."},
	{reason.NotContracted, codes.PermissionDenied, true,
		"The module is withheld, and the approval's policy does not name this endorser's organisation.",
		"Install it only at the endorsers of the policy's organisations; a renewed approval can name another " +
			"organisation."},
	{reason.ProfileViolation, codes.InvalidArgument, true, "The module violates the sandbox profile.",
		"Build it as described in docs/reference/lowering.md; `lacre module inspect` names the violated rule."},
	{reason.UnsupportedVersion, codes.FailedPrecondition, false,
		"The network configuration or the data directory uses a version that this program does not support; the node " +
			"stops serving.",
		"Install a newer version of Lacre on the same directory; nothing is lost."},
	{reason.RawVectorExpired, codes.NotFound, false,
		"The replica dropped this raw vector, as a decision on the ledger allows.",
		"Ask another replica, or use a bundle made earlier; receipts and proofs stay valid."},
	{reason.DataLoss, codes.DataLoss, false, "Stored bytes do not match their digests; the node has stopped serving.",
		"Do not restart it, and follow docs/operate/incidents.md#data-loss; other replicas are not affected."},
}

var byReason = func() map[reason.Reason]Entry {
	table := make(map[reason.Reason]Entry, len(Reasons))
	for _, entry := range Reasons {
		table[entry.Reason] = entry
	}
	return table
}()

// Lookup returns the entry for a reason, or false if the reason is not in the table, such as one from a newer
// server.
func Lookup(r reason.Reason) (Entry, bool) {
	entry, ok := byReason[r]
	return entry, ok
}

// Permanent reports whether the reason is known to be permanent; see Entry.
func Permanent(r reason.Reason) bool { return byReason[r].Permanent }
