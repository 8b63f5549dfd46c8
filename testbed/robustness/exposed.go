package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// good returns the replicas that did not exit with DATA_LOSS.
func (n *network) good() []string {
	return slices.DeleteFunc(n.replicas(), func(id string) bool { return n.processes[id].isHeld() })
}

// exposed checks that the detectable lies were detected. A replica that was sent different entries must exit with
// DATA_LOSS. A double signer must be reported with two valid, conflicting signatures.
func (n *network) exposed(ctx context.Context, s *striker, r *result) error {
	for _, liar := range s.liars() {
		if err := n.exposedOne(ctx, s, r, liar); err != nil {
			return err
		}
	}
	return nil
}

func (n *network) exposedOne(ctx context.Context, s *striker, r *result, liar string) error {
	if r.Lineup == mixed.String() || n.processes[liar].isLost() {
		// The liar's counters were lost with its process, and its lies may have reached no replica. A misled replica
		// exits when it notices. Honest replicas must not be reported.
		if misled := s.doomed(); misled != "" && !slices.Contains(n.good(), misled) {
			r.Misled = misled
		}
		named, err := n.named(s.liars())
		r.DoubleSigner = strings.Join(named, " and ")
		return err
	}
	equivocated, err := n.processes[liar].ask("count equivocate")
	doubled, err2 := n.processes[liar].ask("count double-sign")
	if err := errors.Join(err, err2); err != nil {
		return fmt.Errorf("cannot read the counters of the liar %s: %w", liar, err)
	}
	if misled := s.doomed(); equivocated > 0 && misled != "" {
		r.Misled = misled
		for slices.Contains(n.good(), misled) {
			if devnet.Pause(ctx, 100*time.Millisecond) != nil {
				return fmt.Errorf("UNNOTICED: %s was given different entries from the others %d times, and continues",
					misled, equivocated)
			}
		}
	}
	if doubled == 0 {
		return nil
	}
	for {
		named, err := n.named(s.liars())
		r.DoubleSigner = strings.Join(named, " and ")
		if err != nil || slices.Contains(named, liar) {
			return err
		}
		if devnet.Pause(ctx, 200*time.Millisecond) != nil {
			return fmt.Errorf("UNNOTICED: %s signed two different trees %d times, and no replica reports it", liar,
				doubled)
		}
	}
}

// evidence is a replica's log entry about a double signer.
type evidence struct {
	Message          string `json:"msg"`
	Cosigner         string `json:"cosigner"`
	Checkpoint       string `json:"checkpoint"`
	Cosignature      string `json:"cosignature"`
	OtherCheckpoint  string `json:"other_checkpoint"`
	OtherCosignature string `json:"other_cosignature"`
}

// named verifies the evidence of double signing in the replicas' logs, and returns the accused replicas. It is an
// error if an honest replica is accused.
func (n *network) named(liars []string) ([]string, error) {
	found := make(map[string]bool)
	for _, id := range n.replicas() {
		f, err := os.Open(n.logPath(id))
		if err != nil {
			return nil, err
		}
		lines := bufio.NewScanner(f)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			var e evidence
			if json.Unmarshal(lines.Bytes(), &e) != nil || e.Message != "a replica signed two histories" {
				continue // another kind of line, or one truncated by a kill
			}
			who, err := n.verifyEvidence(e)
			if err != nil {
				return nil, errors.Join(fmt.Errorf("the evidence of %s against %s: %w", id, e.Cosigner, err), f.Close())
			}
			if !slices.Contains(liars, who) {
				return nil, errors.Join(fmt.Errorf("FRAMED: %s accuses %s, but the liars are %s", id, who, liars), f.Close())
			}
			found[who] = true
		}
		if err := f.Close(); err != nil {
			return nil, err
		}
	}
	return slices.Sorted(maps.Keys(found)), nil
}

// verifyEvidence verifies both signatures with the key in the trust bundle, and checks that they can conflict. If the
// sizes differ, inspect completes the proof by comparing the ledgers.
func (n *network) verifyEvidence(e evidence) (node string, err error) {
	var checkpoints [2]tlog.Checkpoint
	for i, side := range [][2]string{{e.Checkpoint, e.Cosignature}, {e.OtherCheckpoint, e.OtherCosignature}} {
		if checkpoints[i], err = tlog.ParseCheckpoint([]byte(side[0])); err != nil {
			return "", err
		}
		cosignature, err := tlog.ParseCosignature(side[1])
		if err != nil {
			return "", err
		}
		policy, err := n.trusted().Policy(checkpoints[i].Size)
		if err != nil {
			return "", err
		}
		at := slices.IndexFunc(policy.Witnesses, func(w tlog.Witness) bool { return w.Key.Name == cosignature.Name })
		if at < 0 || cosignature.Name != e.Cosigner {
			return "", fmt.Errorf("cosigner %q is not in the trust bundle, or not %q", cosignature.Name, e.Cosigner)
		}
		if err := cosignature.Verify(signature.Direct{}, policy.Witnesses[at].Key, checkpoints[i]); err != nil {
			return "", err
		}
	}
	if checkpoints[0].Size < checkpoints[1].Size || checkpoints[0] == checkpoints[1] {
		return "", fmt.Errorf("sizes %d and %d with roots %s and %s do not conflict",
			checkpoints[0].Size, checkpoints[1].Size, checkpoints[0].Root, checkpoints[1].Root)
	}
	for _, id := range n.replicas() {
		if state.CosignerName(n.trusted().Origin(), id) == e.Cosigner {
			return id, nil
		}
	}
	return "", fmt.Errorf("no replica has the cosigner name %q", e.Cosigner)
}
