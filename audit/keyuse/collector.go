package keyuse

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/oversight"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// collector processes the blocks in order. It runs on the audit's goroutine.
type collector struct {
	Options
	view    state.View
	keys    map[string]*wanted // keys that match the name, by id
	order   []string           // their ids, in order of first appearance
	pending blocks.Held[[]*Use]
	failed  error

	same     map[string]string          // alternative id used in statements -> id on the ledger
	nodes    map[string]string          // key id of a node's endorsements and events, by node
	meters   map[string][]meterKey      // by meter, ascending
	replicas map[tlogKey]string         // key ids of the replicas
	sets     map[digest.Digest][]string // by endorsement set of this block: ids of the keys that signed it
	newest   map[tlogKey][2]uint64      // size and time stamp of the newest signature: headers repeat certificates
}

type wanted struct {
	holder, purpose string
	signed          map[Kind]*Count
}

type meterKey struct {
	id   string
	from uint64 // first counter
}

// tlogKey identifies a key in the signature lines of checkpoints.
type tlogKey struct {
	name string
	id   uint32
}

func newCollector(o Options) *collector {
	o.Name = strings.TrimSpace(o.Name)
	return &collector{Options: o, keys: map[string]*wanted{}, same: map[string]string{},
		nodes: map[string]string{}, meters: map[string][]meterKey{},
		replicas: map[tlogKey]string{}, newest: map[tlogKey][2]uint64{}}
}

// block processes a replayed block.
func (c *collector) block(b *audit.Block, after state.View) {
	c.view = after
	if c.failed != nil {
		return
	}
	ref, _, err := after.Block(b.Height)
	if err == nil {
		err = c.leaves(b, ref)
	}
	if err != nil {
		c.failed = fmt.Errorf("key uses: block %d: %w", b.Height, err)
	}
}

func (c *collector) leaves(b *audit.Block, ref state.BlockRef) error {
	c.sets = map[digest.Digest][]string{}
	var found []*Use
	for i, leaf := range b.Leaves {
		r, err := record.Parse(leaf)
		if err != nil {
			return err
		}
		uses, err := c.leaf(r, leaf)
		if err != nil {
			return fmt.Errorf("record %d: %w", ref.FirstIndex+uint64(i), err)
		}
		if ref.BlockTimeUnixNano < c.SinceUnixNano {
			continue
		}
		for _, u := range uses {
			u.Record, u.Height = ref.FirstIndex+uint64(i), b.Height
			u.BlockTime = notation.Moment(ref.BlockTimeUnixNano)
			u.Holder = c.keys[u.Key].holder
		}
		found = append(found, uses...)
	}
	c.settle(c.pending.Add(b.Height, found))
	return nil
}

// leaf returns the uses of the wanted keys in a record.
func (c *collector) leaf(r *recordv1.Record, leaf []byte) ([]*Use, error) {
	switch body := r.GetBody().(type) {
	case *recordv1.Record_Statement:
		return c.statement(body.Statement)
	case *recordv1.Record_EndorsementSet:
		return c.set(body.EndorsementSet, record.Digest(leaf)), nil
	case *recordv1.Record_Measurement:
		return c.measurement(leaf)
	case *recordv1.Record_SecurityEvent:
		return c.event(body.SecurityEvent)
	case *recordv1.Record_BlockHeader:
		return c.certificate(body.BlockHeader)
	case *recordv1.Record_Heartbeat:
		h, err := heartbeat.Parse(body.Heartbeat.GetHeartbeat())
		if err != nil {
			return nil, err
		}
		return c.by(c.keyOf(h.MeterID, h.NewestCounter+1), &Use{Kind: Heartbeat, Subject: record.SubjectMeter(h.MeterID),
			Counter: h.NewestCounter, Detail: "by the meter's clock " + notation.Moment(h.AtUnixNano)}), nil
	}
	return nil, nil
}

// by returns u as a use of key, or nil if the key is not wanted.
func (c *collector) by(key string, u *Use) []*Use {
	if c.keys[key] == nil {
		return nil
	}
	u.Key = key
	return []*Use{u}
}

// learn records the holder of a key and returns the key's id.
func (c *collector) learn(holder, purpose string, tagged []byte) string {
	key, err := signature.ParseKey(tagged)
	if err != nil {
		return "" // the replay has validated the key
	}
	id, other := key.ID(), ""
	if key.Kind() == signature.Ed25519ZIP215 { // in statements the same key has another id
		if same, err := signature.NewKey(signature.Ed25519, key.Raw()); err == nil {
			other = same.ID()
			c.same[other] = id
		}
	}
	if c.keys[id] == nil && c.fits(holder, id, other, hex.EncodeToString(key.Raw())) {
		c.keys[id] = &wanted{holder: holder, purpose: purpose, signed: map[Kind]*Count{}}
		c.order = append(c.order, id)
	}
	return id
}

