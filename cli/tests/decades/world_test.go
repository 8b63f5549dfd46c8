package decades

import (
	"context"
	"crypto"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/receiptcmd"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

var quiet = slog.New(slog.DiscardHandler)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// A ledger is the real transition in memory, with one measurement. It answers a replica's public questions.
type ledger struct {
	ledgerv1.UnimplementedLedgerServiceServer
	*receipttest.Network
	index   uint64 // of the measurement
	history recordv1.ConfigurationHistory
}

// found returns a ledger whose measurement has the given value. All ledgers have the same genesis and keys.
func found(t *testing.T, value int16) *ledger {
	l := &ledger{Network: receipttest.FoundUnder(t, receipttest.Height(1), state.RecordVersion)}
	l.noteConfiguration(0)
	l.Register("m-1")
	l.index = l.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(value, 3)})[0]
	return l
}

func (l *ledger) noteConfiguration(index uint64) {
	l.history.Configurations = append(l.history.Configurations,
		&recordv1.CertifiedConfiguration{Configuration: l.Prove(index), Certificate: l.Newest().Text()})
}

func (l *ledger) trust() *trust.Bundle { return must(governance.VerifyFrom(&l.history, l.ID)).Trust }

// grow adds a block at the current time.
func (l *ledger) grow() {
	l.NowUnix = time.Now().Unix()
	l.Apply(l.Begin())
}

// replace replaces the replicas at the given positions in one configuration.
func (l *ledger) replace(positions ...int) { l.replaceAnd(func() {}, positions...) }

// replaceAnd is like replace, and calls meanwhile while the configuration's block is the newest.
func (l *ledger) replaceAnd(meanwhile func(), positions ...int) {
	l.NowUnix = time.Now().Unix()
	next, replicas := proto.CloneOf(l.Config), slices.Clone(l.Replicas)
	signers := []crypto.Signer{statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")}
	both := slices.Clone(l.Replicas)
	for _, i := range positions {
		r := statetest.NewReplica(replicas[i].ID+"x", replicas[i].Organisation)
		l.Accept(l.Sign(l.Registration(r.Node, 1, digest.Zero), statetest.Root(r.Organisation), r.Key))
		replicas[i], next.Replicas[i], signers, both = r, r.Message(), append(signers, r.Cosigner, r.Log), append(both, r)
	}
	next.Header = l.Header(record.SubjectNetwork)
	index := l.Accept(l.Sign(next, signers...))
	l.Replicas = both
	l.noteConfiguration(index)
	meanwhile()
	l.grow()
	l.Config, l.Replicas = next, replicas
}

// files returns the measurement's files, certified now.
func (l *ledger) files() map[string][]byte {
	l.NowUnix = time.Now().Unix()
	b := l.BundleWithStanding(l.index)
	b.Config = l.Prove(0)
	whole := must(receipt.BuildBundle(b))
	return map[string][]byte{receiptcheck.CaseBundle: must(receiptfile.WithoutStanding(whole)),
		receiptcheck.CaseStanding: must(receiptfile.Standing(whole)),
		receiptcheck.CaseRegister: receiptcheck.RegisterFile(l.RegisterProof(b))}
}

func (l *ledger) GetCheckpoint(context.Context, *ledgerv1.GetCheckpointRequest) (*ledgerv1.GetCheckpointResponse,
	error) {
	return &ledgerv1.GetCheckpointResponse{Height: l.Store.Head().Height, Certificate: l.Newest().Text()}, nil
}

func (l *ledger) GetRecord(_ context.Context, r *ledgerv1.GetRecordRequest) (*ledgerv1.GetRecordResponse, error) {
	p := l.Prove(r.GetIndex())
	return &ledgerv1.GetRecordResponse{Record: p.GetRecord(), Proof: p.GetProof(), Certificate: l.Newest().Text()}, nil
}

func (l *ledger) GetConsistencyProof(_ context.Context,
	r *ledgerv1.GetConsistencyProofRequest) (*ledgerv1.GetConsistencyProofResponse, error) {
	path, err := tlog.ConsistencyProof(l.Nodes(), r.GetFromSize(), r.GetToSize())
	return &ledgerv1.GetConsistencyProofResponse{Proof: receipt.Prove(nil, 0, path).GetProof()}, err
}

func (l *ledger) ListConfigurations(_ context.Context,
	r *ledgerv1.ListConfigurationsRequest) (*ledgerv1.ListConfigurationsResponse, error) {
	if r.GetFromSequence() > uint64(len(l.history.GetConfigurations())) {
		return nil, reason.New(reason.NotFound, "no such configuration")
	}
	return &ledgerv1.ListConfigurationsResponse{History: must(governance.Encode(&l.history))}, nil
}

// direct calls a ledger without a connection, whose timers would fire throughout the twenty years.
type direct struct {
	grpc.ClientConnInterface
	ledger *ledger
}

func (d direct) Invoke(ctx context.Context, method string, request, response any, _ ...grpc.CallOption) error {
	merge := func(to, from any) error {
		proto.Merge(to.(proto.Message), from.(proto.Message))
		return nil
	}
	methods := ledgerv1.LedgerService_ServiceDesc.Methods
	i := slices.IndexFunc(methods, func(m grpc.MethodDesc) bool { return strings.HasSuffix(method, "/"+m.MethodName) })
	answer, err := methods[i].Handler(d.ledger, ctx, func(into any) error { return merge(into, request) }, nil)
	if err != nil {
		return err
	}
	return merge(response, answer)
}

func (l *ledger) client() ledgerv1.LedgerServiceClient {
	return ledgerv1.NewLedgerServiceClient(direct{ledger: l})
}

// A world has a folder for the users' files, and the authorities that currently respond.
type world struct {
	t           *testing.T
	dir         string
	authorities []*devtsa.Authority
	trusted     []byte // further certificates that the feeder accepts
	hash        crypto.Hash
	cases       []vector
}

// newWorld advances the simulated clock to the morning after the networks' founding.
func newWorld(t *testing.T) *world {
	<-time.After(time.Until(time.Unix(statetest.GenesisUnix, 0).Add(6 * time.Hour)))
	return &world{t: t, dir: t.TempDir()}
}

func (w *world) path(name string) string           { return filepath.Join(w.dir, name) }
func (w *world) read(name string) []byte           { return must(os.ReadFile(w.path(name))) }
func (w *world) write(name string, content []byte) { check(os.WriteFile(w.path(name), content, 0o600)) }

func (w *world) pack(name string, entries map[string][]byte) {
	w.write(name, must(receiptcheck.PackCase(entries, time.Now(), nil)))
}

func (w *world) unpack(name string) map[string][]byte {
	return must(receiptcheck.OpenCase(w.read(name))).Entries
}

// RoundTrip passes a request for the host "N" to authority N.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	w.authorities[r.URL.Host[0]-'0'].ServeHTTP(recorder, r)
	return recorder.Result(), nil
}

