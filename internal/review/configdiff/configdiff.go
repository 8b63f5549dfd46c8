// Package configdiff decodes the configurations of a network, and compares them setting by setting.
package configdiff

import (
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// Recovery is the name of the change that recovers a network. It is an event, which a later configuration does not
// undo.
const Recovery = "RECOVERY"

// A Change is a setting that two configurations do not share.
type Change struct {
	Name, Old, New string
	Added, Removed bool
	HasKeys        bool // its values are long, because they include keys
}

// ConfigurationOf decodes a statement that is a network configuration. It returns nil for any other kind.
func ConfigurationOf(e *envelope.Envelope) (*recordv1.NetworkConfig, error) {
	if e.PayloadType != record.TypeNetworkConfig {
		return nil, nil
	}
	m := new(recordv1.NetworkConfig)
	return m, record.Decode(e.Payload, record.MaxBytes, m)
}

// Changes returns the removed and changed settings, followed by the added ones.
func Changes(before, after *recordv1.NetworkConfig) (changes []Change) {
	old, next := settings(before), settings(after)
	for _, was := range old {
		at := slices.IndexFunc(next, func(s setting) bool { return s.name == was.name })
		if at < 0 && was.name != Recovery {
			changes = append(changes, Change{Name: was.name, Old: was.value, Removed: true, HasKeys: was.hasKeys})
		} else if at >= 0 && next[at].value != was.value {
			changes = append(changes, Change{Name: was.name, Old: was.value, New: next[at].value, HasKeys: was.hasKeys})
		}
	}
	for _, now := range next {
		if !slices.ContainsFunc(old, func(s setting) bool { return s.name == now.name }) {
			changes = append(changes, Change{Name: now.name, New: now.value, Added: true, HasKeys: now.hasKeys})
		}
	}
	return changes
}

// retention formats the minimum retention period of raw vectors.
func retention(l *recordv1.Limits) string {
	if l.GetRawVectorRetentionNano() == 0 {
		return "forever"
	}
	return notation.Duration(time.Duration(l.GetRawVectorRetentionNano()))
}

type setting struct {
	name, value string
	hasKeys     bool
}

func settings(c *recordv1.NetworkConfig) (list []setting) {
	add := func(name, value string) { list = append(list, setting{name: name, value: value}) }
	addKeys := func(name, format string, args ...any) {
		list = append(list, setting{name: name, value: fmt.Sprintf(format, args...), hasKeys: true})
	}

	l := c.GetLimits()
	add("name", c.GetName())
	add("quorum", fmt.Sprintf("%d of %d replicas", c.GetQuorum(), len(c.GetReplicas())))
	add("ordering", notation.Engine(c.GetOrdering()).Title())
	add("record version", fmt.Sprint(c.GetRecordVersion()))
	add("limit lateness", notation.Duration(time.Duration(l.GetLatenessBoundNano())))
	add("limit future-bound", notation.Duration(time.Duration(l.GetFutureBoundNano())))
	add("limit max-missing-ranges", fmt.Sprint(l.GetMaxMissingRanges()))
	add("limit max-uncertified-blocks", fmt.Sprint(l.GetMaxUncertifiedBlocks()))
	add("limit raw-vector-retention", retention(l))

	for _, o := range c.GetOrganisations() {
		addKeys("organisation "+o.GetId(), "root key %x, evidence key %x", o.GetRootKey(), o.GetEvidenceKey())
	}
	for _, r := range c.GetReplicas() {
		addKeys("replica "+r.GetNodeId(), "of %s, cosigner %x, log %x", r.GetOrganisation(), r.GetCosignerKey(),
			r.GetLogKey())
	}
	for _, b := range c.GetNotifiedBodies() {
		addKeys("notified body "+b.GetId(), "%d of keys %x, organisation %q", b.GetThreshold(), b.GetKeys(),
			b.GetOrganisation())
	}
	add("readers of measurements", founding.ReadersText(c.GetVisibility()))
	for _, o := range c.GetObservers() {
		addKeys("observer "+o.GetId(), "reads every measurement, TLS SPKI %x", o.GetTlsSpki())
	}
	if r := c.GetRecovery(); r != nil {
		add(Recovery, fmt.Sprintf("continues block %d, header %x, with %d locks", r.GetHeight(), r.GetHeader(),
			len(r.GetLocks())))
	}
	return list
}
