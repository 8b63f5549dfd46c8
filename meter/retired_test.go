package meter

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// wantRefused checks that err is trust.ErrReplaced if refused is set, and nil otherwise.
func wantRefused(t *testing.T, err error, refused bool, what ...any) {
	t.Helper()
	if refused && !errors.Is(err, trust.ErrReplaced) || !refused && err != nil {
		t.Errorf("%v: got %v, want refused = %v", what, err, refused)
	}
}

// show gives an offline meter a head, as a session does.
func show(m *Meter, head []byte) { m.sender.learn(&ingestv1.GetHeadResponse{Proof: head}, "gateway") }

// Every epoch certifies a sample for every height. The model: an epoch's three oldest replicas are replaced once two
// of them have left, and they cannot have recorded a sample that names their last block or a later one.
func TestB6_EveryEpochAndEveryNamedBlock(t *testing.T) {
	for _, changes := range []string{"k", "r", "kk", "rk", "rr", "krr", "rkr", "rrk", "rrrrr"} {
		s := newSuccession(t, changes)
		c := s.config(t)
		m := openMeter(t, c)
		check := func(when string, known int) {
			for i, e := range s.epochs[:known+1] {
				replaced := strings.Count(changes[i:known], "r") >= 2
				for height := range s.epochs[known].last.Height + 1 {
					_, err := m.verifier.receipt(s.naming(height, e))
					wantRefused(t, err, replaced && height >= e.last.Height, changes, when, "epoch", i, "block", height)
				}
			}
		}
		shown := uint64(0)
		for known, e := range s.epochs { // each round fills the caches with receipts that a later one must refuse
			must(t, m.UpdateTrust(e.bundle))
			for ; shown <= e.last.Height; shown++ {
				show(m, s.heads[shown])
			}
			check("running", known)
		}
		must(t, m.Close())
		c.Trust = s.newest().bundle
		m = openMeter(t, c)
		show(m, s.newestHead())
		check("restarted", len(changes))
	}
}

func TestB6_TheVerifierRefusesWhatAMeterRefuses(t *testing.T) {
	s := newSuccession(t, "rr")
	first := s.epochs[0]
	v := NewVerifier(s.newest().bundle)
	_, err := v.Receipt(s.naming(first.last.Height-1, first))
	wantRefused(t, err, false, "an original receipt")
	_, err = v.Head(s.heads[first.last.Height])
	wantRefused(t, err, true, "an old head")
	block, err := v.Head(s.newestHead())
	must(t, err)
	_, err = v.Receipt(s.naming(block.Height, first))
	wantRefused(t, err, true, "a sample that names the head")
}

// Each block has a header record, so a height alone limits the tree.
func TestB6_WithoutAHeadTheTreeMustHaveRoomForTheNamedBlock(t *testing.T) {
	s := newSuccession(t, "rr")
	first := s.epochs[0]
	for _, height := range []uint64{first.last.Height - 1, first.last.Size, 1 << 40} {
		_, err := NewVerifier(s.newest().bundle).Receipt(s.naming(height, first))
		wantRefused(t, err, height >= first.last.Height, "block", height)
	}
}

// A meter may have used its key and its ID on a test network, with higher counters.
func TestB6_ASignatureForAnotherNetworkProvesNoPosition(t *testing.T) {
	s := newSuccession(t, "rr")
	c := s.config(t)
	c.Trust = s.newest().bundle
	v := openMeter(t, c).verifier
	other := digest.Plain([]byte("another network"))
	signed := s.sensor("own").Peek(func(h *sample.Header) { h.NetworkID = other })
	request := &ingestv1.SubmitRequest{Header: signed.Sample.Bytes, Signature: signed.Signature}
	beat := s.sensor("own").Heartbeat(func(h *heartbeat.Heartbeat) { h.NetworkID = other })
	for i, proof := range [][]byte{s.receiptFor(s.epochs[0], request), s.invent(s.epochs[0], beat)} {
		if place, err := v.place("meter-1", [][]byte{proof}); err == nil {
			t.Errorf("proof %d moves the meter to counter %d", i, place.Counter)
		}
	}
}

