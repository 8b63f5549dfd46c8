package model

import (
	"context"
	_ "embed" // for the Promela files
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

//go:embed replay.pml
var replay string

// Refusal is a recorded step that the model does not allow.
type Refusal struct {
	Line       int
	Node, Rule string // Rule is a name in rules.pml, or "old_disk" for a disk that is not as the replica left it
}

// Verdict is the result of Replay.
type Verdict struct {
	Steps     int
	Certified uint64 // the height that the recorded cosignatures certify
	Refused   []Refusal
}

// Replay has SPIN take the steps that services/ledger/internal/steps recorded.
func Replay(ctx context.Context, recorded string) (v Verdict, err error) {
	t, err := translate(recorded)
	if err != nil {
		return v, err
	}
	dir, err := os.MkdirTemp("", "lacre-model-")
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := write(dir, fmt.Sprintf("#define KEYS %d\n#define SETS %d\n#define BLOCKS %d\n#define CONFIGS %d\n%s",
		len(t.keys), 1<<len(t.keys), len(t.blocks), len(t.configs)+1, replay)); err != nil {
		return v, err
	}
	out, err := run(ctx, dir, t.input.String()+"0 0 0 0 0 0 0 ", "spin", "-T", "-B", mainFile)
	if err != nil {
		return v, err
	}
	v.Steps = t.steps
	for line := range strings.Lines(out) {
		if _, err := fmt.Sscanf(line, "certified %d", &v.Certified); err == nil {
			return v, nil
		}
		var r Refusal
		if _, err := fmt.Sscanf(line, "refused %d %s", &r.Line, &r.Rule); err != nil {
			break
		}
		r.Node = t.lines[r.Line-1][0]
		v.Refused = append(v.Refused, r)
	}
	return v, fmt.Errorf("SPIN did not take all steps: %.2000s", out)
}

// translation turns recorded lines into the input of replay.pml.
type translation struct {
	lines       [][]string
	input       strings.Builder
	line, steps int

	keys, blocks map[string]int                     // numbers, by public key and by root
	configs      map[string]*recordv1.NetworkConfig // by digest; the sequence number is a configuration's number
	children     map[string][][]string              // the lines that describe blocks, by the parent's root
	recoveries   map[int]*recordv1.Recovery         // those that have not happened yet, by each new key
	keyOf        map[string]int                     // each node's present key
	written      map[string][][]string              // each node's writes since its last commit
}

// arguments has the least number of fields after the node and the verb.
var arguments = map[string]int{"config": 2, "block": 3, "open": 3, "write": 2, "commit": 0, "send": 1, "answer": 1,
	"start": 2, "promise": 2}

func translate(recorded string) (*translation, error) {
	none := digest.Zero.String()
	t := &translation{keys: map[string]int{}, blocks: map[string]int{}, configs: map[string]*recordv1.NetworkConfig{},
		children: map[string][][]string{}, recoveries: map[int]*recordv1.Recovery{}, keyOf: map[string]int{},
		written: map[string][][]string{}}
	for line := range strings.Lines(recorded) {
		t.lines = append(t.lines, strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(line)))
		if err := t.declare(t.lines[len(t.lines)-1]); err != nil {
			return nil, fmt.Errorf("line %d: %w", len(t.lines), err)
		}
	}
	t.number(none)
	if len(t.blocks) == 0 {
		return nil, errors.New("no genesis block is recorded")
	}
	t.blocks[none], t.steps = 0, 0 // having no lock is like a lock on the genesis block
	for _, f := range t.lines {
		t.line++
		if err := t.step(f[0], f[1], f[2:]); err != nil {
			return nil, fmt.Errorf("line %d: %w", t.line, err)
		}
	}
	return t, nil
}

