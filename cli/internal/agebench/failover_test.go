package agebench

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// Every command that reads a ledger succeeds although the first three replicas in its directory are unreachable,
// stuck at block 0 and not ready, and the first approval service is not ready. TestBenchAgeCoversEveryCommand ensures
// that steps lists every such command.
func TestEveryCommandTriesAnotherReplica(t *testing.T) {
	testtier.Integration(t)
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
	s.writeBook(t, &faulty)
	t.Run("witness feed", s.feedWitness)
	t.Run("office", s.openOffice)
}

// feedWitness runs one round of the feeder, and checks that a checkpoint reaches the witness.
func (s *stage) feedWitness(t *testing.T) {
	var asked atomic.Bool
	witness := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Store(true)
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer witness.Close()
	public := ed25519.PublicKey(testrand.Ed25519(t)[ed25519.SeedSize:])
	key, err := tlog.NewVerifierKey("witness.example", tlog.CosignerKey, public)
	must(t, err)
	failure := s.run(t.Context(), step{line: "witness key --key " + rootKey, into: "log"}).Failure
	policy := fmt.Sprintf("%s\nwitness w %s %s\nquorum w\n", s.values["log"], key, witness.URL)
	must(t, os.WriteFile(filepath.Join(s.dir, "witnesses"), []byte(policy), 0o600))
	feed := step{line: "witness feed --once --witnesses witnesses --key " + rootKey, exit: 2}
	failure += s.run(t.Context(), feed).Failure
	if failure != "" || !asked.Load() {
		t.Errorf("the witness was asked: %v; %s", asked.Load(), failure)
	}
}

// openOffice checks that the office shows the register and a meter.
func (s *stage) openOffice(t *testing.T) {
	office := exec.CommandContext(t.Context(), filepath.Join(s.Programs, "lacre"), "office", "--no-browser", "--json")
	office.Dir, office.Stderr = s.dir, t.Output()
	out, err := office.StdoutPipe()
	must(t, err)
	must(t, office.Start())
	defer func() { _, _ = office.Process.Kill(), office.Wait() }()
	var opened struct{ Link string }
	must(t, json.NewDecoder(out).Decode(&opened))
	get := func(link, want string) http.Header {
		response, err := http.Get(link)
		must(t, err)
		defer response.Body.Close()
		if page, err := io.ReadAll(response.Body); response.StatusCode != http.StatusOK ||
			!strings.Contains(string(page), want) {
			t.Errorf("%s (%v), want a page with %q:\n%s", response.Status, err, want, page)
		}
		return response.Header
	}
	site, _, _ := strings.Cut(opened.Link, "/enter/")
	root := site + strings.TrimPrefix(get(opened.Link, "").Get("Refresh"), "0; url=")
	get(root, "meter/first")
	get(root+"meter/first", "first")
}

// An audit does not pass over a replica that reports damage, although another one is sound.
func TestAnAuditNamesTheDamagedReplica(t *testing.T) {
	testtier.Integration(t)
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