// feed runs a feeder without witnesses in a folder. It makes one round, and another each time that more returns true.
func (w *world) feed(folder string, l *ledger, more func() bool) {
	w.t.Helper()
	stamping, certificates := &feeder.Stamping{Hash: w.hash}, slices.Clone(w.trusted)
	for i, a := range w.authorities {
		stamping.URLs = append(stamping.URLs, &url.URL{Scheme: "http", Host: fmt.Sprint(i)})
		certificates = append(certificates, a.PEM()...)
	}
	stamping.Authorities = must(timestamp.ParseAuthorities(certificates))
	check(os.MkdirAll(w.path(folder), 0o700))
	founding := must(trust.New(trust.Epoch{Policy: l.trust().Epochs()[0].Policy}))
	f := must(feeder.Open(feeder.Config{Dir: w.path(folder), Trust: founding, Stamping: stamping, Log: quiet,
		HTTP: &http.Client{Transport: w}, Replicas: []feeder.Replica{{Name: "replica", Client: l.client()}}}))
	for again := true; again; again = more() {
		if round := must(f.Feed(w.t.Context())); len(round.Stamped.Problems) > 0 {
			w.t.Fatal(round)
		}
	}
	check(f.Close())
}

func once() bool { return false }

// receipt runs "lacre receipt". The prefix @ stands for the world's folder.
func (w *world) receipt(line string) (code int, stdout, stderr string) {
	var out, errs strings.Builder
	app := &base.App{Out: &out, Err: &errs}
	c := receiptcmd.NewReceipt(app)
	c.PersistentPreRunE = func(c *cobra.Command, _ []string) error { return app.ApplyEnvironment(c) }
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.Replace(args[i], "@", w.dir+"/", 1)
	}
	c.SetArgs(args)
	c.SilenceErrors, c.SilenceUsage = true, true
	code = base.Finish(&errs, c.ExecuteContext(w.t.Context()))
	return code, out.String(), errs.String()
}

