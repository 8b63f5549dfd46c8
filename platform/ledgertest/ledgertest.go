// Package ledgertest provides a ledger for testing its clients. It runs the real state transition on an in-memory
// network (core/state/statetest), served over gRPC and TLS on loopback by any number of replicas. A replica can
// refuse, stall, lie and stop.
//
// Source: proto/lacre/ledger/v1; package statetest.
//
// It does not model Raft and makes no real receipts: a receipt is a placeholder text that names the leaf.
package ledgertest

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// Ledger is the single ledger that all its replicas serve.
type Ledger struct {
	mu           sync.Mutex // guards all fields
	network      *statetest.Network
	certificates [][]byte      // by height
	changed      chan struct{} // closed when certificates are added
}

// New returns a ledger with its genesis block.
func New(t testing.TB, o statetest.Options) *Ledger {
	t.Helper()
	l := &Ledger{network: statetest.New(t, o), changed: make(chan struct{})}
	l.Do(func(*statetest.Network) {})
	return l
}

// Do changes the network under the ledger's lock. New blocks are certified by the replicas in force and by any
// additional replicas that the caller passes.
func (l *Ledger) Do(change func(n *statetest.Network), others ...statetest.Replica) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(l.network)
	l.certify(others...)
}

func (l *Ledger) certify(others ...statetest.Replica) {
	for height := uint64(len(l.certificates)); height <= l.network.Store.Head().Height; height++ {
		var replicas []statetest.Replica
		if len(others) > 0 {
			replicas = append(append(replicas, others...), l.network.Replicas...)
		}
		l.certificates = append(l.certificates, l.network.Certificate(height, replicas...))
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

// Backup returns an independent ledger with the blocks so far.
func (l *Ledger) Backup(t testing.TB) *Ledger {
	l.mu.Lock()
	defer l.mu.Unlock()
	return &Ledger{network: l.network.Clone(t), certificates: slices.Clone(l.certificates), changed: make(chan struct{})}
}

// Become replaces the ledger with a copy of another one, as a restore from a backup does. Its replicas keep running.
func (l *Ledger) Become(t testing.TB, other *Ledger) {
	restored := other.Backup(t)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.network = restored.network
	l.certificates = restored.certificates
	l.certify()
}

// Height returns the height of the newest block.
func (l *Ledger) Height() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.network.Store.Head().Height
}

// Leaves returns all records except headers, decoded.
func (l *Ledger) Leaves() []*recordv1.Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	var leaves []*recordv1.Record
	for _, b := range l.network.Store.Leaves {
		if r, err := record.Parse(b); err == nil && r.GetBlockHeader() == nil {
			leaves = append(leaves, r)
		}
	}
	return leaves
}

// Measurements returns the measurements on the ledger.
func (l *Ledger) Measurements() []*recordv1.Measurement {
	var found []*recordv1.Measurement
	for _, r := range l.Leaves() {
		if m := r.GetMeasurement(); m != nil {
			found = append(found, m)
		}
	}
	return found
}

// Block returns a copy of what a replica streams for a height, which must exist.
func (l *Ledger) Block(height uint64) *ledgerv1.StreamBlocksResponse {
	l.mu.Lock()
	defer l.mu.Unlock()
	return proto.Clone(l.view(height, false)).(*ledgerv1.StreamBlocksResponse) //nolint:errcheck,forcetypeassert // a clone has its original's type.
}

// Folded is like Block for a client that requests subtrees.
func (l *Ledger) Folded(height uint64) *ledgerv1.StreamBlocksResponse {
	block := l.Block(height)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fold(block)
	return block
}

// Events returns the event reports on the ledger.
func (l *Ledger) Events(t testing.TB) []*recordv1.EventReport {
	t.Helper()
	var reports []*recordv1.EventReport
	for _, r := range l.Leaves() {
		if e := r.GetSecurityEvent(); e != nil {
			report := new(recordv1.EventReport)
			if err := record.Decode(e.GetReport(), record.MaxBytes, report); err != nil {
				t.Fatal(err)
			}
			reports = append(reports, report)
		}
	}
	return reports
}

// AwaitEvents returns the events once there are at least n, or fails the test when ctx ends.
func (l *Ledger) AwaitEvents(ctx context.Context, t testing.TB, n int) []*recordv1.EventReport {
	t.Helper()
	for {
		l.mu.Lock()
		changed := l.changed
		l.mu.Unlock()
		if events := l.Events(t); len(events) >= n {
			return events
		}
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatalf("%d events on the ledger, want %d: %v", len(l.Events(t)), n, ctx.Err())
		}
	}
}

