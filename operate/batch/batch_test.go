package batch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/statement"
)

func suspension(id string) proto.Message {
	place := statement.Place{NetworkID: digest.Plain([]byte("net")), Sequence: 2, Predecessor: digest.Plain([]byte(id))}
	h := place.Header(record.SubjectMeter(id), time.Unix(1, 0))
	return &recordv1.MeterStatus{Header: h, MeterId: id, Action: recordv1.MeterAction_METER_ACTION_SUSPEND,
		EffectiveAtUnixNano: 7e18, Reason: "recall of " + id}
}

func suspensions(t testing.TB, ids ...string) ([]byte, Batch) {
	t.Helper()
	var messages []proto.Message
	for _, id := range ids {
		messages = append(messages, suspension(id))
	}
	file, b, err := Draft(messages)
	if err != nil {
		t.Fatal(err)
	}
	return file, b
}

func TestBatchesAreReadAsTheyWereWritten(t *testing.T) {
	file, b := suspensions(t, "a", "b", "c")
	windows := bytes.ReplaceAll(file, []byte("\n"), []byte("\r\n"))
	for name, saved := range map[string][]byte{"unix": file, "windows": windows} {
		read, err := Parse(saved)
		if err != nil || len(read) != 3 || read.Digest() != b.Digest() {
			t.Fatalf("%s: %d statements, %v", name, len(read), err)
		}
	}
	for _, e := range b {
		if err := e.Sign(statetest.Key("body"), signature.Ed25519); err != nil {
			t.Fatal(err)
		}
	}
	signed, err := b.Encode()
	if err != nil {
		t.Fatal(err)
	}
	read, err := Parse(signed)
	if err != nil || read.Digest() != b.Digest() || len(read[2].Signatures) != 1 {
		t.Errorf("signed: %v", err)
	}
}

func TestTheDigestCoversEveryStatementInOrder(t *testing.T) {
	_, all := suspensions(t, "a", "b", "c")
	seen := map[digest.Digest]bool{all.Digest(): true}
	for _, ids := range [][]string{{"a", "c", "b"}, {"a", "b"}, {"a", "b", "d"}, {"a"}} {
		_, b := suspensions(t, ids...)
		if seen[b.Digest()] {
			t.Errorf("%v has the digest of another batch", ids)
		}
		seen[b.Digest()] = true
	}
	if _, one := suspensions(t, "a"); one.Digest() != one[0].Digest() {
		t.Error("one statement has another digest in a batch")
	}
}