// expect is like receipt, and checks the exit code and that the output has the given texts.
func (w *world) expect(want int, line string, texts ...string) {
	w.t.Helper()
	code, stdout, stderr := w.receipt(line)
	missing := func(text string) bool { return !strings.Contains(stdout+stderr, text) }
	if code != want || slices.ContainsFunc(texts, missing) {
		w.t.Errorf("lacre receipt %s: exit code %d, want %d and %q\n%.1500s\n%s", line, code, want, texts, stdout, stderr)
	}
}

// renew runs "lacre receipt renew" against a ledger, with the trust bundle of the founding.
func (w *world) renew(want int, l ledgerv1.LedgerServiceServer, line string, texts ...string) {
	w.t.Helper()
	w.ask(want, l, "renew "+line+" --trust @founding.trust", texts...)
}

// ask is like expect for a command that consults a replica.
func (w *world) ask(want int, l ledgerv1.LedgerServiceServer, line string, texts ...string) {
	w.t.Helper()
	node, allow := must(identity.NewNode(statetest.Key("tls"))), rpcserver.Allow{}
	allow.AllowService(&ledgerv1.LedgerService_ServiceDesc, identity.RolePublic)
	address, _ := socketstest.Address(w.t)
	server := must(rpcserver.New(rpcserver.Config{Listen: address},
		rpcserver.Options{Node: node, Allow: allow, Logger: quiet}))
	ledgerv1.RegisterLedgerServiceServer(server, l)
	ctx, stop := context.WithCancel(w.t.Context())
	stopped := make(chan error)
	go func() { stopped <- server.Run(ctx) }()
	w.expect(want, fmt.Sprintf("%s --server %s --spki %s", line, server.Addr(),
		hex.EncodeToString(new(node.SPKI())[:])), texts...)
	stop()
	check(<-stopped)
}

// A vector is a verification with its expected result (core/testdata/README.md).
type vector struct {
	Name        string    `json:"name"`
	File        string    `json:"file"`
	Trust       string    `json:"trust"`
	Authorities string    `json:"authorities,omitempty"`
	Retirements string    `json:"retirements,omitempty"`
	Now         time.Time `json:"now"`
	Verdict     string    `json:"verdict"`
	Signers     string    `json:"signing_keys,omitempty"`
	ExistedBy   time.Time `json:"existed_by,omitzero"`
	Authority   string    `json:"authority,omitempty"`
	KnownUntil  string    `json:"known_until,omitempty"`
	Outcome     string    `json:"outcome,omitempty"`
}

// verify runs "lacre receipt verify" offline, and returns the vector with the actual results. It checks the exit codes
// with and without --strict.
func (w *world) verify(v vector) vector {
	w.t.Helper()
	line := fmt.Sprintf("verify @%s --trust @%s", v.File, v.Trust)
	if v.Authorities != "" {
		line += " --authorities @" + v.Authorities
	}
	if v.Retirements != "" {
		line += " --retirements @" + v.Retirements
	}
	got := vector{Name: v.Name, File: v.File, Trust: v.Trust, Authorities: v.Authorities, Retirements: v.Retirements,
		Now: time.Now().UTC(), Verdict: "none"}
	code, stdout, stderr := w.receipt(line + " --json --strict=false")
	if strings.Contains(stdout, `"kind": "unknown"`) && code == base.ExitUndecidable {
		return got
	}
	var printed struct {
		receipt.Report
		Assessment receipt.Assessment
		Existed    receiptcheck.Existed
		Summary    struct{ Standing struct{ Checkpoint string } }
	}
	if err := json.Unmarshal([]byte(stdout), &printed); err != nil || code != 0 {
		w.t.Fatalf("%s: exit code %d, %v\n%.2000s\n%s", v.Name, code, err, stdout, stderr)
	}
	got.Verdict, got.Outcome = printed.Verdict.String(), string(printed.Assessment.Outcome)
	got.ExistedBy, got.Authority = printed.Existed.By, printed.Existed.Authority
	got.KnownUntil = printed.Summary.Standing.Checkpoint
	if step := printed.Step(receipt.StepSigners); step.Name != "" {
		got.Signers = step.Verdict.String()
	}
	if got.Signers == unsettled {
		w.expect(2, line, "Not confirmed: the keys that signed this record have been "+
			"replaced. There is no value to use.\nNote: Anyone who obtained the retired keys", "lacre receipt renew")
	} else {
		w.expect(0, line+notRecomputed, "Genuine, and unchallenged")
	}
	return got
}

// notRecomputed accepts a bundle without its module, which these ledgers do not have. Only a value that may be used
// gets the headline "Genuine, and unchallenged".
const notRecomputed = " --strict=false"

// The verdicts of the step "signing keys".
const (
	settled   = "verified"
	unsettled = "undecidable"
)