// TLS registers a node's TLS key on the ledger and returns the node's identity.
func (l *Ledger) TLS(t testing.TB, node statetest.Node) *identity.Node {
	t.Helper()
	own, err := identity.NewNode(TLSKey(node.ID))
	if err != nil {
		t.Fatal(err)
	}
	l.Do(func(n *statetest.Network) {
		header := n.Header(record.SubjectNode(node.ID))
		spki := own.SPKI()
		registration := n.Registration(node, header.GetSequence(), [32]byte{})
		registration.Header, registration.TlsSpki = header, spki[:]
		n.Accept(n.Sign(registration, statetest.Root(node.Organisation), node.Key))
	})
	return own
}

// TLSKey returns the TLS key derived from a name.
func TLSKey(name string) ed25519.PrivateKey { return statetest.Key("tls/" + name) }

// Replica serves a ledger. Set its hooks before the first request.
type Replica struct {
	ledgerv1.UnimplementedLedgerServiceServer
	Address string
	SPKI    string // hexadecimal
	Stop    func() // stops the replica immediately; also called when the test ends

	Exaggerate uint64 // added to the height in GetStatus
	NoSubtrees bool   // sends the hash of each leaf, although the request allows subtrees
	Closed     bool   // refuses to show measurements

	MaxProofBytes int // size at which a proof of the register stops; 0 means 1 MiB

	ledger *Ledger
	gone   <-chan struct{}
	// OnCheckpoint may change the response to GetCheckpoint, or fail the call by returning an error.
	OnCheckpoint func(response *ledgerv1.GetCheckpointResponse) error
	// OnBlock may change a block of a stream before it is sent, or end the stream by returning an error.
	OnBlock func(block *ledgerv1.StreamBlocksResponse) error
	// OnBundle answers GetBundle; a replica without it has no bundles.
	OnBundle func(request *ledgerv1.GetBundleRequest) ([]byte, error)
	// BundleRegisterProof is the register proof that GetBundle returns on request.
	BundleRegisterProof []byte
	// OnRegisterProof may change the response to GetRegisterProof, or fail the call by returning an error.
	OnRegisterProof func(*ledgerv1.GetRegisterProofRequest, *ledgerv1.GetRegisterProofResponse) error
	// OnStatements may change the response to ListStatements with a height, or fail the call by returning an error.
	OnStatements func(response *ledgerv1.ListStatementsResponse) error
	// OnStatus runs before GetStatus responds, and may fail the call by returning an error.
	OnStatus func(ctx context.Context) error
	// OnSubmit runs before a submission is decided, and may fail the call by returning an error.
	OnSubmit func(ctx context.Context, request *ledgerv1.SubmitRequest) error
	// OnAnswer may change the response to a decided submission, or simulate its loss by returning an error.
	OnAnswer func(response *ledgerv1.SubmitResponse) error
}

// ReplicaOf returns a replica of a finished network. It does not listen: the caller calls its methods.
func ReplicaOf(n *statetest.Network) *Replica {
	l := &Ledger{network: n, changed: make(chan struct{})}
	l.certify()
	return &Replica{ledger: l}
}

// Serve starts a replica; the given functions set its hooks.
func (l *Ledger) Serve(t testing.TB, name string, configure ...func(*Replica)) *Replica {
	t.Helper()
	node, err := identity.NewNode(TLSKey(name))
	if err != nil {
		t.Fatal(err)
	}
	r := &Replica{ledger: l}
	for _, f := range configure {
		f(r)
	}
	allow := rpcserver.Allow{}
	allow.AllowService(&ledgerv1.LedgerService_ServiceDesc, identity.RolePublic)
	server, err := rpcserver.New(rpcserver.Config{Listen: "127.0.0.1:0", MaxMessageBytes: 64 << 20},
		rpcserver.Options{Node: node, Allow: allow, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ledgerv1.RegisterLedgerServiceServer(server, r)
	spki := node.SPKI()
	r.Address, r.SPKI = server.Addr().String(), hex.EncodeToString(spki[:])
	ctx, cancel := context.WithCancel(context.Background())
	r.gone = ctx.Done()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := server.Run(ctx); err != nil {
			t.Errorf("replica %s: %v", name, err)
		}
	}()
	r.Stop = sync.OnceFunc(func() { cancel(); <-stopped })
	t.Cleanup(r.Stop)
	return r
}

// GetStatus returns only the newest height, its configuration and a leader.
func (r *Replica) GetStatus(ctx context.Context, _ *ledgerv1.GetStatusRequest) (*ledgerv1.GetStatusResponse, error) {
	if r.OnStatus != nil {
		if err := r.OnStatus(ctx); err != nil {
			return nil, err
		}
	}
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	head := r.ledger.network.Store.Head()
	return &ledgerv1.GetStatusResponse{CertifiedHeight: head.Height + r.Exaggerate, Config: head.Config.Bytes(),
		Leader: "replica-00"}, nil
}

// Submit decides a submission as a leader does. It makes no block if no record is accepted.
func (r *Replica) Submit(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	if r.OnSubmit != nil {
		if err := r.OnSubmit(ctx, request); err != nil {
			return nil, err
		}
	}
	response, err := r.ledger.submit(request)
	if err == nil && r.OnAnswer != nil {
		err = r.OnAnswer(response)
	}
	return response, err
}

func (l *Ledger) submit(request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.network.Begin()
	outcomes, err := b.Submit(statetest.Parse(request.GetRecords(), request.GetRawVectors()))
	if err != nil {
		return nil, err
	}
	for _, statement := range request.GetStatements() {
		one, err := b.Submit(statetest.Parse([][]byte{statement}, nil))
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, one...)
	}
	if b.Len() > 0 {
		l.network.Apply(b)
		l.certify()
	}
	l.network.Resolve(outcomes)
	response := &ledgerv1.SubmitResponse{}
	for i, o := range outcomes {
		answer := &ledgerv1.RecordOutcome{Accepted: o.Accepted, Index: o.Index, Reason: string(o.Reason), Detail: o.Detail}
		if i > 0 && len(request.GetStatements()) == 0 && (o.Accepted || o.Reason == reason.Duplicate) {
			answer.Receipt = Receipt(o.Index)
		}
		response.Outcomes = append(response.Outcomes, answer)
	}
	response.CertifiedHeight = l.network.Store.Head().Height
	return response, nil
}