func TestB6_ARecoveryRetiresAllSigners(t *testing.T) {
	r := newRecovered(t)
	s := newSuccession(t, "") // the same ledger, with two blocks that the recovery abandons
	first := s.epochs[0]
	first.last = r.continued
	m := openMeter(t, s.config(t))
	show(m, s.newestHead())
	_, err := m.network.extend(r.history)
	must(t, err)
	show(m, r.head)
	_, err = m.verifier.receipt(s.naming(r.continued.Height, first))
	wantRefused(t, err, true, "the block that re-signed captures name")
	_, err = m.verifier.receipt(s.naming(r.continued.Height+1, first))
	wantRefused(t, err, true, "the recovery's block")
	if blocks, _ := m.known.abandoned(m.network.history.Load(), m.network.droppedBy); len(blocks) != 1 {
		t.Errorf("%d blocks are known to be abandoned, want 1", len(blocks))
	}
}

func TestB6_TheSampleStaysAndGoesToAnotherGateway(t *testing.T) {
	s := newSuccession(t, "rr")
	forging := s.serve(t, s.newestHead(), s.epochs[0])
	c := s.config(t, forging, s.serve(t, s.newestHead(), *s.newest()))
	both := c.Endpoints
	c.Endpoints = both[:1]
	raised := newAlarms()
	c.OnAlarm = raised.take
	m := openMeter(t, c)
	recordAfter(t, m, 1)
	alarm := raised.await(t, AlarmBadReceipt, 2)[1]
	wantRefused(t, alarm.Err, true, "the alarm")
	if alarm.Counter != 1 || alarm.Endpoint != forging.address || !strings.Contains(alarm.Err.Error(), "names block") {
		t.Errorf("the alarm is %+v", alarm)
	}
	if stats := m.Stats(); stats.Pending != 1 || stats.Receipts != 0 || stats.RefusedStored != 0 {
		t.Errorf("after two forged receipts: %+v", stats)
	}
	must(t, m.Close())

	c.Endpoints = both
	m = openMeter(t, c)
	must(t, m.Flush(t.Context()))
	if stats := m.Stats(); stats.Receipts != 1 || stats.BadReceipts != 1 {
		t.Errorf("with a second gateway: %+v", stats)
	}
}

func TestB6_AMeterLeavesAGatewayWithAnOldHead(t *testing.T) {
	s := newSuccession(t, "rr")
	c := s.config(t, s.serve(t, s.heads[1], s.epochs[0]), s.serve(t, s.newestHead(), *s.newest()))
	c.Trust = s.newest().bundle
	raised := newAlarms()
	c.OnAlarm = raised.take
	m := openMeter(t, c)
	<-m.known.some
	if got, want := m.Stats().Known.Height, s.newest().last.Height; got != want {
		t.Fatalf("the meter knows block %d, want %d", got, want)
	}
	wantRefused(t, raised.await(t, AlarmBadHead, 1)[0].Err, true, "the alarm")
}

// A gateway that withholds new blocks makes every sample name an old one.
func TestB6_OldReceiptsWaitForANewBlock(t *testing.T) {
	s := newSuccession(t, "rr")
	m := openMeter(t, s.config(t))
	show(m, s.heads[1])
	must(t, m.UpdateTrust(s.newest().bundle))
	show(m, s.heads[s.epochs[1].last.Height-1]) // its signers are not replaced, but it precedes the retirement
	_, err := m.verifier.receipt(s.naming(1, s.epochs[0]))
	wantRefused(t, err, true, "without a new block")
	show(m, s.newestHead())
	_, err = m.verifier.receipt(s.naming(1, s.epochs[0]))
	wantRefused(t, err, false, "with a new block")
}

