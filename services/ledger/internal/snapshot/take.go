package snapshot

// This file is the path of a new replica to its snapshot, in the order in which it runs:
//
//	offers    asks every peer for a height, and verifies the configurations from the genesis on
//	vouched   chooses a height, and waits until F+1 organisations report the same manifest
//	block     fetches the block at that height, and checks the manifest's tree against a certificate
//	download  fetches the bytes from one of those organisations, and checks their digest
//	install   builds the store, and checks the register against the block's header (install.go)

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

const (
	offerTimeout    = 30 * time.Second
	offerGrace      = time.Second // extra wait for further offers once there are enough; it grows with each attempt
	manifestTimeout = 10 * time.Minute
	dataTimeout     = time.Minute // for one message
)

// Errors of Take.
var (
	// ErrUnsupported means that the network's record version has no snapshots.
	ErrUnsupported = errors.New("the other replicas make no snapshots")
	// ErrNoAnswer means that no peer answered, for example because this replica is not registered yet.
	ErrNoAnswer = errors.New("no other replica answers")
)

// ClientStream is the calling side of ReplicaService.Snapshot.
type ClientStream = grpc.BidiStreamingClient[replicav1.SnapshotRequest, replicav1.SnapshotResponse]

// Peers are the other replicas. See package peers.
type Peers interface {
	IDs() []string
	Snapshot(ctx context.Context, id string) (ClientStream, error)
	Fetch(ctx context.Context, from func() uint64, to uint64, take func(*replicav1.FetchBlocksResponse) error) error
}

// Taker takes a snapshot from the other replicas.
type Taker struct {
	Peers   Peers
	Genesis *storage.Store // this replica's store, which holds only the genesis block
	Log     *slog.Logger
}

// offer is a call to one peer that has answered.
type offer struct {
	peer     string
	stream   ClientStream
	height   uint64
	chain    *chain
	manifest *replicav1.SnapshotManifest
}

// chain is a verified history of configurations.
type chain struct {
	*governance.History
	encoded *recordv1.ConfigurationHistory
	peers   int // number of peers in this replica's own configuration
}

// needed returns F+1 under the newest configuration.
func (c *chain) needed() int { return tlog.MaxFaulty(len(c.InForce().Message.GetReplicas())) + 1 }

// enough reports whether one of the offers must be honest. A chain proves that a configuration was in force, but not
// that it still is, and an earlier one may have a smaller F. So the offers must come from F+1 organisations, and also
// from more than a third of the peers that the operator listed.
func (c *chain) enough(offers []*offer) bool {
	config, members := c.InForce(), 0
	for _, o := range offers {
		if config.Replica(o.peer) != nil {
			members++
		}
	}
	return 3*members > c.peers && len(c.organisations(offers)) >= c.needed()
}

