package objections_test

import (
	"crypto"
	"fmt"
	"math"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testevent"
)

// contestedAfter plays a meter's life, one step a minute. It returns a letter for each measurement: x if an
// equivocation contests it, and a dot if not.
//
//	m  a measurement       1 to 9  that counter is signed twice, by its key    h  so is the highest int64
//	o  a key rollover      f  a rollover that leaves the old key two counters  w  two days pass
//	v  a verification      r  a broken seal and a re-verification              n  the same, with a new key
func contestedAfter(t *testing.T, steps string) string {
	t.Helper()
	n := statetest.New(t, statetest.Options{RecordVersion: 5})
	n.Approve()
	m := n.Register("m-1")
	keys := map[uint64]crypto.Signer{1: m.Key} // by first counter
	keyOf := func(counter uint64) crypto.Signer {
		for keys[counter] == nil {
			counter--
		}
		return keys[counter]
	}
	lives := &receipt.Lives{Equivocations: new(receipt.Equivocations)}
	prove := func(key crypto.Signer, counter uint64) {
		index := n.Accept(testevent.Equivocation(n, m.ID, key, counter))
		lives.Equivocations.List = append(lives.Equivocations.List,
			receipt.Equivocation{Index: index, BlockTimeUnixNano: n.NowUnix * statetest.Second, Counter: counter})
	}

	var cases []receipt.Case
	for i, step := range steps {
		n.NowUnix += 60
		m.Key = keyOf(m.Counter)
		fresh := statetest.Key(fmt.Sprint("key ", i))
		switch step {
		case 'm':
			c := m.Capture()
			cases = append(cases, receipt.Case{Index: n.AcceptCaptures(c), Captured: c.Sample.CapturedAtUnixNano,
				Counter: c.Sample.Counter})
		case 'w':
			n.NowUnix += 2 * 86_400
		case 'o', 'f':
			first := m.Counter
			if step == 'f' {
				first += 2
			}
			n.Accept(n.Sign(&recordv1.MeterKeyRollover{Header: n.Header(record.SubjectMeter(m.ID)), MeterId: m.ID,
				Key: statetest.Tagged(signature.Ed25519ZIP215, fresh), FirstCounter: first}, statetest.Body(), m.Key))
			keys[first] = fresh
		case 'v':
			n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(m.ID)), MeterId: m.ID,
				Action:       recordv1.MeterAction_METER_ACTION_VERIFIED,
				Verification: n.Reverification(m.ID, fresh).GetVerification()}, statetest.Body()))
		case 'r', 'n':
			n.Accept(n.Sign(n.BrokenSeal(m.ID, 0), statetest.Body()))
			var key crypto.Signer
			if step == 'n' {
				key = fresh
				keys[m.Counter] = fresh
			}
			n.Accept(n.Sign(n.Reverification(m.ID, key), statetest.Body()))
		case 'h':
			prove(m.Key, math.MaxInt64)
		default:
			prove(keyOf(uint64(step-'0')), uint64(step-'0'))
		}
	}

	for index, leaf := range n.Store.Leaves {
		r, _ := record.Parse(leaf)
		if r.GetStatement() == nil {
			continue
		}
		e := record.ToEnvelope(r.GetStatement())
		if _, err := receipt.DecodeOnMeter(e); err == nil {
			lives.Meter = append(lives.Meter, receipt.Stated{Index: uint64(index), Envelope: e})
		}
	}
	set, err := receipt.NewObjectionSet(m.ID, digest.Zero, lives)
	if err != nil {
		t.Fatal(err)
	}
	letters := ""
	for _, c := range cases {
		letter := "."
		for _, o := range set.To(c) {
			if o.ID == receipt.MeterEquivocated {
				letter = "x"
			}
		}
		letters += letter
	}
	return letters
}

func TestS3_WhatAnEquivocationContests(t *testing.T) {
	for name, c := range map[string]struct{ steps, want string }{
		"the counter and later records":                    {"mm2m", ".xx"},
		"a counter that is recorded after its proof":       {"m2mm", ".xx"},
		"a batch of conflicts, in any order":               {"mmmm342m", ".xxxx"},
		"an old counter does not reach its successors":     {"mmmw1m", "x..x"},
		"a thief cannot void a history counter by counter": {"mmmwm1234", "x..x"},
		"a huge counter is not every counter":              {"mmhm", "..x"},
		"a verification does not end it":                   {"m1vm", "xx"},
		"a rollover does not end it":                       {"m1om", "xx"},
		"a new seal does not end it":                       {"m1rm", "xx"},
		"a new seal and a new key end it":                  {"mm2mnm", ".xx."},
		"the new key can be cloned too":                    {"m1nmm3m", "x.xx"},
		"a key that a rollover retired":                    {"mmom12m", "...."},
		"a key that a re-verification retired":             {"mmnm12m", "...."},
		"a retired key does not revive an ended state":     {"mm2nm1m", ".x.."},
		"a key that is in use until a rollover begins":     {"mfm2mm", ".xx."},
		"a re-verification overtakes a planned rollover":   {"mfnm1m", "..."},
	} {
		t.Run(name, func(t *testing.T) {
			if got := contestedAfter(t, c.steps); got != c.want {
				t.Errorf("after %s the measurements are %s, want %s", c.steps, got, c.want)
			}
		})
	}
}