// Receipt returns the placeholder for the receipt of a leaf.
func Receipt(index uint64) []byte { return fmt.Appendf(nil, "receipt of leaf %d", index) }

// StreamBlocks streams the administrative view, or every record, with every certificate.
func (r *Replica) StreamBlocks(request *ledgerv1.StreamBlocksRequest,
	stream grpc.ServerStreamingServer[ledgerv1.StreamBlocksResponse]) error {
	if r.Closed && request.GetView() != ledgerv1.StreamView_STREAM_VIEW_ADMINISTRATIVE {
		return reason.New(reason.PermissionDenied, "only observers may read measurements")
	}
	for height := request.GetFromHeight(); !request.GetStopAtHead() || height <= r.ledger.Height(); height++ {
		if limit := request.GetLimit(); limit > 0 && height-request.GetFromHeight() == limit {
			break
		}
		block, err := r.block(stream.Context(), height, request)
		if err != nil {
			return err
		}
		if r.OnBlock != nil {
			if err := r.OnBlock(block); err != nil {
				return err
			}
		}
		if err := stream.Send(block); err != nil {
			return err
		}
	}
	return nil
}

func (r *Replica) block(ctx context.Context, height uint64,
	request *ledgerv1.StreamBlocksRequest) (*ledgerv1.StreamBlocksResponse, error) {
	l := r.ledger
	for {
		l.mu.Lock()
		changed := l.changed
		var view *ledgerv1.StreamBlocksResponse
		if height < uint64(len(l.certificates)) {
			view = l.view(height, request.GetView() == ledgerv1.StreamView_STREAM_VIEW_RECORDS)
			if request.GetSubtrees() && !r.NoSubtrees {
				l.fold(view)
			}
		}
		l.mu.Unlock()
		if view != nil {
			return view, nil
		}
		select {
		case <-changed:
		case <-r.gone:
			return nil, reason.New(reason.NotReady, "the replica is stopping")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (l *Ledger) view(height uint64, full bool) *ledgerv1.StreamBlocksResponse {
	block := &ledgerv1.StreamBlocksResponse{Height: height, Certificate: l.certificates[height]}
	for _, leaf := range l.network.Store.BlockLeaves(height) {
		r, err := record.Parse(leaf)
		if !full && err == nil && r.GetStatement() == nil && r.GetBlockHeader() == nil {
			hash := tlog.LeafHash(leaf)
			block.Leaves = append(block.Leaves, &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Hash{Hash: hash[:]}})
			continue
		}
		block.Leaves = append(block.Leaves, &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Record{Record: leaf}})
	}
	return block
}

// fold replaces runs of hidden leaves with subtrees.
func (l *Ledger) fold(block *ledgerv1.StreamBlocksResponse) {
	first := l.network.Store.Blocks[block.GetHeight()].FirstIndex
	var folded []*ledgerv1.Leaf
	var hidden []digest.Digest // leaves hidden since the last shown one
	for i, leaf := range block.GetLeaves() {
		if hash := leaf.GetHash(); hash != nil {
			hidden = append(hidden, digest.Digest(hash))
			continue
		}
		end := first + uint64(i)
		for _, id := range tlog.Subtrees(end-uint64(len(hidden)), end) {
			root := tlog.RootOf(hidden[:1<<id.Level])
			hidden = hidden[1<<id.Level:]
			folded = append(folded, &ledgerv1.Leaf{Content: &ledgerv1.Leaf_Subtree{Subtree: &ledgerv1.Subtree{Level: uint32(id.Level), Hash: root[:]}}})
		}
		folded = append(folded, leaf)
	}
	block.Leaves = folded
}
