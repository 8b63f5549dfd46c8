// Package rpcerror converts refusals to gRPC statuses on the server, and statuses back to refusals on the client.
// No other package does this.
//
// Source: docs/reference/errors.md; google.rpc.ErrorInfo and google.rpc.RetryInfo (AIP-193).
//
// Invariants:
//   - a *reason.Error that a server returns arrives as a *reason.Error with the same reason and detail, so callers
//     use errors.Is and reason.Of as they would for a local call;
//   - no error is classified by its text;
//   - an error without a reason is sent as INTERNAL and reveals nothing about the server's internals.
package rpcerror

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/lacre-metrology/lacre/core/reason"
)

// Domain is ErrorInfo.domain of every refusal of this project.
const Domain = "lacre"

// leaderKey is the ErrorInfo metadata key of the leader hint.
const leaderKey = "leader"

// Error is a refusal as a client sees it. It unwraps to a *reason.Error when the server gave a reason.
type Error struct {
	Code       codes.Code
	Reason     reason.Reason     // "" when the status carried none: transport failures, deadlines, internal errors
	Detail     string            // human-readable; shows both sides of a mismatch
	Metadata   map[string]string // further facts; may be nil
	RetryAfter time.Duration     // delay before a retry; 0 if the server gave none
	Cause      error             // why the connection failed; nil if it did not, or if the cause is unknown
}

// Error returns the reason, or the code if there is no reason, followed by the detail.
func (e *Error) Error() string {
	name := string(e.Reason)
	if name == "" {
		name = e.Code.String()
	}
	if e.Detail == "" {
		return name
	}
	return name + ": " + e.Detail
}

// Unwrap returns the underlying *reason.Error for errors.Is, errors.As and reason.Of. For a deadline or a
// cancellation it returns the corresponding context error.
func (e *Error) Unwrap() error {
	switch {
	case e.Reason != "":
		return &reason.Error{Reason: e.Reason, Detail: e.Detail}
	case e.Code == codes.DeadlineExceeded:
		return context.DeadlineExceeded
	case e.Code == codes.Canceled:
		return context.Canceled
	default:
		return nil
	}
}

// As makes errors.As find the Cause too, except for a reason. The reason for which the caller refused a server's key
// would otherwise pass for that server's answer.
func (e *Error) As(target any) bool {
	_, wantsReason := target.(**reason.Error)
	return e.Cause != nil && !wantsReason && errors.As(e.Cause, target)
}

// GRPCStatus returns the status that carries this error; status.FromError and status.Code use it.
func (e *Error) GRPCStatus() *status.Status {
	if e.Reason == "" {
		return status.New(e.Code, e.Detail)
	}
	bare := status.New(e.Code, e.Error())
	info := &errdetails.ErrorInfo{Reason: string(e.Reason), Domain: Domain, Metadata: withDetail(e.Metadata, e.Detail)}
	detailed, err := bare.WithDetails(info)
	if err == nil && e.RetryAfter > 0 {
		detailed, err = detailed.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(e.RetryAfter)})
	}
	if err != nil { // Only an OK status or an unmarshalable message can cause this; neither is possible here.
		return bare
	}
	return detailed
}

// detailKey is the metadata key of the detail. The status message cannot be used for the detail, because it is
// prefixed with the reason for users of other tools.
const detailKey = "detail"

func withDetail(metadata map[string]string, detail string) map[string]string {
	if detail == "" {
		return metadata
	}
	all := maps.Clone(metadata)
	if all == nil {
		all = make(map[string]string, 1)
	}
	all[detailKey] = detail
	return all
}

// Option adds information to a refusal.
type Option func(*Error)

// RetryAfter sets the delay after which the caller may retry.
func RetryAfter(delay time.Duration) Option {
	return func(e *Error) { e.RetryAfter = delay }
}

// Leader names the leading replica, by the node id or address that the caller knows. An empty hint adds nothing.
func Leader(hint string) Option {
	return func(e *Error) {
		if hint != "" {
			Fact(leaderKey, hint)(e)
		}
	}
}

