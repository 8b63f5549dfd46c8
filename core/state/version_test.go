package state_test

import (
	"crypto"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// laterForms are configurations that the first record version has no form for.
var laterForms = map[string]func(c *recordv1.NetworkConfig){
	"visibility": func(c *recordv1.NetworkConfig) {
		c.Visibility = []*recordv1.Visibility{{Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
	},
	"observers": func(c *recordv1.NetworkConfig) {
		c.Observers = []*recordv1.Observer{{Id: "press", TlsSpki: make([]byte, 32)}}
	},
}

// A build that knows no later version refuses the form of one as malformed. All
// others must do so too while the first version is in force, the configuration
// that raises the version included.
func TestC5_LaterFormsNeedTheirRecordVersion(t *testing.T) {
	majority := []crypto.Signer{statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")}
	for name, change := range laterForms {
		n := statetest.New(t, statetest.Options{RecordVersion: 1})
		for _, version := range []uint32{1, 2} {
			c := nextConfig(n)
			c.RecordVersion = version
			change(c)
			refuseStatement(t, n, n.Sign(c, majority...), reason.NotCanonical)
		}
		raise := nextConfig(n)
		raise.RecordVersion = 2
		n.Accept(n.Sign(raise, majority...))
		c := nextConfig(n)
		c.RecordVersion = 2
		change(c)
		refuseStatement(t, n, n.Sign(c, majority...), "")
		c.RecordVersion = 1
		refuseStatement(t, n, n.Sign(c, majority...), reason.InvalidStatement) // versions never go down
		if t.Failed() {
			t.Fatalf("with %s", name)
		}
	}
}

// The engine is for the life of a network: whoever is in the midst of an order cannot change how it is made.
func TestC5_TheOrderingEngineIsChosenAtFounding(t *testing.T) {
	majority := []crypto.Signer{statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")}
	for _, founded := range []recordv1.Ordering{recordv1.Ordering_ORDERING_UNSPECIFIED, recordv1.Ordering_ORDERING_BFT} {
		n := statetest.New(t, statetest.Options{RecordVersion: 4, Ordering: founded})
		for _, next := range []recordv1.Ordering{0, 1} {
			c := nextConfig(n)
			c.Ordering = next
			want := reason.InvalidStatement
			if next == founded {
				want = ""
			}
			refuseStatement(t, n, n.Sign(c, majority...), want)
		}
	}
	n := statetest.New(t, statetest.Options{RecordVersion: 3})
	c := nextConfig(n)
	c.Ordering = recordv1.Ordering_ORDERING_BFT
	refuseStatement(t, n, n.Sign(c, majority...), reason.NotCanonical)
}

func TestC5_ASingleChannelNeedsRecordVersion4(t *testing.T) {
	for version, want := range map[uint32]reason.Reason{1: reason.NotCanonical, 3: reason.NotCanonical, 4: ""} {
		n := statetest.New(t, statetest.Options{RecordVersion: version})
		n.Approve()
		r := n.MeterRegistration("thermometer", statetest.Key("thermometer"))
		r.Channels = 1
		leaf := n.Sign(r, statetest.Body())
		refuseStatement(t, n, leaf, want)
		// Builds that refuse it have read it, and so refuse what comes with it.
		m := n.Register("meter-1")
		if o := try(t, n, [][]byte{leaf, m.Heartbeat()}, nil); o[0].Accepted || o[1].Accepted {
			t.Errorf("version %d: %+v, want both refused", version, o)
		}
	}
}

// Before version 4 a sample with one channel proves nothing, and spoils nothing that comes with it.
func TestC5_EvidenceWithASingleChannelNeedsRecordVersion4(t *testing.T) {
	single := func(h *sample.Header) { h.Channels = 1 }
	for version, want := range map[uint32]reason.Reason{1: reason.BadEvidence, 3: reason.BadEvidence, 4: ""} {
		n := statetest.New(t, statetest.Options{RecordVersion: version})
		n.Approve()
		m := n.Register("meter-1")
		event := report(n, m, m.Counter, nil, m.Peek(), m.Peek(single))
		refuseStatement(t, n, event, want)
		if o := try(t, n, [][]byte{event, m.Heartbeat()}, nil); o[0].Accepted || !o[1].Accepted {
			t.Errorf("version %d: %+v, want the event refused and the heartbeat accepted", version, o)
		}
	}
}

// A build that does not know a form sees a malformed record, and takes the heartbeats
// that came with it. If another refused them, one submission would fork the ledger.
func TestC5_ALaterFormDecidesNothingAboutWhatComesWithIt(t *testing.T) {
	for _, version := range []uint32{1, 2} {
		n := statetest.New(t, statetest.Options{RecordVersion: version})
		n.Approve()
		m := n.Register("meter-1")
		e, err := record.SignStatement(record.TypeNetworkConfig, []byte("a form that no build knows"),
			statetest.Root("org-00"))
		if err != nil {
			t.Fatal(err)
		}
		unknown, err := record.FromEnvelope(e)
		if err != nil {
			t.Fatal(err)
		}
		forms := map[string][]byte{"unknown": unknown}
		for name, change := range laterForms {
			c := nextConfig(n)
			change(c)
			forms[name] = n.Sign(c, statetest.Root("org-00"))
		}
		for name, leaf := range forms {
			outcomes := try(t, n, [][]byte{leaf, m.Heartbeat()}, nil)
			if outcomes[0].Accepted || !outcomes[1].Accepted {
				t.Errorf("version %d, %s: %+v, want the configuration refused and the heartbeat accepted", version, name, outcomes)
			}
		}
	}
}

func TestS4_WhoMayRead(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: 2})
	key := func(i byte) []byte { return append(make([]byte, 31), i) }
	concerned, everybody := recordv1.Audience_AUDIENCE_CONCERNED, recordv1.Audience_AUDIENCE_EVERYBODY
	good := func() *recordv1.NetworkConfig {
		c := nextConfig(n)
		c.Visibility = []*recordv1.Visibility{{Audience: concerned}, {Instrument: "energy", Audience: concerned},
			{Instrument: "speed", Audience: everybody}}
		c.Observers = []*recordv1.Observer{{Id: "court", TlsSpki: key(1)}, {Id: "press", TlsSpki: key(2)}}
		return c
	}
	sign := func(c *recordv1.NetworkConfig) []byte {
		return n.Sign(c, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"))
	}
	for name, c := range map[string]struct {
		change func(*recordv1.NetworkConfig)
		want   reason.Reason
	}{
		"no audience": {func(c *recordv1.NetworkConfig) { c.Visibility[0].Audience = 0 }, reason.InvalidStatement},
		"an instrument twice": {func(c *recordv1.NetworkConfig) { c.Visibility[1].Instrument = "speed" },
			reason.InvalidStatement},
		"observers unsorted": {func(c *recordv1.NetworkConfig) { c.Observers[0].Id = "xyz" }, reason.InvalidStatement},
		"one key for two": {func(c *recordv1.NetworkConfig) { c.Observers[0].TlsSpki = key(2) },
			reason.InvalidStatement},
		"a key that is no hash": {func(c *recordv1.NetworkConfig) { c.Observers[0].TlsSpki = key(2)[1:] }, reason.Malformed},
		"a long name": {func(c *recordv1.NetworkConfig) { c.Visibility[2].Instrument = strings.Repeat("x", 129) },
			reason.TooLarge},
	} {
		config := good()
		c.change(config)
		refuseStatement(t, n, sign(config), c.want)
		if t.Failed() {
			t.Fatal(name)
		}
	}

	before, err := state.GetConfig(n.Store)
	if err != nil {
		t.Fatal(err)
	}
	if got := before.Audience("speed"); got != everybody {
		t.Errorf("without a word about it %v may read speeds, want everybody", got)
	}
	n.Accept(sign(good()))
	config, err := state.GetConfig(n.Store)
	if err != nil {
		t.Fatal(err)
	}
	for instrument, want := range map[string]recordv1.Audience{"speed": everybody, "energy": concerned,
		"weight": concerned} {
		if got := config.Audience(instrument); got != want {
			t.Errorf("%v may read %s, want %v", got, instrument, want)
		}
	}
	if o := config.Observer(key(2)); o.GetId() != "press" || config.Observer(key(3)) != nil {
		t.Errorf("key 2 is of %v, key 3 of %v; want press and nobody", o, config.Observer(key(3)))
	}
}

// Everybody can read an observer's TLS key digest, and a registration names one without
// a proof that the key is held.
func TestN1_NobodyTakesAnObserversKey(t *testing.T) {
	n := statetest.New(t, statetest.Options{RecordVersion: 2})
	majority := []crypto.Signer{statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02")}
	observe := func(spki digest.Digest) []byte {
		c := nextConfig(n)
		c.Observers = []*recordv1.Observer{{Id: "court", TlsSpki: spki.Bytes()}}
		return n.Sign(c, majority...)
	}
	refuseStatement(t, n, observe(statetest.SPKI("gateway-00")), reason.KeyInUse)
	court := digest.Plain([]byte("the court's key"))
	n.Accept(observe(court))
	n.Apply(n.Begin()) // certified by both quorums, which are one

	thief := statetest.Node{ID: "thief", Organisation: "org-01", Role: recordv1.Role_ROLE_ENDORSER,
		Key: statetest.Key("node/thief")}
	r := n.Registration(thief, 1, digest.Zero)
	refuseStatement(t, n, n.Sign(r, statetest.Root("org-01"), thief.Key), "")
	r.TlsSpki = court.Bytes()
	refuseStatement(t, n, n.Sign(r, statetest.Root("org-01"), thief.Key), reason.KeyInUse)
	n.Approve()
	m := n.MeterRegistration("meter-1", statetest.Key("meter/meter-1"))
	m.TlsSpki = court.Bytes()
	refuseStatement(t, n, n.Sign(m, statetest.Body()), reason.KeyInUse)
	refuseStatement(t, n, observe(court), "") // it stays the observer's
}

// Whoever opens a ledger of a later build reads which version it takes, and not that a field is unknown.
func TestC5_AFoundingByALaterBuildNamesItsVersion(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	founding, err := record.Parse(n.GenesisRecords()[0])
	if err != nil {
		t.Fatal(err)
	}
	c := new(recordv1.NetworkConfig)
	if err := record.Decode(founding.GetStatement().GetPayload(), record.MaxBytes, c); err != nil {
		t.Fatal(err)
	}
	c.RecordVersion = state.RecordVersion + 1
	later := protowire.AppendVarint(protowire.AppendTag(wire.MustEncode(c), 1000, protowire.VarintType), 1)
	e, err := record.SignStatement(record.TypeNetworkConfig, later, statetest.Root("org-00"))
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := record.FromEnvelope(e)
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("UNSUPPORTED_VERSION: this network needs record version %d; this binary knows 1 to %d",
		state.RecordVersion+1, state.RecordVersion)
	leaves := append([][]byte{leaf}, n.Store.BlockLeaves(0)[1:]...)
	for name, f := range map[string]func() error{
		"found":   func() error { _, err := state.Genesis([][]byte{leaf}, 1, state.Options{}); return err },
		"subject": func() error { _, err := state.SubjectOf(e); return err },
		"replay":  func() error { _, err := state.ReplayGenesis(leaves, state.Options{}); return err },
	} {
		if err := f(); err == nil || err.Error() != want {
			t.Errorf("%s: %v, want %s", name, err, want)
		}
	}
	for _, config := range [][]byte{nil, {0xff}, {0x42}, founding.GetStatement().GetPayload()} {
		if err := state.CheckNamedVersion(config); err != nil {
			t.Errorf("%x: %v", config, err)
		}
	}
}