// leastDigits is the minimum length of a key prefix.
const leastDigits = 8

// fits reports whether the requested name matches holder or is a prefix of one of the
// key's forms.
func (c *collector) fits(holder string, forms ...string) bool {
	_, name, _ := strings.Cut(holder, "/")
	digits := strings.ToLower(c.Name)
	return c.Name == holder || c.Name == name || len(digits) >= leastDigits &&
		slices.ContainsFunc(forms, func(form string) bool { return strings.HasPrefix(form, digits) })
}

func (c *collector) statement(m *recordv1.Envelope) (uses []*Use, err error) {
	e := record.ToEnvelope(m)
	what, err := c.read(e)
	if err != nil {
		return nil, err
	}
	subject, err := state.SubjectOf(e)
	if err != nil {
		return nil, err
	}
	for _, s := range e.Signatures {
		uses = append(uses, c.by(cmp.Or(c.same[s.KeyID], s.KeyID), &Use{Kind: Statement, Subject: subject, Detail: what,
			Statement: e.Digest().String()})...)
	}
	return uses, nil
}

// read records the keys that a statement assigns, and returns a short description of the
// statement.
func (c *collector) read(e *envelope.Envelope) (what string, err error) {
	if e.PayloadType == record.TypeApproval {
		a, err := approval.ParseAccepted(e.Payload)
		if err != nil {
			return "", err
		}
		c.learn("manufacturer/"+a.Manufacturer.Name, "approvals", a.Manufacturer.Key.Bytes())
		return fmt.Sprintf("approval of %s %s", a.ModuleName, a.ModuleVersion), nil
	}
	message := record.NewMessage(e.PayloadType)
	if message == nil {
		return e.PayloadType, nil
	}
	if err := record.Decode(e.Payload, record.MaxBytes, message); err != nil {
		return "", err
	}
	// Ignores Approval: handled above.
	// Default for canaries, retention, NodeRevocation, MeterStatus, MeterParameters, NationalTable, Correction, Doubt:
	// they assign no signing key.
	switch m := message.(type) {
	case *recordv1.NetworkConfig:
		return fmt.Sprintf("configuration %d", m.GetHeader().GetSequence()), c.network(m, e.Payload)
	case *recordv1.NodeRegistration:
		c.nodes[m.GetNodeId()] = c.learn(record.SubjectNode(m.GetNodeId()), "endorsements and events", m.GetKey())
		return "registered for " + m.GetOrganisation(), nil
	case *recordv1.MeterRegistration:
		c.meter(m.GetMeterId(), m.GetKey(), m.GetFirstCounter())
	case *recordv1.MeterKeyRollover:
		c.meter(m.GetMeterId(), m.GetKey(), m.GetFirstCounter())
	case *recordv1.MeterReverification:
		if len(m.GetKey()) > 0 {
			c.meter(m.GetMeterId(), m.GetKey(), m.GetFirstCounter())
		}
	case *recordv1.Surveillance:
		for _, key := range m.GetKeys() {
			c.learn(record.SubjectSurveillance(m.GetAuthorityId()), "suspensions", key)
		}
		return oversight.Say(e)
	case *recordv1.Responsibility:
		return oversight.Say(e)
	case *recordv1.AlgorithmStatus:
		if m.GetAction() == recordv1.AlgorithmAction_ALGORITHM_ACTION_SUPERSEDE && len(m.GetSuccessor()) == 0 {
			return receipt.Say(e) // a cancellation
		}
		return words(m.GetAction().String(), "ALGORITHM_ACTION_") + ": " + m.GetReason(), nil
	}
	if m, err := receipt.DecodeOnMeter(e); err == nil {
		return receipt.SayMeter(m), nil
	}
	return string(message.ProtoReflect().Descriptor().Name()), nil
}

// words turns an enum's name into words.
func words(name, prefix string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, prefix), "_", " "))
}

func (c *collector) meter(id string, key []byte, from uint64) {
	c.meters[id] = append(c.meters[id], meterKey{c.learn(record.SubjectMeter(id), "samples and heartbeats", key), from})
}

// keyOf returns the id of the key that signs a meter's counter.
func (c *collector) keyOf(meter string, counter uint64) (id string) {
	for _, k := range c.meters[meter] {
		if k.from <= counter || id == "" {
			id = k.id
		}
	}
	return id
}

