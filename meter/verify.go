package meter

import (
	"crypto"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// verifier accepts from a gateway only what the trust bundle certifies. It is safe for concurrent use.
type verifier struct {
	trust        atomic.Pointer[trust.Bundle]
	cache        *signature.Cache  // shared by all checks of a certificate's signatures
	certificates tlog.Certificates // receipts from one block share a certificate
	anchors      anchors
	key          signature.Key // verifies the meter's own signatures; zero if unknown
}

func newVerifier(bundle *trust.Bundle) *verifier {
	v := &verifier{cache: signature.NewCache(1024)}
	v.anchors.cache = v.cache
	v.trust.Store(bundle)
	return v
}

// restore binds a new verifier to one meter, and loads what earlier runs learnt about the network.
func (v *verifier) restore(files outbox.Files, signer crypto.Signer) (n *network, err error) {
	if signer != nil {
		if v.key, err = verifierKey(signer); err != nil {
			return nil, err
		}
	}
	if err := v.anchors.load(files); err != nil {
		return nil, err
	}
	n = newNetwork(files, v)
	n.load()
	return n, nil
}

// measured verifies a receipt with core/receipt, the only verifier, and returns the measurement that it certifies.
// That package does not check the meter's signature in a receipt. No such check is needed, because the sample's
// digest identifies what this meter signed.
func (v *verifier) measured(text []byte) (*receipt.Receipt, error) {
	verifier := receipt.Verifier{Trust: v.trust.Load(), TrustMayBeOld: true, Signatures: v.cache,
		Certificates: &v.certificates, Brief: true}
	r, report := verifier.Receipt(text)
	if report.Verdict != receipt.Verified {
		return nil, fmt.Errorf("receipt is %v: %s", report.Verdict, report.Conclusion)
	}
	if err := v.anchors.checkOrder(verifier.Trust, r); err != nil {
		return nil, err
	}
	return r, nil
}

// receipt verifies a receipt, and checks that it certifies the sample with the given digest.
func (v *verifier) receipt(text []byte, want digest.Digest) (*receipt.Receipt, error) {
	r, err := v.measured(text)
	if err != nil {
		return nil, err
	}
	if s := r.Sample; s.Digest != want {
		return nil, fmt.Errorf("receipt certifies sample %s of %s, counter %d; asked for %s",
			s.Digest.Short(), s.MeterID, s.Counter, want.Short())
	}
	if err := v.anchors.checkReached(v.trust.Load(), r); err != nil {
		return nil, err
	}
	return r, nil
}

// head verifies a gateway's proof of the newest block, for samples to name.
func (v *verifier) head(text []byte) (knownBlock, error) {
	bundle := v.trust.Load()
	head, err := v.currentHead(bundle, text)
	if err != nil {
		return knownBlock{}, fmt.Errorf("head: %w", err)
	}
	block := knownBlock{KnownBlock: head.block, Config: head.config}
	if at := head.header.GetBlockTimeUnixNano(); at > 0 {
		block.BlockTime = time.Unix(0, at)
	}
	if block.Trust, err = v.anchors.add(bundle, head); err != nil {
		return knownBlock{}, err
	}
	return block, nil
}

// header is like head for a block that no sample will name. It returns the header record.
func (v *verifier) header(text []byte) (*recordv1.BlockHeader, error) {
	head, err := v.currentHead(v.trust.Load(), text)
	return head.header, err
}

// currentHead is like verifyHead, but refuses replaced signers, who can invent any block (rule B6).
func (v *verifier) currentHead(bundle *trust.Bundle, text []byte) (provenHead, error) {
	head, err := verifyHead(v.cache, bundle, text)
	if head.replaced {
		return provenHead{}, fmt.Errorf("block %d is outdated or forged: %w", head.block.Height, trust.ErrReplaced)
	}
	return head, err
}

// provenHead is a block whose header record ends a certified tree.
type provenHead struct {
	proof    []byte
	header   *recordv1.BlockHeader
	block    KnownBlock
	config   digest.Digest // the configuration that the header names; zero if unknown
	size     uint64        // of the tree
	epoch    int           // index of the epoch that covers the tree
	replaced bool          // the certificate's signers are replaced
}

// verifyHead verifies a proof that a block's header record is the last leaf of a tree certified under the bundle.
func verifyHead(cache *signature.Cache, bundle *trust.Bundle, text []byte) (provenHead, error) {
	p, err := tlog.ParseProof(text)
	if err != nil {
		return provenHead{}, err
	}
	leaf, err := p.VerifyRecord(cache, bundle)
	if err != nil {
		return provenHead{}, err
	}
	// A header that is not the last leaf is still genuine, but the certificate's time then belongs to a later block.
	size := p.Certificate.Checkpoint.Size
	if p.Index != size-1 {
		return provenHead{}, reason.New(reason.Malformed,
			"the proof is for record %d, but the tree's last record is %d", p.Index, size-1)
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return provenHead{}, err
	}
	header := r.GetBlockHeader()
	if header == nil {
		return provenHead{}, reason.New(reason.Malformed, "record %d is a %T, want a block header", p.Index,
			r.GetBody())
	}
	at := time.Unix(int64(p.Certificate.MedianTime()), 0) // cosignature times are at most 2^63-1
	head := provenHead{proof: text, header: header, size: size, replaced: bundle.Replaced(p.Certificate)}
	head.block = KnownBlock{Height: header.GetHeight(), Header: record.HeaderDigest(leaf), CertifiedAt: at}
	head.config, _ = digest.FromBytes(header.GetConfig())
	covers := func(e trust.Epoch) bool { return e.LastSize == 0 || size <= e.LastSize }
	head.epoch = slices.IndexFunc(bundle.Epochs(), covers)
	return head, nil
}

// place verifies proofs of a meter's position and returns the newest link, or zero if there are no proofs. It fails
// only if no proof verifies, so that one lying replica cannot stop a meter.
func (v *verifier) place(meterID string, proofs [][]byte) (newest outbox.Head, err error) {
	var failures []error
	captured := int64(0)
	for _, text := range proofs {
		link, err := v.link(meterID, text)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		captured = max(captured, link.CapturedAtUnixNano)
		if link.Counter > newest.Counter {
			newest = link
		}
	}
	if len(failures) > 0 && len(failures) == len(proofs) {
		return outbox.Head{}, fmt.Errorf("the meter's newest record: %w", errors.Join(failures...))
	}
	newest.CapturedAtUnixNano = captured // heartbeats have no capture time
	return newest, nil
}

// link verifies one leaf's proof, and returns the link of the meter's chain that the leaf names. Replaced
// signers can invent any leaf (rule B6), so their proof counts only if the meter's key signed the leaf.
func (v *verifier) link(meterID string, text []byte) (link outbox.Head, err error) {
	p, err := tlog.ParseProof(text)
	if err != nil {
		return link, err
	}
	bundle := v.trust.Load()
	leaf, err := p.VerifyRecord(v.cache, bundle)
	if err != nil {
		return link, err
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return link, err
	}
	var whose string
	var networkID digest.Digest
	var signed, sig []byte
	switch body := r.GetBody().(type) {
	case *recordv1.Record_Measurement:
		s, err := sample.Parse(body.Measurement.GetHeader())
		if err != nil {
			return link, err
		}
		whose = s.MeterID
		networkID = s.NetworkID
		signed = s.Signed()
		sig = body.Measurement.GetSignature()
		link = outbox.Head{Counter: s.Counter, Digest: s.Digest, CapturedAtUnixNano: s.CapturedAtUnixNano}
	case *recordv1.Record_Heartbeat:
		h, err := heartbeat.Parse(body.Heartbeat.GetHeartbeat())
		if err != nil {
			return link, err
		}
		whose, link = h.MeterID, outbox.Head{Counter: h.NewestCounter, Digest: h.NewestSample}
		networkID = h.NetworkID
		signed = heartbeat.Message(body.Heartbeat.GetHeartbeat())
		sig = body.Heartbeat.GetSignature()
	default:
		return link, reason.New(reason.Malformed, "record %d is a %T, want a measurement or a heartbeat", p.Index, body)
	}
	if whose != meterID {
		return outbox.Head{}, reason.New(reason.Malformed, "record %d is of meter %s, asked for %s",
			p.Index, whose, meterID)
	}
	if err := tlog.CheckOrigin(bundle.Origin(), networkID); err != nil {
		return outbox.Head{}, fmt.Errorf("record %d is of another network: %w", p.Index, err)
	}
	if bundle.Replaced(p.Certificate) && !signature.Verify(v.key.Kind(), v.key, signed, sig) {
		return outbox.Head{}, fmt.Errorf("counter %d is not proven: %w, and no known key of the meter signed "+
			"record %d; use another gateway", link.Counter, trust.ErrReplaced, p.Index)
	}
	return link, nil
}

// time verifies a certificate and returns its time. The time that replaced signers state never counts (rule B6).
func (v *verifier) time(checkpoint []byte) (time.Time, bool) {
	certificate, err := tlog.ParseCertificate(checkpoint)
	bundle := v.trust.Load()
	if err != nil || bundle.Check(v.cache, certificate) != nil || bundle.Replaced(certificate) {
		return time.Time{}, false
	}
	return time.Unix(int64(certificate.MedianTime()), 0), true // cosignature times are at most 2^63-1
}

// bound returns how far a capture is allowed to be ahead of its block's time, according to the given configuration.
// It returns false unless config is the configuration that the proven header names.
func (v *verifier) bound(proof, config []byte) (time.Duration, bool) {
	header, err := v.header(proof)
	if err != nil || len(config) == 0 {
		return 0, false
	}
	named, err := digest.FromBytes(header.GetConfig())
	if err != nil || named != record.StatementDigest(record.TypeNetworkConfig, config) {
		return 0, false
	}
	var c recordv1.NetworkConfig
	if err := record.Decode(config, record.MaxBytes, &c); err != nil {
		return 0, false
	}
	return time.Duration(c.GetLimits().GetFutureBoundNano()), true
}