// organisations returns the organisations that run the given peers, under the newest configuration.
func (c *chain) organisations(offers []*offer) []string {
	config, found := c.InForce(), make(map[string]bool)
	for _, o := range offers {
		if r := config.Replica(o.peer); r != nil {
			found[r.GetOrganisation()] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// Take makes one attempt to create a partial store in dir, which must not exist. Attempts are numbered from 0, and
// differ in which peers' heights they disregard. After an error, the caller must remove dir.
func (t *Taker) Take(ctx context.Context, dir string, attempt int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	offers, newest, err := t.offers(ctx, offerGrace*time.Duration(1+attempt))
	if err != nil {
		return err
	}
	vouchers, err := vouched(ctx, offers, newest, attempt)
	if err != nil {
		return err
	}
	manifest := vouchers[0].manifest
	t.Log.InfoContext(ctx, "fetching a snapshot", "height", manifest.GetHeight(), "bytes", manifest.GetSize(),
		"vouched_for_by", newest.organisations(vouchers))
	block, err := t.block(ctx, manifest, newest)
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(dir, "snapshot"))
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // the file is unlinked.
	if err := os.Remove(file.Name()); err != nil {
		return err
	}
	for _, from := range vouchers {
		if err = download(ctx, from, file); err == nil {
			return t.install(ctx, dir, io.NewSectionReader(file, 0, int64(manifest.GetSize())), manifest, newest, block)
		}
		t.Log.WarnContext(ctx, "a replica did not send the snapshot that it vouched for", "peer", from.peer, "error", err)
	}
	return err
}

// offers returns the offers of the replicas that the newest configuration names, and that configuration's history.
func (t *Taker) offers(ctx context.Context, grace time.Duration) (offers []*offer, newest *chain, err error) {
	genesis, err := state.GetConfig(t.Genesis)
	if err != nil {
		return nil, nil, err
	}
	ids := t.Peers.IDs()
	answers := make(chan result[*offer], len(ids))
	for _, id := range ids {
		go func() {
			o, err := t.ask(ctx, id, genesis)
			if err != nil {
				err = fmt.Errorf("%s: %w", id, err)
			}
			answers <- result[*offer]{o, err}
		}()
	}
	var failures []error
	var last <-chan time.Time // nil until there are enough offers
	unsupported, busy := 0, 0
waiting:
	for range ids {
		select {
		case a := <-answers:
			switch {
			case a.err == nil:
				offers = append(offers, a.value)
				if newest == nil || len(a.value.chain.Configurations) > len(newest.Configurations) {
					newest, last = a.value.chain, nil
					newest.peers = len(ids)
				}
			case reason.Of(a.err) == reason.UnsupportedVersion:
				unsupported++
			case reason.Of(a.err) == reason.NotCertified, reason.Of(a.err) == reason.NotReady:
				busy++
			}
			failures = append(failures, a.err)
		case <-last:
			break waiting
		}
		if last == nil && newest != nil && newest.enough(offers) {
			last = time.After(grace)
		}
	}
	failed := errors.Join(failures...)
	switch {
	case newest == nil && 2*unsupported >= len(ids):
		return nil, nil, fmt.Errorf("%w: %w", ErrUnsupported, failed)
	case newest == nil && unsupported+busy == 0:
		return nil, nil, fmt.Errorf("%w: %w", ErrNoAnswer, failed)
	case newest == nil:
		return nil, nil, fmt.Errorf("no replica offers a snapshot: %w", failed)
	}
	if !newest.enough(offers) {
		return nil, nil, errors.Join(fmt.Errorf("the organisations %q offer a snapshot; %d must, with more than a third of "+
			"the %d peers", newest.organisations(offers), newest.needed(), len(ids)), failed)
	}
	config := newest.InForce()
	return slices.DeleteFunc(offers, func(o *offer) bool { return config.Replica(o.peer) == nil }), newest, nil
}

func (t *Taker) ask(ctx context.Context, id string, genesis *state.Config) (*offer, error) {
	o := &offer{peer: id, chain: new(chain)}
	response, err := within(ctx, offerTimeout, func() (_ *replicav1.SnapshotResponse, err error) {
		if o.stream, err = t.Peers.Snapshot(ctx, id); err != nil {
			return nil, err
		}
		return o.exchange(0)
	})
	if err != nil {
		return nil, err
	}
	o.height = response.GetOfferedHeight()
	if o.chain.encoded, err = governance.Parse(response.GetConfigurations()); err != nil {
		return nil, err
	}
	o.chain.History, err = governance.VerifyFrom(o.chain.encoded, genesis.NetworkID)
	return o, err
}

// exchange sends a request and returns the first response to it.
func (o *offer) exchange(height uint64) (*replicav1.SnapshotResponse, error) {
	if err := o.stream.Send(&replicav1.SnapshotRequest{Height: height}); err != nil && !errors.Is(err, io.EOF) {
		return nil, err // after io.EOF, Recv returns the cause
	}
	return o.stream.Recv()
}

// vouched returns offers with the same manifest from F+1 organisations, so that one of them is honest.
//
// The height must not be below an offer, so the highest offer is the best choice. A faulty peer can offer a height
// that does not exist, so successive attempts disregard up to F of the highest offers.
func vouched(ctx context.Context, offers []*offer, newest *chain, attempt int) ([]*offer, error) {
	slices.SortFunc(offers, func(a, b *offer) int { return cmp.Compare(b.height, a.height) })
	height := offers[attempt%newest.needed()].height
	pending := slices.DeleteFunc(offers, func(o *offer) bool { return o.height > height })
	answers := make(chan result[*offer], len(pending))
	for _, o := range pending {
		go func() {
			response, err := within(ctx, manifestTimeout, func() (*replicav1.SnapshotResponse, error) {
				return o.exchange(height)
			})
			if o.manifest = response.GetManifest(); err == nil && o.manifest.GetHeight() != height {
				err = fmt.Errorf("its manifest is of block %d", o.manifest.GetHeight())
			}
			answers <- result[*offer]{o, err}
		}()
	}
	groups := [][]*offer{nil} // each has equal manifests; the first is for manifests that have not arrived
	possible := func(g []*offer) bool { return newest.enough(slices.Concat(g, pending)) }
	var failures []error
	for len(pending) > 0 && slices.ContainsFunc(groups, possible) {
		a := <-answers
		pending = slices.DeleteFunc(pending, func(o *offer) bool { return o == a.value })
		if a.err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", a.value.peer, a.err))
			continue
		}
		manifest := a.value.manifest
		i := slices.IndexFunc(groups, func(g []*offer) bool { return len(g) > 0 && proto.Equal(g[0].manifest, manifest) })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		if groups[i] = append(groups[i], a.value); newest.enough(groups[i]) {
			return groups[i], nil
		}
		failures = append(failures, fmt.Errorf("%s reports digest %x and entry %d", a.value.peer, manifest.GetDigest(),
			manifest.GetIndex()))
	}
	return nil, errors.Join(fmt.Errorf("too few organisations report the same snapshot of block %d", height),
		errors.Join(failures...))
}

// download writes a peer's snapshot to the beginning of a file, and checks it against the manifest.
func download(ctx context.Context, from *offer, file *os.File) error {
	hash := sha256.New()
	w := io.MultiWriter(io.NewOffsetWriter(file, 0), hash)
	receive := func() (*replicav1.SnapshotResponse, error) { return from.exchange(0) }
	for left := from.manifest.GetSize(); left > 0; receive = from.stream.Recv {
		response, err := within(ctx, dataTimeout, receive)
		if err != nil {
			return fmt.Errorf("%d bytes before the end: %w", left, err)
		}
		data := response.GetData()
		if want := min(left, bufferBytes); uint64(len(data)) < want || uint64(len(data)) > left {
			return fmt.Errorf("a part has %d bytes, want %d to %d", len(data), want, left)
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
		left -= uint64(len(data))
	}
	if got := hash.Sum(nil); !bytes.Equal(got, from.manifest.GetDigest()) {
		return fmt.Errorf("its bytes have digest %x, the manifest has %x", got, from.manifest.GetDigest())
	}
	return nil
}
