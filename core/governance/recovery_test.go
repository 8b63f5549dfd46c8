package governance_test

import (
	"crypto"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/internal/golden"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

func newFounded(t *testing.T) *changed {
	return foundedUnder(t, state.RecordVersion)
}

func foundedUnder(t *testing.T, recordVersion uint32) *changed {
	n := statetest.New(t, statetest.Options{RecordVersion: recordVersion})
	c := &changed{Network: n, history: &recordv1.ConfigurationHistory{}}
	c.note(0, c.Replicas...)
	return c
}

func (c *changed) changeLimits() {
	c.change(func(m *recordv1.NetworkConfig) {
		m.Recovery = nil
		m.Limits.MaxMissingRanges++
	})
}

// recover adds a recovery to the ledger and the history.
func (c *changed) recover(roots ...crypto.Signer) {
	index := c.Store.Head().Size
	c.Recover(roots...)
	c.history.Configurations = append(c.history.Configurations, &recordv1.CertifiedConfiguration{
		Configuration: (&receipttest.Network{Network: c.Network}).Prove(index),
		Certificate:   c.Certificate(c.Store.Head().Height),
	})
}

// uncertified returns the history in which the newest certificate also proves the configuration before the newest.
func (c *changed) uncertified() *recordv1.ConfigurationHistory {
	h := proto.CloneOf(c.history)
	list := h.GetConfigurations()
	item := list[len(list)-2]
	item.Configuration = (&receipttest.Network{Network: c.Network}).Prove(item.GetConfiguration().GetIndex())
	item.Certificate = list[len(list)-1].GetCertificate()
	return h
}

func (c *changed) newestBundle() *trust.Bundle {
	c.TB.Helper()
	verified, err := governance.VerifyFrom(c.history, c.ID)
	if err != nil {
		c.TB.Fatal(err)
	}
	return verified.Trust
}

func TestC8_ARecoveryDirectlyAfterAConfigurationExtendsEveryBundle(t *testing.T) {
	c := foundedUnder(t, 1)
	c.changeLimits()
	end := c.Store.Head().Size
	before := proto.CloneOf(c.history)
	c.recover()

	want := c.newestBundle()
	if epochs := want.Epochs(); len(epochs) != 2 || epochs[0].LastSize != end {
		t.Fatalf("the bundle is\n%swant two epochs, of which the first ends at %d", want.Bytes(), end)
	}
	for i, pinned := range append(c.pinned, want) {
		got, err := governance.Verify(c.history, pinned)
		if err != nil || got.Trust.Digest() != want.Digest() || len(got.Configurations) != 3 {
			t.Errorf("from bundle %d: %+v, %v", i, got, err)
		}
	}
	if extended, err := c.pinned[1].Extend(end, want.Newest().Policy); err != nil || extended.Digest() != want.Digest() {
		t.Errorf("Extend gives another bundle (%v)", err)
	}
	if _, err := governance.Verify(before, want); !errors.Is(err, governance.ErrGap) {
		t.Errorf("the history from before the recovery: %v, want %v", err, governance.ErrGap)
	}

	history, err := governance.Encode(c.history)
	if err != nil {
		t.Fatal(err)
	}
	golden.JSON(t, "recovered.json", map[string]any{
		"pinned": string(c.pinned[1].Bytes()), "configurations": history, "extended": string(want.Bytes()),
	})

	c.recover()
	got, err := governance.Verify(c.history, want)
	if err != nil || len(got.Trust.Epochs()) != 3 {
		t.Errorf("after a second recovery: %+v, %v", got, err)
	}
}

// A change that never reached both quorums has no certificate of its own.
func TestC8_ARecoveryProvesAnUncertifiedConfiguration(t *testing.T) {
	c := newFounded(t)
	c.changeLimits()
	c.recover()
	want := c.newestBundle()
	for i, pinned := range []*trust.Bundle{c.pinned[0], want} {
		if got, err := governance.Verify(c.uncertified(), pinned); err != nil || got.Trust.Digest() != want.Digest() {
			t.Errorf("from bundle %d: %+v, %v", i, got, err)
		}
	}

	for name, follow := range map[string]func(*changed){
		"an ordinary configuration": (*changed).changeLimits,
		"a later recovery": func(c *changed) {
			c.Apply(c.Begin())
			c.recover()
		},
	} {
		c := newFounded(t)
		c.changeLimits()
		follow(c)
		if _, err := governance.Verify(c.uncertified(), c.pinned[0]); !errors.Is(err, governance.ErrHistory) {
			t.Errorf("proven by %s: %v, want %v", name, err, governance.ErrHistory)
		}
	}

	c.recover()
	if _, err := governance.Verify(c.uncertified(), c.pinned[0]); !errors.Is(err, governance.ErrHistory) {
		t.Errorf("a recovery without its own certificate: %v, want %v", err, governance.ErrHistory)
	}
}

// The honest change replaces two root keys and no replica, so the bundle shows only where its epoch begins.
func TestC8_ReplacedRootKeysCannotRemoveTheOpenEpoch(t *testing.T) {
	honest := foundedUnder(t, 1)
	roots := []crypto.Signer{statetest.Key("new root 0"), statetest.Key("new root 1")}
	honest.change(func(m *recordv1.NetworkConfig) {
		for i, root := range roots {
			m.Organisations[i].RootKey = statetest.Tagged(signature.Ed25519, root)
		}
	}, roots...)
	open := honest.pinned[1]
	honest.recover(append(roots, statetest.Root("org-02"))...)
	recovered := honest.newestBundle()
	if _, err := governance.Verify(honest.history, open); err != nil {
		t.Fatalf("the recovery by the new root keys: %v", err)
	}

	skipping := foundedUnder(t, 1) // its recovery has the same index as the honest one
	skipping.Apply(skipping.Begin())
	skipping.Apply(skipping.Begin())
	skipping.recover()
	// This network's change has the honest one's index and replicas, but no replica has cosigned it.
	imitating := foundedUnder(t, 1)
	imitating.changeLimits()
	imitating.recover()

	for name, forged := range map[string]*recordv1.ConfigurationHistory{
		"without the change": skipping.history, "with another change": imitating.uncertified(),
	} {
		if got, err := governance.VerifyFrom(forged, honest.ID); err != nil ||
			got.Trust.Epochs()[0].LastSize != open.Epochs()[0].LastSize {
			t.Fatalf("%s: the forgery must be valid for the founding bundle: %+v, %v", name, got, err)
		}
		for i, pinned := range []*trust.Bundle{open, recovered} {
			_, err := governance.Verify(forged, pinned)
			if !errors.Is(err, governance.ErrFork) && !errors.Is(err, governance.ErrHistory) {
				t.Errorf("%s, bundle %d: %v, want a refusal", name, i, err)
			}
		}
	}
}

func TestPredatesDoesNotCountEpochs(t *testing.T) {
	c := newFounded(t)
	var bundles []*trust.Bundle
	var configs []*state.Config
	for _, step := range []func(){func() {}, c.changeLimits, func() { c.recover() }, func() { c.recover() }} {
		step()
		config, err := state.GetConfig(c.Store)
		if err != nil {
			t.Fatal(err)
		}
		configs = append(configs, config)
		bundles = append(bundles, c.newestBundle())
	}
	for i, bundle := range bundles {
		for j, config := range configs {
			if got := governance.Predates(bundle, config); got != (i < j) {
				t.Errorf("the bundle of configuration %d predates configuration %d: %v", i+1, j+1, got)
			}
		}
	}
}