// Retired keys invent a block while the meter's trust bundle is outdated. Neither that block nor a false UNKNOWN_BLOCK
// keeps the meter from naming a new block after the update.
func TestB6_InventedBlocksDoNotOutlastAnUpdate(t *testing.T) {
	s := newSuccession(t, "rr")
	want := s.newest().last
	s.NowUnix += 86_400
	for _, height := range []uint64{2, want.Height, 1 << 40} {
		invented, err := record.Encode(&recordv1.Record{Body: &recordv1.Record_BlockHeader{
			BlockHeader: &recordv1.BlockHeader{Version: 1, Height: height, Config: want.Config.Bytes()}}})
		must(t, err)
		small := s.epochs[0]
		small.last.Size = 2
		c := s.config(t)
		timing := hasty
		timing.keepHeads = time.Hour
		m := openMeter(t, c, timing)
		show(m, s.heads[1])
		show(m, s.invent(small, invented))
		must(t, m.UpdateTrust(s.newest().bundle))
		show(m, s.newestHead())
		m.known.drop(want.Height, want.Header)
		afterCrash, err := loadKnown(m.dir)
		must(t, err)
		for _, k := range []*known{m.known, afterCrash} {
			if got, _ := k.at(time.Unix(s.NowUnix-1, 0)); got.Header != want.Header {
				t.Errorf("invented block %d: the meter names block %d, want %d", height, got.Height, want.Height)
			}
		}
		_, err = m.verifier.receipt(s.naming(want.Height, s.epochs[0]))
		wantRefused(t, err, true, "invented block", height)
	}
}

func TestB6_ReplacedSignersSetNeitherPositionNorTime(t *testing.T) {
	s := newSuccession(t, "rr")
	c := s.config(t)
	c.Trust = s.newest().bundle
	v := openMeter(t, c).verifier
	for i, e := range s.epochs {
		for _, key := range []string{"own", "another"} {
			signed := s.sensor(key).Peek()
			proofs := [][]byte{s.invent(e, s.sensor(key).Heartbeat()),
				s.receiptFor(e, &ingestv1.SubmitRequest{Header: signed.Sample.Bytes, Signature: signed.Signature})}
			for proof := range slices.Chunk(proofs, 1) {
				_, err := v.place("meter-1", proof)
				wantRefused(t, err, i == 0 && key != "own", "epoch", i, key)
				_, _, err = NewVerifier(c.Trust).Place("meter-1", proof)
				wantRefused(t, err, i == 0, "epoch", i, "without the meter's key")
			}
		}
		head, err := tlog.ParseProof(s.heads[e.last.Height])
		must(t, err)
		if _, ok := v.time(head.Certificate.Text()); ok != (i > 0) {
			t.Errorf("the time of epoch %d counts: %v", i, ok)
		}
	}
}

func TestB6_ReplayedHeadsDoNotEvictTheNewestAnchor(t *testing.T) {
	s := newSuccession(t, "r"+strings.Repeat("k", maxAnchors)+"r")
	v := NewVerifier(s.newest().bundle)
	for _, head := range slices.Backward(s.heads[s.epochs[0].last.Height+1:]) {
		_, err := v.Head(head)
		must(t, err)
	}
	late := s.epochs[len(s.epochs)-2].last.Height
	heads := v.inner.anchors.heads
	kept := slices.ContainsFunc(heads, func(h provenHead) bool { return h.block.Height == late })
	if len(heads) != maxAnchors || !kept {
		t.Errorf("%d anchors are left, want %d including block %d", len(heads), maxAnchors, late)
	}
}

// FuzzAnchors checks that no content of the file makes a meter refuse an original receipt or accept a new forgery.
func FuzzAnchors(f *testing.F) {
	f.Add([]byte(`["AAAA",null]`))
	f.Add([]byte(`{`))
	f.Fuzz(func(t *testing.T, content []byte) {
		s := newSuccession(t, "rr")
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, anchorsName), content, 0o600))
		v, err := OpenVerifier(dir, Config{Trust: s.newest().bundle})
		must(t, err)
		defer v.Close()
		block, err := v.Head(s.newestHead())
		must(t, err)
		for _, height := range []uint64{1, block.Height} {
			_, err = v.Receipt(s.naming(height, s.epochs[0]))
			wantRefused(t, err, height > 1, "block", height)
		}
	})
}
