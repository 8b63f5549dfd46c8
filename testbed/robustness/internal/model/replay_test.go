package model

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

func configLine(sequence uint64, recovery *recordv1.Recovery, keys ...byte) string {
	c := &recordv1.NetworkConfig{Header: &recordv1.StatementHeader{Sequence: sequence}, Quorum: 3,
		Limits: &recordv1.Limits{MaxUncertifiedBlocks: 2}, Recovery: recovery}
	for _, key := range keys {
		c.Replicas = append(c.Replicas, &recordv1.Replica{CosignerKey: []byte{1, key}})
	}
	return fmt.Sprintf("a config config%d %x;", sequence, wire.MustEncode(c))
}

var genesis = digest.Plain([]byte("genesis"))

// recording returns steps, which are separated by semicolons, after the start of replicas a to d. Blocks x1 to x4 and
// y1 follow the genesis block G. So do k1, in which replica e replaces d, and k2.
func recording(steps string) string {
	text := configLine(1, nil, 0xa, 0xb, 0xc, 0xd) + configLine(2, nil, 0xa, 0xb, 0xc, 0xe) +
		"a block G - config1;a block x1 G config1;a block x2 x1 config1;a block x3 x2 config1;a block x4 x3 config1;" +
		"a block y1 G config1;a block k1 G config2;a block k2 k1 config2;" +
		"a open 0a G G;b open 0b G G;c open 0c G G;d open 0d G G;e open 0e G -;" +
		"a start 1 0 [b c];b start 1 0 [a c];c start 1 0 [a b];d start 1 0 [a b];e start 1 0 [a b c];" + steps
	return strings.NewReplacer(";", "\n", "-", digest.Zero.String(), "G", genesis.String()).Replace(text)
}

func cosign(nodes, block string) (steps string) {
	for _, node := range nodes {
		steps += fmt.Sprintf("%c write %s %[2]s;%[1]c commit;", node, block)
	}
	return steps
}

// recoveryByD is a recovery from the genesis block, in which replica d survives and gets the key 0f.
func recoveryByD() string {
	point := &recordv1.RecoveryPoint{Header: genesis.Bytes(), Size: 1, Root: genesis.Bytes()}
	lock := &recordv1.Envelope{PayloadType: record.TypeRecoveryLock,
		Payload: wire.MustEncode(&recordv1.RecoveryLock{NodeId: "d", Head: point})}
	return configLine(3, &recordv1.Recovery{Root: genesis.Bytes(), Locks: []*recordv1.Envelope{lock}}, 0xf) +
		"d block r1 G config3;d open 0f r1 r1;"
}

func TestReplayRefusesTheStepThatBreaksARule(t *testing.T) {
	testshort.StartsProcesses(t)
	testneed.Packages(t, "spin", "gcc")
	const detected = "a open 0a G G;a start 1 1 [b c];"
	quiet := detected + "a promise 0 3 [b c d];" + cosign("bcd", "x1") + "a write x1 -;a write x2 -;a commit;"
	for _, c := range []struct{ rule, steps string }{
		{"", cosign("abc", "x1") + "a send x1;d answer x1"},
		{"", "a write x1 x1;a open 0a x1 x1;a send x1"},
		{"", "a write x1 x1;a open 0a G G;a start 1 0 [b c];" + cosign("a", "y1")},
		{"", quiet + cosign("bcd", "x2") + cosign("a", "x3")},
		{"", cosign("abde", "k1") + cosign("e", "k2")},
		{"", recoveryByD()},
		{"C1_extends", cosign("a", "x1") + cosign("a", "y1")},
		{"C1_durable", "a write x1 x1;a send x1"},
		{"C1_durable", cosign("a", "x1") + "a send forged"},
		{"C2_valid", cosign("a", "x2")},
		{"C3_certified", cosign("ab", "x1") + "a answer x1"},
		{"C3_certified", cosign("abd", "k1") + "a answer k1"},
		{"C3_certified", cosign("abe", "k1") + "a answer k1"},
		{"C6_barrier", cosign("a", "k1") + cosign("a", "k2")},
		{"C7_window", cosign("a", "x1") + cosign("a", "x2") + cosign("a", "x3")},
		{"C7_start", "a open 0a G G;" + cosign("a", "x1")},
		{"C7_reports", "a start 1 0 [b e]"},
		{"C7_promise", detected + cosign("a", "x1")},
		{"C7_others", detected + "a promise 0 3 [b c]"},
		{"C7_signing", detected + "b start 1 1 [c d];a promise 0 3 [b c d]"},
		{"C7_bound", detected + "a promise 1 3 [b c d]"},
		{"C7_anchor", quiet + cosign("a", "x3")},
		{"C8_new_keys", "a open 0a x1 x1"},
		{"no_fork", cosign("abc", "x1") + recoveryByD()},
		{"old_disk", cosign("a", "x1") + "a open 0a G G"},
	} {
		recorded := recording(c.steps)
		v, err := Replay(t.Context(), recorded)
		if err != nil {
			t.Fatal(err)
		}
		last := strings.Count(strings.TrimSpace(recorded), "\n") + 1
		if got := append(v.Refused, Refusal{Line: last})[0]; got.Rule != c.rule || got.Line != last {
			t.Errorf("%s: refused %v, want %q in line %d", c.steps, v.Refused, c.rule, last)
		}
	}
}

func TestADamagedRecordingIsAnError(t *testing.T) {
	for _, recorded := range []string{"", "a", recording("a send"), recording("a jump"), recording("a start x 0"),
		recording("a config other zz")} {
		if _, err := translate(recorded); err == nil {
			t.Errorf("no error for %q", recorded)
		}
	}
}

func FuzzTranslate(f *testing.F) {
	f.Add(recording(cosign("abc", "x1") + recoveryByD()))
	f.Fuzz(func(t *testing.T, recorded string) {
		if got, err := translate(recorded); err == nil && len(strings.Fields(got.input.String()))%7 != 0 {
			t.Errorf("a step does not have seven numbers: %s", &got.input)
		}
	})
}
