package devnet

import (
	"bytes"
	"cmp"
	"crypto/elliptic"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/benchtest"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/formats/dsse"
	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/callers"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// goalBytes is the most that an anonymous call should allocate.
const goalBytes = 50_000_000

// aboveTheGoal has the limits of the costlyRequests that allocate about as much or more, as docs/security.md states.
var aboveTheGoal = map[string]int{
	"long payloads": 110_000_000, "longest certificates": 80_000_000, "words": 105_000_000,
	"all trials": 70_000_000, "ordinary signatures": 65_000_000,
}

// stretched returns requests by name. In each, one field is about as large as package rpcserver lets it be.
func stretched(request protoreflect.MessageDescriptor) map[string]proto.Message {
	requests := map[string]proto.Message{"empty": dynamicpb.NewMessage(request)}
	for i := range request.Fields().Len() {
		field := request.Fields().Get(i)
		m := dynamicpb.NewMessage(request)
		switch {
		case field.IsList():
			list := m.Mutable(field).List()
			for range 100_000 {
				list.Append(list.NewElement())
			}
		case field.Kind() == protoreflect.StringKind:
			m.Set(field, protoreflect.ValueOfString(strings.Repeat("\x00", 64<<10)))
		case field.Kind() == protoreflect.BytesKind:
			m.Set(field, protoreflect.ValueOfBytes(make([]byte, 1000<<10)))
		case field.Kind() == protoreflect.Uint32Kind:
			m.Set(field, protoreflect.ValueOfUint32(1000))
		default:
			continue
		}
		requests[string(field.Name())] = m
	}
	return requests
}

// allTrials returns approvals that make the service use up its trials of signatures. Any caller can do that, because
// an approval names the key of its manufacturer.
func allTrials(t *testing.T, network digest.Digest) proto.Message {
	manufacturer := testrand.ECDSA(t, elliptic.P256())
	key, err := statement.VerifierKey(manufacturer.Public())
	if err != nil {
		t.Fatal(err)
	}
	request := new(approvalv1.SubmitStatementsRequest)
	for i := range 8192 / envelope.MaxSignatures {
		terms := statement.Approval(statement.Place{NetworkID: network, Sequence: 1}, time.Now(),
			instrument.Default().Current(), NotifiedBody, Manufacturer, key,
			policy.Organisation(EndorsingOrganisations()[0]), network)
		terms.Module = digest.Of(digest.Statement, []byte{byte(i)})
		payload, err := terms.Encode()
		if err != nil {
			t.Fatal(err)
		}
		signed, err := record.SignStatement(record.TypeApproval, payload, manufacturer)
		if err != nil {
			t.Fatal(err)
		}
		form := dsse.Form{PayloadType: signed.PayloadType, Payload: base64.StdEncoding.EncodeToString(signed.Payload)}
		foreign := dsse.Signature{Sig: base64.StdEncoding.EncodeToString(signed.Signatures[0].Sig)}
		form.Signatures = slices.Repeat([]dsse.Signature{foreign}, envelope.MaxSignatures)
		file, err := json.Marshal(form)
		if err != nil {
			t.Fatal(err)
		}
		request.Envelopes = append(request.Envelopes, file)
	}
	return request
}

// costlyRequests returns requests whose cost depends on what their bytes mean, by method and name.
func costlyRequests(t *testing.T, network digest.Digest) map[string]map[string]proto.Message {
	batch := func(text string, n int) proto.Message {
		return &approvalv1.SubmitStatementsRequest{Envelopes: slices.Repeat([][]byte{[]byte(text)}, n)}
	}
	unpadded := `{"sig":"` + strings.Repeat("A", 86) + `"}`
	longPayload := strings.Repeat("YWFh", 19_000)
	signatures := func(element string, n int) string {
		return `{"payloadType":"a","payload":"YQ==","signatures":[` + strings.Repeat(element+",", n-1) + element + `]}`
	}
	search := func(format string) proto.Message {
		request := new(ledgerv1.ListMetersRequest)
		for i := range 100_000 {
			request.Certificates = append(request.Certificates, fmt.Sprintf(format, i))
		}
		return request
	}
	return map[string]map[string]proto.Message{
		approvalv1.ApprovalService_SubmitStatements_FullMethodName: {
			"empty signatures":    batch(signatures("{}", 1300), 1000),
			"numbers":             batch(signatures("0", 48_000), 42),
			"most numbers":        batch(signatures("0", 39_000), 1),
			"most signatures":     batch(signatures(`{"sig":"YQ=="}`, envelope.MaxSignatures), 300),
			"ordinary signatures": batch(signatures(unpadded, envelope.MaxSignatures), 650),
			"all trials":          allTrials(t, network),
			"nesting":             batch(`{"a":`+strings.Repeat("[", 9000)+strings.Repeat("]", 9000)+`}`, 200),
			"long key IDs":        batch(signatures(`{"sig":"YQ==","keyid":"`+strings.Repeat("a", 90_000)+`"}`, 1), 45),
			"long payloads":       batch(strings.Replace(signatures(`{"sig":"YQ"}`, 1), "YQ==", longPayload, 1), 54),
		},
		approvalv1.ApprovalService_SubmitStatement_FullMethodName: {
			"numbers": &approvalv1.SubmitStatementRequest{Envelope: []byte(signatures("0", 49_000))},
		},
		ledgerv1.LedgerService_ListMeters_FullMethodName: {
			"longest certificates": search("%0128d"),
			"words":                search(strings.Repeat("A ", 60) + "%08d"),
		},
		ledgerv1.LedgerService_GetRegisterProof_FullMethodName: {
			"whole ranges": &ledgerv1.GetRegisterProofRequest{Ranges: slices.Repeat([]*ledgerv1.KeyRange{
				{From: []byte("a"), Until: bytes.Repeat([]byte("z"), 128)}}, 4096)},
		},
	}
}

// costOf returns the bytes that the process allocates for a call, apart from the encoding of its request, and the CPU
// time that it uses.
func costOf(t *testing.T, connection *grpc.ClientConn, method string, request proto.Message) (int, time.Duration) {
	wire, err := proto.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	encoded := new(emptypb.Empty)
	encoded.ProtoReflect().SetUnknown(wire)
	var cpu time.Duration
	allocated := testmemory.Allocated(func() {
		before := benchtest.CPU(t)
		_ = connection.Invoke(t.Context(), method, encoded, new(emptypb.Empty)) // a refusal counts like an answer
		cpu = benchtest.CPU(t) - before
	})
	return allocated - len(wire), cpu
}

// TestN1_NoAnonymousCallIsCostly calls every public unary method of a running network. The tests of package rpcserver
// cover decoding; this one adds the handlers. With -v it prints the costs of the costlyRequests.
func TestN1_NoAnonymousCallIsCostly(t *testing.T) {
	testtier.Integration(t)
	n, _, err := LoadOrCreate(t.TempDir(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	stop, err := n.Start(t.Context(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	}()

	network, err := digest.Parse(n.NetworkID)
	if err != nil {
		t.Fatal(err)
	}
	costly := costlyRequests(t, network)
	for role, lists := range map[recordv1.Role][]rpcserver.Allow{
		recordv1.Role_ROLE_REPLICA:  {callers.Ledger()},
		recordv1.Role_ROLE_ENDORSER: {callers.Compute()},
		recordv1.Role_ROLE_GATEWAY:  {callers.Ingest(), callers.Evidence()},
		recordv1.Role_ROLE_APPROVAL: {callers.Approval()},
	} {
		connection, err := n.Dial(n.ByRole(role)[0].ID, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer connection.Close() //nolint:gocritic // there are only four.
		for method, request := range publicMethods(t, lists) {
			for _, requests := range []map[string]proto.Message{stretched(request), costly[method]} {
				for name, m := range requests {
					cost, cpu := costOf(t, connection, method, m)
					if costly[method][name] != nil {
						t.Logf("%s, %s: %d MB, %d ms of CPU", path.Base(method), name, cost/1e6, cpu.Milliseconds())
					}
					if limit := cmp.Or(aboveTheGoal[name], goalBytes); cost > limit {
						t.Errorf("%s, %s: allocated %d bytes, want at most %d", method, name, cost, limit)
					}
				}
			}
		}
	}
}

// publicMethods returns the type of request of each public unary method.
func publicMethods(t *testing.T, lists []rpcserver.Allow) map[string]protoreflect.MessageDescriptor {
	requests := make(map[string]protoreflect.MessageDescriptor)
	for _, list := range lists {
		for name, roles := range list {
			fullName := protoreflect.FullName(strings.ReplaceAll(name[1:], "/", "."))
			found, err := protoregistry.GlobalFiles.FindDescriptorByName(fullName)
			if err != nil {
				t.Fatal(err)
			}
			method := found.(protoreflect.MethodDescriptor)
			if slices.Contains(roles, identity.RolePublic) && !method.IsStreamingServer() {
				requests[name] = method.Input()
			}
		}
	}
	return requests
}
