package operator

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
)

func TestAReplicaThatWasNotKeptDoesNotCountAsRemoved(t *testing.T) {
	configurations := []governance.Configuration{
		{Index: 0, Message: &recordv1.NetworkConfig{Replicas: []*recordv1.Replica{{NodeId: "a"}}}},
		{Index: 5, Message: &recordv1.NetworkConfig{}},
		{Index: 9, Message: &recordv1.NetworkConfig{}},
	}
	for lapse, want := range map[*state.NodeEnd]bool{nil: true, {Index: 5}: false, {Index: 9}: true} {
		if got := change.Removed(beforeLapse(configurations, lapse), "a", 1); got != want {
			t.Errorf("lapse %+v: removed is %t, want %t", lapse, got, want)
		}
	}
}
