package indexer

import (
	"fmt"
	"testing"

	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
)

// BenchmarkFleet generates ten days of 200 meters, each of which measures once a day.
func BenchmarkFleet(b *testing.B) {
	n := receipttest.Found(b, receipttest.Height(20))
	var captures []receipttest.Capture
	for i := range 200 {
		meter := fmt.Sprintf("m-%d", i)
		n.Register(meter)
		captures = append(captures, pulses(meter, 500)...)
	}
	for range 10 {
		n.Measure([]int{0, 1}, captures[:100]...)
		n.Measure([]int{0, 1}, captures[100:]...)
		n.NowUnix += secondsOfDay
	}
	replica := periodtest.New(n.Network)
	o := Options{Trust: n.Trust()}

	for b.Loop() {
		if err := Read(b.Context(), replica, o, func(*Day) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}
