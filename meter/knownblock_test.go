package meter

import (
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// A head is believed for its proof; no sample names any other.
func TestHeadIsBelievedOnlyWithItsProof(t *testing.T) {
	n := newNotary(t)
	change := func(change func(p *tlog.Proof)) []byte {
		text, err := n.prove(n.log.Size() - 1)
		must(t, err)
		p, err := tlog.ParseProof(text)
		must(t, err)
		change(p)
		return p.Text()
	}
	under := func(leaf []byte) []byte { // a certified tree that no ledger has: its last leaf is no header
		text, err := n.prove(n.append(leaf))
		must(t, err)
		return text
	}
	statement, err := record.Encode(&recordv1.Record{Body: &recordv1.Record_Statement{Statement: &recordv1.Envelope{}}})
	must(t, err)
	another, err := headerOf(1000)
	must(t, err)
	must(t, n.seal())
	bare, err := n.certificate()
	must(t, err)
	older, err := n.prove(0) // genuine, and not the last
	must(t, err)
	foreign, err := newNotary(t).head() // the same network id and origin, other keys
	must(t, err)
	lies := []struct {
		name string
		text []byte
	}{
		{"nothing", nil},
		{"a certificate without a proof", bare.Text()},
		{"an altered certificate", change(func(p *tlog.Proof) { p.Certificate.Cosignatures[1].Bytes[7] ^= 1 })},
		{"an incomplete certificate", withoutLastLine(change(func(*tlog.Proof) {}))},
		{"a record that is not the last leaf", older},
		{"its index altered", change(func(p *tlog.Proof) { p.Index-- })},
		{"a header of another height", change(func(p *tlog.Proof) { p.Extra = another })},
		{"no header", change(func(p *tlog.Proof) { p.Extra = nil })},
		{"another ledger's", foreign.GetProof()},
		{"a statement", under(statement)},
		{"no record", under([]byte("header, trust me"))},
	}
	must(t, n.seal())
	v := newVerifier(n.bundle)
	for _, lie := range lies {
		if b, err := v.head(lie.text); err == nil || b != (knownBlock{}) {
			t.Errorf("%s: %+v was taken", lie.name, b)
		}
	}

	g := startGateway(t, n)
	var mu sync.Mutex
	calls := 0
	g.head = func() (*ingestv1.GetHeadResponse, error) {
		mu.Lock()
		defer mu.Unlock()
		switch calls++; {
		case calls <= len(lies):
			return &ingestv1.GetHeadResponse{Proof: lies[calls-1].text}, nil
		case calls == len(lies)+1:
			return nil, status.Error(codes.Unavailable, "no ledger")
		}
		return n.head()
	}
	c := configOf(t, n, g)
	raised := newAlarms()
	c.OnAlarm = raised.take
	m := openMeter(t, c)
	recordAll(t, m, 1) // waits for a head to be believed
	must(t, m.Flush(t.Context()))
	if got := raised.of(AlarmBadHead); len(got) != len(lies) {
		t.Errorf("%d alarms, want %d: %v", len(got), len(lies), got)
	}
	_, samples, _ := stored(t, m, n)
	if s := samples[0]; s.KnownHeight != 2 || s.KnownBlock != blockOf(2) {
		t.Errorf("the sample names block %d, %s; want 2, %s", s.KnownHeight, s.KnownBlock.Short(), blockOf(2).Short())
	}
}

func TestHeadSaysWhatItsProofSays(t *testing.T) {
	n := newNotary(t)
	must(t, n.seal())
	h, err := n.head()
	must(t, err)
	got, err := newVerifier(n.bundle).head(h.GetProof())
	if want := (KnownBlock{Height: 1, Header: blockOf(1), CertifiedAt: time.Unix(1_700_000_000, 0),
		BlockTime: blockTime}); err != nil || got.KnownBlock != want {
		t.Errorf("%+v, want %+v: %v", got, want, err)
	}
}

func TestS2_SampleNamesTheNewestBlockNotYoungerThanItself(t *testing.T) {
	files, err := outbox.OpenDir(t.TempDir())
	must(t, err)
	defer files.Close()
	k, err := loadKnown(files)
	must(t, err)
	if _, ok := k.at(captureTime); ok {
		t.Fatal("a new meter knows a block")
	}
	block := func(height uint64) KnownBlock {
		return KnownBlock{Height: height, Header: blockOf(height), CertifiedAt: time.Unix(int64(100*height), 0).UTC()}
	}
	for height := uint64(1); height <= 100; height++ {
		added, err := k.add(block(height))
		if err != nil || !added {
			t.Fatalf("block %d: %v, %v", height, added, err)
		}
	}
	if len(k.blocks) != maxKnown {
		t.Errorf("%d blocks kept, want %d", len(k.blocks), maxKnown)
	}
	if added, err := k.add(block(99)); added || err != nil {
		t.Errorf("an older block: %v, %v", added, err)
	}
	if _, err := k.add(KnownBlock{Height: 100, Header: blockOf(1)}); err == nil {
		t.Error("another header of a known height was taken")
	}
	must(t, k.keep(0))
	reloaded, err := loadKnown(files)
	must(t, err)
	for _, k := range []*known{k, reloaded} {
		for second, want := range map[int64]uint64{10_050: 100, 10_000: 100, 9_999: 99, 5_000: 50, 150: 1, 50: 1} {
			if got, ok := k.at(time.Unix(second, 0)); !ok || got != block(want) {
				t.Errorf("captured at %d s: block %d, want %d", second, got.Height, want)
			}
		}
	}
	k.drop(100, blockOf(100))
	if got := k.newest(); got.Height != 99 {
		t.Errorf("newest is %d after 100 turned out unknown, want 99", got.Height)
	}
}

// A refusal for the block costs the sample (rule N2) and that block: the next
// sample names another.
func TestUnknownBlockIsDropped(t *testing.T) {
	n := newNotary(t)
	must(t, n.seal())
	must(t, n.seal())
	g := startGateway(t, n)
	g.answer = func(r *ingestv1.SubmitRequest) ([]*ingestv1.SubmitResponse, error) {
		s, err := sample.Parse(r.GetHeader())
		if err == nil && s.KnownHeight != 1 {
			return []*ingestv1.SubmitResponse{refusalAnswer(r, &ingestv1.Refusal{Reason: string(reason.UnknownBlock),
				Permanent: true})}, nil
		}
		a, err := honest(n, r)
		return []*ingestv1.SubmitResponse{a}, err
	}
	c := configOf(t, n, g)
	c.KnownBlock = KnownBlock{Height: 1, Header: blockOf(1), CertifiedAt: time.Unix(1, 0)}
	once := hasty
	once.head = time.Hour
	m := openMeter(t, c, once)
	var refused error
	testwait.Until(t, "a sample names the head", func() error {
		_, refused = m.Wait(t.Context(), recordAll(t, m, 1)[0])
		return testwait.Want(refused != nil, "the last sample named the configured block, and has a receipt")
	})
	if reason.Of(refused) != reason.UnknownBlock {
		t.Fatalf("a sample that names the head: %v", refused)
	}
	if _, err := m.Wait(t.Context(), recordAll(t, m, 1)[0]); err != nil {
		t.Errorf("the next sample: %v", err)
	}
}