// Fact adds a machine-readable key and value; the detail is for people. The keys "leader" and "detail" are
// reserved.
func Fact(key, value string) Option {
	return func(e *Error) {
		if e.Metadata == nil {
			e.Metadata = make(map[string]string)
		}
		e.Metadata[key] = value
	}
}

// With returns a refusal with the options applied, such as a delay or a leader. The error's text becomes the
// detail. If err has no reason, With returns it unchanged.
func With(err error, options ...Option) error {
	refusal, ok := fromDomain(err)
	if !ok {
		return err
	}
	for _, option := range options {
		option(refusal)
	}
	return refusal
}

// ToStatus converts a handler's error to the gRPC status that the server sends. A refusal is mapped by the table, a
// context error gets its corresponding code, a status that the handler built is kept, and anything else becomes
// INTERNAL. ToStatus returns nil for nil.
func ToStatus(err error) error {
	if err == nil {
		return nil
	}
	if refusal, ok := fromDomain(err); ok {
		return refusal.GRPCStatus().Err()
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, "deadline exceeded while serving")
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, "cancelled while serving")
	}
	if own, ok := status.FromError(err); ok && own.Code() != codes.Unknown {
		return own.Err()
	}
	return status.Error(codes.Internal, "internal error; see the server's log")
}

// FromStatus converts a server's status to an *Error. It returns nil, and errors that are not statuses, unchanged.
func FromStatus(err error) error {
	if err == nil {
		return nil
	}
	if already := (*Error)(nil); errors.As(err, &already) {
		return err
	}
	answer, ok := status.FromError(err)
	if !ok {
		return err
	}
	e := &Error{Code: answer.Code(), Detail: answer.Message()}
	for _, detail := range answer.Details() {
		switch d := detail.(type) {
		case *errdetails.ErrorInfo:
			if d.GetDomain() == Domain {
				e.Reason = reason.Reason(d.GetReason())
				e.Detail = d.GetMetadata()[detailKey]
				e.Metadata = maps.Clone(d.GetMetadata())
				delete(e.Metadata, detailKey)
			}
		case *errdetails.RetryInfo:
			e.RetryAfter = d.GetRetryDelay().AsDuration()
		}
	}
	if e.Reason == "" && e.Code == codes.ResourceExhausted {
		// Our servers give a reason whenever they return RESOURCE_EXHAUSTED. Without a reason the status comes from
		// gRPC itself, which refused a message above the transport's limit before any handler or interceptor saw
		// it.
		e.Reason = reason.TooLarge
	}
	return e
}

// LeaderHint returns the leader that a NOT_LEADER error names, or "".
func LeaderHint(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Metadata[leaderKey]
	}
	return ""
}

// Delay returns the retry delay that the error carries, or 0.
func Delay(err error) time.Duration {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.RetryAfter
	}
	return 0
}

// IsPermanent reports whether, according to the table, the same request can never succeed. Errors without a reason
// are not permanent.
func IsPermanent(err error) bool { return Permanent(reason.Of(err)) }

// fromDomain finds the refusal in err's chain. Context that wrappers added to the text goes into the detail.
func fromDomain(err error) (*Error, bool) {
	if built, ok := errors.AsType[*Error](err); ok && built.Reason != "" {
		clone := *built
		clone.Metadata = maps.Clone(built.Metadata)
		return &clone, true
	}
	var refusal *reason.Error
	if !errors.As(err, &refusal) {
		return nil, false
	}
	// The reason is sent in a separate field, so remove it from the wrapped error's text.
	detail := err.Error()
	if refusal.Detail != "" {
		detail = strings.Replace(detail, refusal.Error(), refusal.Detail, 1)
	} else if err == error(refusal) { //nolint:errorlint // compares identity: only a wrapper adds text.
		detail = ""
	}
	entry, known := Lookup(refusal.Reason)
	if !known {
		entry.Code = codes.Unknown
	}
	return &Error{Code: entry.Code, Reason: refusal.Reason, Detail: detail}, true
}
