package meter

// Root keys that a configuration replaced can still sign a recovery that continues from before that configuration. A
// meter cannot tell such a recovery from a genuine one that dropped the configuration, so only its operator can make
// it give up a configuration. See docs/adr/0039-a-meter-and-abandoned-blocks.md.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// droppedName is the name that an operator gives to networkName, to confirm that a recovery dropped configurations in
// that file. The meter only reads it.
const droppedName = "network.dropped.json"

// findForkEvery is the minimum interval between two requests for the whole history of configurations.
const findForkEvery = 10 * time.Minute

const forkRemedy = "ask the network's organisations whether they signed that recovery; only if so, stop the meter, " +
	"rename " + networkName + " in its outbox to " + droppedName + ", and start it with the new trust bundle"

var (
	errForkCause = errors.New("a recovery contradicts the pinned trust bundle: it drops a configuration that this " +
		"meter has verified")
	// errFork reports a ledger that lacks a configuration which the meter knows.
	errFork = remedy.With(errForkCause, forkRemedy)
)

// verifyFromFounding verifies a history against only the first epoch of a bundle.
func verifyFromFounding(text []byte, bundle *trust.Bundle) (*governance.History, error) {
	history, err := governance.Parse(text)
	if err != nil {
		return nil, err
	}
	founding, err := trust.New(trust.Epoch{Policy: bundle.Epochs()[0].Policy})
	if err != nil {
		return nil, err
	}
	return governance.Verify(history, founding)
}

// diverge reports whether neither bundle extends the other.
func diverge(a, b *trust.Bundle) bool {
	others := b.Epochs()
	for i, epoch := range a.Epochs()[:min(len(a.Epochs()), len(others))] {
		other := others[i]
		bothEnded := epoch.LastSize != 0 && other.LastSize != 0
		if bothEnded && epoch.LastSize != other.LastSize || !bytes.Equal(epoch.Policy.Text(), other.Policy.Text()) {
			return true
		}
	}
	return false
}

// preferSaved replaces the configured trust bundle if it contradicts the saved configurations. A routine update of an
// outdated bundle can produce such a bundle, so it does not count as the operator's decision.
func (n *network) preferSaved(configurations []byte) {
	configured := n.verifier.trust.Load()
	if len(configured.Epochs()) == 1 {
		return
	}
	saved, err := verifyFromFounding(configurations, configured)
	if err == nil && diverge(saved.Trust, configured) {
		n.verifier.trust.Store(saved.Trust)
	}
}

// loadDropped reads the file that the operator renamed, if there is one, and returns it without its configurations.
func (n *network) loadDropped() (rest networkFile) {
	text, err := n.files.Read(droppedName)
	if err != nil || json.Unmarshal(text, &rest) != nil {
		return networkFile{}
	}
	if history, err := verifyFromFounding(rest.Configurations, n.verifier.trust.Load()); err == nil {
		n.dropped = history.Configurations
	}
	rest.Configurations = nil
	return rest
}

// droppedBy returns the configurations whose blocks a recovery drops if they are above the block from which it
// continues: its predecessor, and those that followed the predecessor on the dropped ledger.
func (n *network) droppedBy(recovery governance.Configuration) []digest.Digest {
	predecessor := digest.Digest(recovery.Message.GetHeader().GetPredecessor()) // Verify checked the length
	list := []digest.Digest{predecessor}
	at := indexOfConfiguration(n.dropped, predecessor)
	if at >= 0 && indexOfConfiguration(n.dropped, recovery.Digest) < 0 {
		for _, c := range n.dropped[at+1:] {
			list = append(list, c.Digest)
		}
	}
	return list
}

func indexOfConfiguration(list []governance.Configuration, d digest.Digest) int {
	return slices.IndexFunc(list, func(c governance.Configuration) bool { return c.Digest == d })
}

// checkRecoveries refuses a history with a new recovery if the replicas that it replaces certified a head whose
// configuration the history lacks. A gateway that withholds a configuration therefore cannot undo it. Other faults of
// the history are left to extend.
func (n *network) checkRecoveries(text []byte) error {
	history, err := governance.Parse(text)
	if err != nil {
		return nil //nolint:nilerr // extend reports it.
	}
	bundle := n.verifier.trust.Load()
	verified, err := governance.Verify(history, bundle)
	if err != nil {
		return nil //nolint:nilerr // as above.
	}

	for i, c := range verified.Configurations {
		if c.Message.GetRecovery() == nil || recoveries.InBundle(bundle, verified, c) {
			continue
		}
		replaced, err := state.PolicyOf(verified.Configurations[i-1].Message, verified.NetworkID)
		if err != nil {
			return err
		}
		for _, head := range n.verifier.anchors.list(bundle) {
			if head.config.IsZero() || indexOfConfiguration(verified.Configurations, head.config) >= 0 {
				continue
			}
			proof, err := tlog.ParseProof(head.proof)
			if err == nil && replaced.Check(n.verifier.cache, proof.Certificate) == nil {
				return errFork
			}
		}
	}
	return nil
}

// findFork returns errFork if a gateway's whole history contradicts the trust bundle. The configurations after the
// known ones, which the meter usually requests, cannot show that. The caller holds n.mu.
func (n *network) findFork(ctx context.Context, client ingestv1.IngestServiceClient) error {
	if time.Since(n.searched) < findForkEvery {
		return n.fork
	}
	whole, err := networkFile{}.hear(ctx, client)
	if err != nil {
		return n.fork
	}
	n.searched = time.Now()
	n.fork = nil
	bundle := n.verifier.trust.Load()
	if history, err := verifyFromFounding(whole.Configurations, bundle); err == nil && diverge(history.Trust, bundle) {
		n.fork = errFork
	}
	return n.fork
}