func TestWhatIsNoBatchIsRefused(t *testing.T) {
	file, _ := suspensions(t, "a", "b")
	for want, in := range map[string]string{
		"the file is empty":                   "",
		"both about meter/b":                  string(file) + string(file[bytes.IndexByte(file, '\n')+1:]),
		"statement 3 of 3":                    string(file) + `{"x":1}`,
		"more than 100000 statements":         strings.Repeat("{}", MaxStatements+1),
		"JSON value 3: invalid character 'x'": string(file) + "x",
	} {
		if _, err := Parse([]byte(in)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestAListSaysWhatIsTheSameOnce(t *testing.T) {
	_, b := suspensions(t, "a", "b")
	list, err := b.List(statement.BuiltIn, nil)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(list, "suspend") != 1 || strings.Count(list, "recall of") != 2 || !strings.Contains(list, "meter/b") {
		t.Error(list)
	}
}

// ledger takes what it does not refuse.
type ledger struct {
	approvalv1.ApprovalServiceClient
	refuse map[string]error // by reason of the suspension
	late   string           // is refused only when it is submitted
	taken  []string

	busy  int   // so many calls are answered with OVERLOADED
	calls []int // how many statements each call of SubmitStatements submitted
}

func (l *ledger) SubmitStatements(ctx context.Context, r *approvalv1.SubmitStatementsRequest, _ ...grpc.CallOption) (
	*approvalv1.SubmitStatementsResponse, error) {
	if !r.GetDryRun() {
		l.calls = append(l.calls, len(r.GetEnvelopes()))
	}
	if l.busy > 0 {
		l.busy--
		return nil, reason.New(reason.Overloaded, "busy")
	}
	response := &approvalv1.SubmitStatementsResponse{CertifiedHeight: 9}
	for _, e := range r.GetEnvelopes() {
		one, err := l.SubmitStatement(ctx, &approvalv1.SubmitStatementRequest{Envelope: e, DryRun: r.GetDryRun()})
		if err != nil && reason.Of(err) == "" {
			return nil, err
		}
		response.Outcomes = append(response.Outcomes,
			&approvalv1.StatementOutcome{Index: one.GetIndex(), Reason: string(reason.Of(err))})
	}
	return response, nil
}

func (l *ledger) SubmitStatement(_ context.Context, r *approvalv1.SubmitStatementRequest, _ ...grpc.CallOption) (
	*approvalv1.SubmitStatementResponse, error) {
	b, err := Parse(r.GetEnvelope())
	if err != nil {
		return nil, err
	}
	subjects, err := b.subjects()
	if err != nil {
		return nil, err
	}
	id := strings.TrimPrefix(subjects[0], "meter/")
	if err := l.refuse[id]; err != nil {
		return nil, err
	}
	if id == l.late && !r.GetDryRun() {
		return nil, reason.New(reason.OutOfSequence, "somebody was faster")
	}
	if !r.GetDryRun() && !slices.Contains(l.taken, id) {
		l.taken = append(l.taken, id)
	}
	return &approvalv1.SubmitStatementResponse{Index: uint64(slices.Index(l.taken, id) + 1), CertifiedHeight: 9}, nil
}

func signedSuspensions(t *testing.T, ids ...string) Batch {
	_, b := suspensions(t, ids...)
	for _, e := range b {
		if err := e.Sign(statetest.Key("body"), signature.Ed25519); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func TestNothingIsSubmittedIfAnythingWouldBeRefused(t *testing.T) {
	b := signedSuspensions(t, "a", "b", "c", "d")
	l := &ledger{refuse: map[string]error{"b": reason.New(reason.UnknownMeter, "no b"),
		"d": reason.New(reason.NotAuthorised, "no d")}}
	_, err := b.Submit(t.Context(), l)
	var refused *RefusedError
	if !errors.As(err, &refused) || len(refused.Faults) != 2 || len(l.taken) != 0 {
		t.Fatalf("%v; on the ledger: %v", err, l.taken)
	}
	for _, want := range []string{"statement 2, meter/b", "statement 4, meter/d", "nothing was submitted"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %v", want, err)
		}
	}
}

func TestAnInterruptedBatchContinues(t *testing.T) {
	b := signedSuspensions(t, "a", "b", "c")
	l := &ledger{late: "b"}
	if _, err := b.Submit(t.Context(), l); err == nil ||
		!strings.Contains(err.Error(), "2 of 3 statements are on the ledger, 1 refused and 0 not submitted") ||
		!slices.Equal(l.taken, []string{"a", "c"}) {
		t.Fatalf("%v; on the ledger: %v", err, l.taken)
	}
	l.late = ""
	l.refuse = map[string]error{"c": errors.New("no answer")}
	if _, err := b.Submit(t.Context(), l); err == nil || !strings.Contains(err.Error(), "nothing was submitted") {
		t.Fatal(err)
	}
	l.refuse = nil
	placed, err := b.Submit(t.Context(), l)
	if err != nil || len(placed) != 3 || fmt.Sprint(l.taken) != "[a c b]" || placed[0].Index != 1 {
		t.Errorf("%v, %v; on the ledger: %v", placed, err, l.taken)
	}
}

func TestABatchIsSubmittedInFewCalls(t *testing.T) {
	ids := make([]string, 2001)
	for i := range ids {
		ids[i] = fmt.Sprint("m", i)
	}
	b := signedSuspensions(t, ids...)
	l := &ledger{late: "m1500", busy: 1}
	var refused *RefusedError
	if _, err := b.Submit(t.Context(), l); !errors.As(err, &refused) || refused.Submitted != 1999 ||
		len(refused.Faults) != 1 || refused.Faults[0].Number != 1501 || !slices.Equal(l.calls, []int{1000, 1000}) {
		t.Fatalf("%v; calls: %v", err, l.calls)
	}
	l.late, l.calls = "", nil
	placed, err := b.Submit(t.Context(), l)
	if err != nil || len(placed) != len(b) || len(l.taken) != len(b) || !slices.Equal(l.calls, []int{1000, 1000, 1}) {
		t.Errorf("%d placed, %d taken, %v; calls: %v", len(placed), len(l.taken), err, l.calls)
	}
}

func TestACallIsBounded(t *testing.T) {
	small := signedSuspensions(t, "a")[0]
	large := &envelope.Envelope{PayloadType: small.PayloadType, Payload: make([]byte, 48_000),
		Signatures: small.Signatures}
	configuration := &envelope.Envelope{PayloadType: record.TypeNetworkConfig, Payload: small.Payload,
		Signatures: small.Signatures}
	for name, c := range map[string]struct {
		b    Batch
		want int
	}{
		"by bytes":               {slices.Repeat(Batch{large}, 100), 32},
		"before a configuration": {Batch{small, small, configuration}, 2},
		"after a configuration":  {Batch{configuration, small}, 1},
	} {
		if envelopes, err := c.b.firstCall(); err != nil || len(envelopes) != c.want {
			t.Errorf("%s: %d statements, %v; want %d", name, len(envelopes), err, c.want)
		}
	}
}
