package simulate

import (
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/meter"
)

// An electricity meter's windows join, whatever else its program does between them; vehicles pass a loop when they do.
func TestRecordingsJoinWhereTheirValuesAddUp(t *testing.T) {
	for name, joined := range map[string]bool{"energy": true, "speed": false} {
		m := instrument.Named(name).Current()
		schema := approval.SchemaOf(m.Definition)
		p := NewPace(&meter.Registration{SampleRateMillihertz: 4_000_000, Parameters: m.Typical, Schema: &schema})
		first, length := p.Next(40)
		if err := p.Wait(t.Context()); err != nil || joined && time.Now().Before(first.Add(length)) {
			t.Errorf("%s: %v, or recorded before its end", name, err)
		}
		second, _ := p.Next(40)
		if joined != (length == 10*time.Millisecond) || joined != second.Equal(first.Add(length)) {
			t.Errorf("%s: windows of %v begin %v apart", name, length, second.Sub(first))
		}
	}
}