// declare checks a line's form, and collects the blocks and configurations.
func (t *translation) declare(f []string) error {
	if len(f) < 2 || len(f) < 2+arguments[f[1]] {
		return fmt.Errorf("%q has too few fields", f)
	}
	if f[1] == "block" {
		t.children[f[3]] = append(t.children[f[3]], f)
	}
	if f[1] != "config" || t.configs[f[2]] != nil {
		return nil
	}
	c, members := new(recordv1.NetworkConfig), 0
	payload, err := hex.DecodeString(f[3])
	if err := errors.Join(err, record.Decode(payload, record.MaxBytes, c)); err != nil {
		return err
	}
	for _, r := range c.GetReplicas() {
		members |= 1 << t.key(r)
		if c.GetRecovery() != nil {
			t.recoveries[t.key(r)] = c.GetRecovery()
		}
	}
	t.configs[f[2]] = c
	t.emit('C', int(c.GetHeader().GetSequence()), members, int(c.GetQuorum()),
		int(c.GetLimits().GetMaxUncertifiedBlocks()), min(1, len(c.GetRecovery().GetLocks())))
	return nil
}

// number numbers the descendants of a block depth-first.
func (t *translation) number(parent string) {
	for _, f := range t.children[parent] {
		if _, known := t.blocks[f[2]]; known {
			continue
		}
		b, config := index(t.blocks, f[2]), t.configs[f[4]]
		t.emit('B', b, t.blocks[parent], int(config.GetHeader().GetSequence()))
		t.number(f[2])
		t.emit('L', b, len(t.blocks)-1)
	}
}

func (t *translation) step(node, verb string, a []string) error {
	switch r := t.keyOf[node]; verb {
	case "config", "block":
	case "open":
		key := index(t.keys, a[0])
		if err := t.recover(key); err != nil {
			return err
		}
		t.open(node, key, a[1], a[2])
	case "write":
		t.written[node] = append(t.written[node], a)
	case "commit":
		t.commit(node)
	case "send", "answer": // a root that no replica has stored becomes a block outside the tree
		t.emit(verb[0], r, index(t.blocks, a[0]))
	case "start", "promise":
		x, errX := strconv.ParseUint(a[0], 10, 29)
		y, errY := strconv.ParseUint(a[1], 10, 29)
		heard := 0
		for _, id := range a[2:] {
			heard |= 1 << t.keyOf[id]
		}
		t.emit(strings.ToUpper(verb)[0], r, heard, int(x), int(y))
		return errors.Join(errX, errY)
	default:
		return fmt.Errorf("unknown step %q", verb)
	}
	return nil
}

func (t *translation) commit(node string) {
	for _, w := range t.written[node] {
		t.emit('c', t.keyOf[node], index(t.blocks, w[0]), index(t.blocks, w[1]))
	}
	delete(t.written, node)
}

// open translates the state of a disk, which also shows whether an interrupted commit took effect.
func (t *translation) open(node string, key int, head, lock string) {
	if w := t.written[node]; len(w) > 0 && w[len(w)-1][0] == head {
		t.commit(node)
	}
	t.keyOf[node], t.written[node] = key, nil
	t.emit('o', key, index(t.blocks, head), index(t.blocks, lock))
}

// recover translates the survivors' lock files and the recovery, when the first of its new keys is used.
func (t *translation) recover(newKey int) error {
	r, survivors := t.recoveries[newKey], 0
	if r == nil {
		return nil
	}
	for _, signed := range r.GetLocks() {
		l, err := state.ParseRecoveryLock(record.ToEnvelope(signed))
		if err != nil {
			return err
		}
		key := t.keyOf[l.GetNodeId()]
		t.open(l.GetNodeId(), key, hex.EncodeToString(l.GetHead().GetRoot()), fmt.Sprintf("%064x", l.GetLocked().GetRoot()))
		survivors |= 1 << key
	}
	maps.DeleteFunc(t.recoveries, func(_ int, other *recordv1.Recovery) bool { return other == r })
	t.emit('R', survivors, t.blocks[hex.EncodeToString(r.GetRoot())])
	return nil
}

func (t *translation) key(r *recordv1.Replica) int {
	return index(t.keys, strings.TrimPrefix(hex.EncodeToString(r.GetCosignerKey()), "01")) // the tag of Ed25519
}

func (t *translation) emit(kind byte, values ...int) {
	fields := [7]int{t.line, int(kind)}
	copy(fields[2:], values)
	for _, f := range fields {
		t.input.WriteString(strconv.Itoa(f) + " ")
	}
	t.steps++
}

// index returns the number of a name, and gives a new name the next number.
func index(numbers map[string]int, name string) int {
	if _, ok := numbers[name]; !ok {
		numbers[name] = len(numbers)
	}
	return numbers[name]
}