func (c *collector) network(m *recordv1.NetworkConfig, payload []byte) error {
	for _, o := range m.GetOrganisations() {
		c.learn("organisation/"+o.GetId(), "configurations and nodes", o.GetRootKey())
	}
	for _, n := range m.GetNotifiedBodies() {
		for _, key := range n.GetKeys() {
			c.learn("notified-body/"+n.GetId(), "statements", key)
		}
	}
	network, err := digest.FromBytes(m.GetHeader().GetNetworkId())
	if err != nil { // only the genesis configuration has none
		network = state.NetworkID(payload)
	}
	origin, err := tlog.Origin(m.GetName(), network)
	if err != nil {
		return err
	}
	for _, r := range m.GetReplicas() {
		for _, k := range []struct {
			name, purpose string
			kind          tlog.KeyType
			tagged        []byte
		}{
			{state.CosignerName(origin, r.GetNodeId()), "cosignatures", tlog.CosignerKey, r.GetCosignerKey()},
			{origin, "checkpoints", tlog.LogKey, r.GetLogKey()},
		} {
			key, err := signature.ParseKey(k.tagged)
			if err != nil {
				return err
			}
			verifier := tlog.VerifierKey{Name: k.name, Type: k.kind, Public: [32]byte(key.Raw())}
			c.replicas[tlogKey{k.name, verifier.ID()}] = c.learn(record.SubjectNode(r.GetNodeId()), k.purpose, k.tagged)
		}
	}
	return nil
}

func (c *collector) set(m *recordv1.EndorsementSet, id digest.Digest) (uses []*Use) {
	for _, e := range m.GetEndorsements() {
		key := c.nodes[e.GetNodeId()]
		c.sets[id] = append(c.sets[id], key)
		uses = append(uses, c.by(key, &Use{Kind: EndorsementSet, Subject: "algorithm/" + hex.EncodeToString(m.GetAlgorithm()),
			Detail: fmt.Sprintf("%d results", len(m.GetClaims()))})...)
	}
	return uses
}

func (c *collector) measurement(leaf []byte) (uses []*Use, err error) {
	m, err := receipt.ParseMeasurement(leaf)
	if err != nil {
		return nil, err
	}
	use := func(kind Kind) *Use {
		return &Use{Kind: kind, Subject: record.SubjectMeter(m.Sample.MeterID), Counter: m.Sample.Counter,
			Detail: "captured " + notation.Moment(m.Sample.CapturedAtUnixNano)}
	}
	for _, key := range c.sets[m.EndorsementSet] {
		uses = append(uses, c.by(key, use(Endorsed))...)
	}
	return append(uses, c.by(c.keyOf(m.Sample.MeterID, m.Sample.Counter), use(Sample))...), nil
}

func (c *collector) event(m *recordv1.SecurityEvent) ([]*Use, error) {
	report := new(recordv1.EventReport)
	if err := record.Decode(m.GetReport(), record.MaxBytes, report); err != nil {
		return nil, err
	}
	kind := words(report.GetKind().String(), "EVENT_KIND_")
	uses := c.by(c.nodes[report.GetReporter()],
		&Use{Kind: Event, Subject: report.GetSubject(), Counter: report.GetCounter(),
			Detail: kind + ": " + report.GetDetail()})
	if report.GetKind() != recordv1.EventKind_EVENT_KIND_METER_EQUIVOCATION {
		return uses, nil
	}
	for _, piece := range report.GetEvidence() { // signed by the meter
		signed := new(recordv1.SignedSample)
		if err := record.Decode(piece, record.MaxBytes, signed); err != nil {
			return nil, err
		}
		s, err := sample.Parse(signed.GetHeader())
		if err != nil {
			return nil, err
		}
		uses = append(uses, c.by(c.keyOf(s.MeterID, s.Counter), &Use{Kind: Sample, Subject: record.SubjectMeter(s.MeterID),
			Counter: s.Counter,
			Detail:  "evidence of " + kind + ", captured " + notation.Moment(s.CapturedAtUnixNano)})...)
	}
	return uses, nil
}

// certificate returns the uses in the certificate that a header carries for an earlier block.
// It skips signatures that the previous header already had.
func (c *collector) certificate(h *recordv1.BlockHeader) (uses []*Use, err error) {
	if len(h.GetCertificate()) == 0 {
		return nil, nil
	}
	certificate, err := tlog.ParseCertificate(h.GetCertificate())
	if err != nil {
		return nil, err
	}
	subject := fmt.Sprintf("block %d", h.GetCertifiedHeight())
	take := func(kind Kind, name string, id uint32, timestamp uint64, detail string) {
		k, signed := tlogKey{name, id}, [2]uint64{certificate.Checkpoint.Size, timestamp}
		if key := c.replicas[k]; c.keys[key] != nil && signed != c.newest[k] {
			c.newest[k] = signed
			uses = append(uses, c.by(key, &Use{Kind: kind, Subject: subject, Detail: detail})...)
		}
	}
	take(Checkpoint, certificate.Log.Name, certificate.Log.KeyID, 0, "")
	for _, s := range certificate.Cosignatures {
		take(Cosignature, s.Name, s.KeyID, s.TimestampUnix, "at "+notation.Moment(s.TimestampUnixNano()))
	}
	return uses, nil
}
