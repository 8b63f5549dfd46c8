package state_test

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Everything that a meter signs is refused with the remedy if S is high, and without it if S is only wrong.
func TestB3_AHighSIsExplained(t *testing.T) {
	n, _ := ready(t)
	m := n.RegisterWith("meter-p256", statetest.P256Key("m"))
	for firstOfS, isHigh := range map[byte]bool{0x80: true, 0x00: false} {
		// setS changes the signature at the end of b.
		setS := func(b []byte) []byte {
			s := b[len(b)-32:]
			s[0] = firstOfS
			s[31] ^= 1
			return b
		}
		capture := m.Peek()
		setS(capture.Signature)
		batch := n.Batch(capture)
		rollover := n.Sign(&recordv1.MeterKeyRollover{Header: n.Header("meter/" + m.ID), MeterId: m.ID,
			Key: statetest.Tagged(signature.P256, statetest.P256Key("next")), FirstCounter: 2}, m.Key)
		for name, o := range map[string]state.Outcome{
			"sample":    try(t, n, batch.Records(), batch.Raw)[1],
			"heartbeat": try(t, n, [][]byte{setS(m.Heartbeat())}, nil)[0],
			"rollover":  try(t, n, [][]byte{setS(rollover)}, nil)[0],
		} {
			if o.Reason != reason.BadSignature || strings.Contains(o.Detail, "replace S by n - S") != isHigh {
				t.Errorf("%s, high S %v: %s: %s", name, isHigh, o.Reason, o.Detail)
			}
		}
	}
}
