package age

import (
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testshort"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// Every command that reads a ledger succeeds although the first three replicas in its directory are unreachable,
// stuck at block 0 and not ready, and the first approval service is not ready. TestBenchAgeCoversEveryCommand ensures
// that steps lists every such command.
func TestEveryCommandTriesAnotherReplica(t *testing.T) {
	testshort.StartsProcesses(t)
	s := running(t)
	sound, err := founding.ReadBook(s.network.Dir)
	must(t, err)
	faulty := *sound
	unreachable := refusing(t, s.network, "a-unreachable", reason.NotReady)
	unreachable.SPKI = digest.Plain(nil).String() // the handshake fails
	approval := refusing(t, s.network, "a-approval", reason.NotReady)
	approval.Role, approval.RaftAddress = recordv1.Role_ROLE_APPROVAL, ""
	faulty.Nodes = slices.Concat([]founding.Node{approval, unreachable,
		refusing(t, s.network, "b-behind", reason.NotFound), refusing(t, s.network, "c-not-ready", reason.NotReady),
	}, sound.Nodes)
	for _, st := range steps {
		book := &faulty
		switch name := strings.Fields(st.line)[0]; {
		case st.stopped, name == "status", name == "doctor": // they read a directory, or check each replica
			continue
		case strings.HasPrefix(st.line, "network wait"):
			book = sound
		}
		s.writeBook(t, book)
		cost := s.run(t.Context(), st)
		if cost.Failure == "" && !cost.Stopped {
			continue
		}
		t.Errorf("lacre %s: stopped: %v; %s", st.line, cost.Stopped, cost.Failure)
		if st.needed || st.setup {
			return
		}
	}
}

// An audit does not pass over a replica that reports damage, although another one is sound.
func TestAnAuditNamesTheDamagedReplica(t *testing.T) {
	testshort.StartsProcesses(t)
	s := running(t)
	book, err := founding.ReadBook(s.network.Dir)
	must(t, err)
	cold, damaged := refusing(t, s.network, "a", reason.NotReady), refusing(t, s.network, "b", reason.DataLoss)
	book.Nodes = slices.Insert(book.Nodes, 0, cold, damaged)
	s.writeBook(t, book)
	failure := s.run(t.Context(), step{line: "audit"}).Failure
	if want := "replica " + damaged.Address + ": DATA_LOSS"; !strings.Contains(failure, want) {
		t.Errorf("got %q, want %q", failure, want)
	}
}

func (s *stage) writeBook(t *testing.T, book *founding.Book) {
	text, err := json.Marshal(book)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(s.network.Dir, founding.BookFile), text, 0o600))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// running starts a network with a short history.
func running(t *testing.T) *stage {
	lacre, err := exec.LookPath("lacre")
	must(t, err)
	o, dir := Defaults(), t.TempDir()
	o.Blocks, o.Meters, o.Programs, o.Limit = 4*youngDays, youngDays, filepath.Dir(lacre), time.Minute
	h, err := build(t.Context(), o, filepath.Join(dir, networkDir), youngDays)
	must(t, err)
	s := newStage(o, dir, h.network)
	t.Cleanup(func() { must(t, s.close()) })
	for _, role := range devnet.Roles() {
		_, err := s.startCounted(t.Context(), h.network.ByRole(role)[0])
		must(t, err)
	}
	must(t, s.prepare(h))
	return s
}

// refusing starts a replica that refuses every call but GetStatus. It reports the true status or, if it refuses with
// NOT_FOUND, block 0.
func refusing(t *testing.T, n *devnet.Network, id string, why reason.Reason) founding.Node {
	replica := n.ByRole(recordv1.Role_ROLE_REPLICA)[0]
	connection, err := n.Dial(replica.ID, nil)
	must(t, err)
	t.Cleanup(func() { connection.Close() })
	handle := func(_ any, stream grpc.ServerStream) error {
		if method, _ := grpc.MethodFromServerStream(stream); method != ledgerv1.LedgerService_GetStatus_FullMethodName {
			return rpcerror.ToStatus(reason.New(why, "refused by %s", id))
		}
		status, err := ledgerv1.NewLedgerServiceClient(connection).GetStatus(stream.Context(),
			&ledgerv1.GetStatusRequest{})
		if err != nil {
			return err
		}
		if why == reason.NotFound {
			status.CertifiedHeight = 0
		}
		return stream.SendMsg(status)
	}
	key, err := identity.Generate(filepath.Join(t.TempDir(), "tls.pem"))
	must(t, err)
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(key.ServerTLS())), grpc.UnknownServiceHandler(handle))
	t.Cleanup(server.Stop)
	listen := func() string {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		go server.Serve(listener)
		return listener.Addr().String()
	}
	return founding.Node{ID: id, Organisation: replica.Organisation, Role: replica.Role, Address: listen(),
		RaftAddress: listen(), SPKI: digest.Digest(key.SPKI()).String()}
}
