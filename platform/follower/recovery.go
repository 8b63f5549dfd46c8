package follower

// A recovery by root keys (rule C8) can drop blocks that a follower has verified. This file decides whether the
// follower gives them up. See docs/adr/0039-a-meter-and-abandoned-blocks.md.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
	"github.com/lacre-metrology/lacre/platform/trustfile"
)

// SuppliedTrust returns the path at which an operator supplies a trust bundle to the follower that saves its state at
// statePath. The bundle permits the follower to give up a configuration, once. The follower then removes the file.
func SuppliedTrust(statePath string) string { return statePath + ".trust" }

// errLacksConfiguration reports that a replica serves a recovered ledger without the follower's newest configuration.
var errLacksConfiguration = errors.New("its ledger was recovered, and lacks the newest verified configuration")

// opinions records, for each replica that answered when it was last asked, whether its ledger has the follower's
// newest configuration.
type opinions map[*contact]bool

func (o opinions) count() (have, lack int) {
	for _, has := range o {
		if has {
			have++
		} else {
			lack++
		}
	}
	return have, lack
}

// compare checks whether a recovery has separated a replica's ledger from the newest verified block. It returns nil if
// the follower can read on from that replica. After it has adopted a recovery, the error matches lifecycle.ErrRestart.
func (f *Follower) compare(ctx context.Context, from *contact, c *chain) error {
	known := c.newestVerified()
	if known == nil {
		f.markCompared()
		return nil
	}
	delete(f.opinions, from)
	status, err := from.status(ctx, statusTimeout)
	if err != nil {
		return errors.Join(err, f.compareStranger(ctx, from, known))
	}
	if namesOtherConfiguration(status, known) {
		if err := f.compareHistory(ctx, from, from.client, known); err != nil {
			return err
		}
	}

	if height := status.GetCertifiedHeight(); height < known.head.Height && !f.hasCompared() {
		return fmt.Errorf("it has certified only block %d, but the saved state has block %d", height, known.head.Height)
	}

	f.opinions[from] = true
	if have, lack := f.opinions.count(); have >= lack && c.reachedPin() {
		f.markCompared()
		f.setProblem(nil)
		f.keeper.removeSuppliedTrust(ctx) // unused, it could later permit a return to that bundle's ledger
	}
	return nil
}

func namesOtherConfiguration(status *ledgerv1.GetStatusResponse, s *Snapshot) bool {
	return len(status.GetConfig()) > 0 && !bytes.Equal(status.GetConfig(), s.config.Digest[:])
}

// compareStranger asks a server whose TLS key was refused, because the dropped blocks may have replaced that key. The
// connection is anonymous and requests only public data. It is made only while no replica has the follower's ledger.
func (f *Follower) compareStranger(ctx context.Context, from *contact, known *Snapshot) (err error) {
	spki := from.stranger.Load()
	if have, _ := f.opinions.count(); spki == nil || have > 0 {
		return nil
	}
	connection, err := rpcclient.Dial(from.endpoint.Address,
		rpcclient.Options{Server: identity.Pin(*spki), MaxMessageBytes: maxMessageBytes, Logger: f.log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, connection.Close()) }()
	return f.compareHistory(ctx, from, ledgerv1.NewLedgerServiceClient(connection), known)
}

// compareHistory is like compare, for a replica that has a different configuration in force.
func (f *Follower) compareHistory(ctx context.Context, from *contact, client ledgerv1.LedgerServiceClient,
	known *Snapshot) error {
	listing, cancel := context.WithTimeout(ctx, f.quiet)
	defer cancel()
	listed, err := Configurations(listing, client)
	if err != nil {
		return nil // no recovery is proven, and reading the blocks verifies them anyway
	}
	history, err := governance.VerifyFrom(listed, f.networkID)
	if err != nil {
		return nil // as above
	}

	relation, later := recoveries.CompareNewest(known.config.Digest, history)
	switch relation {
	case recoveries.Same, recoveries.Shorter:
		return nil
	case recoveries.Longer:
		if isRecovery(later[0]) && later[0].Index < known.head.Size {
			return f.adopt(ctx, client, history, known)
		}
		return nil
	case recoveries.Parted:
	}

	// Root keys that the known configuration replaced could have signed this recovery, so only the operator can decide.
	f.opinions[from] = false
	f.parted.Store(history)
	if f.problem.Load() == nil || f.keeper.path == "" {
		return errLacksConfiguration
	}
	if err := checkSuppliedTrust(SuppliedTrust(f.keeper.path), history, listed); err != nil {
		return errors.Join(errLacksConfiguration, err)
	}
	return f.adopt(ctx, client, history, known)
}

// Parted returns the history of a recovered ledger that lacks the follower's newest configuration, if a replica has
// proven one and the follower withholds its state. Otherwise it returns nil. Replaced root keys may have signed it.
func (f *Follower) Parted() *governance.History {
	if f.problem.Load() == nil {
		return nil
	}
	return f.parted.Load()
}

func isRecovery(c governance.Configuration) bool { return c.Message.GetRecovery() != nil }

// checkSuppliedTrust returns nil if the trust bundle at path has every recovery of a history, and nothing that the
// history lacks. listed is the history before its verification.
func checkSuppliedTrust(path string, history *governance.History, listed *recordv1.ConfigurationHistory) error {
	bundle, err := trustfile.Read(path)
	if err != nil {
		return err
	}
	if _, err := governance.Verify(listed, bundle); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, c := range history.Configurations {
		if isRecovery(c) && !recoveries.InBundle(bundle, history, c) {
			return fmt.Errorf("%s is older than the recovery", path)
		}
	}
	return nil
}

// haltIfOutvoted stops serving the state if most of the replicas that answer lack its configuration. A lying minority
// therefore cannot stop a follower that reaches the other replicas.
func (f *Follower) haltIfOutvoted(ctx context.Context, c *chain) {
	configured := f.replicas.Load().list
	maps.DeleteFunc(f.opinions, func(from *contact, _ bool) bool { return !slices.Contains(configured, from) })
	if have, lack := f.opinions.count(); lack <= have || f.problem.Load() != nil {
		return
	}
	config := c.newestVerified().config
	advice := "restart this service"
	if f.keeper.path != "" {
		advice = fmt.Sprintf(`run "lacre trust replace", or copy the new trust bundle to %s`,
			SuppliedTrust(f.keeper.path))
	}
	problem := remedy.With(fmt.Errorf("the replicas serve a recovered ledger that lacks configuration %d (%s), which "+
		"this service has verified", config.Message.GetHeader().GetSequence(), config.Digest.Short()),
		"ask the other organisations whether they signed a recovery that dropped it; only if so, "+advice)
	f.log.ErrorContext(ctx, "this service has stopped following the ledger", "error", problem)
	f.setProblem(problem)
}

// adopt replaces the saved state with the state of a recovered ledger, and keeps the dropped certificate. It then
// returns lifecycle.ErrRestart, because everything that the service has derived from the dropped blocks is invalid.
// Saving comes first, so that the restarted follower accepts no ledger without the recovery.
func (f *Follower) adopt(ctx context.Context, client ledgerv1.LedgerServiceClient, history *governance.History,
	dropped *Snapshot) error {
	f.setProblem(fmt.Errorf("a recovery dropped block %d, and the recovered ledger has not been read yet",
		dropped.head.Height))
	recovered, err := f.readRecovered(ctx, client, history.InForce())
	if err != nil {
		return fmt.Errorf("read the recovered ledger: %w", err)
	}
	evidence, err := f.keeper.replace(ctx, dropped, recovered)
	if err != nil {
		err = fmt.Errorf("a recovery dropped block %d, but the new state cannot be saved: %w", dropped.head.Height, err)
		f.setProblem(err)
		return err
	}
	f.log.WarnContext(ctx, "a recovery dropped certified blocks; continuing with the recovered ledger",
		"dropped_height", dropped.head.Height, "dropped_root", dropped.head.Root.String(), "certificate", evidence,
		"height", recovered.certified.head.Height)
	return fmt.Errorf("a recovery dropped block %d: %w", dropped.head.Height, lifecycle.ErrRestart)
}

// readRecovered returns a chain whose certified block names config.
func (f *Follower) readRecovered(ctx context.Context, client ledgerv1.LedgerServiceClient,
	config *state.Config) (*chain, error) {
	c := f.newChain()
	err := c.start(ctx, client, f.startKeys(), func(*Snapshot) error { return nil })
	if errors.Is(err, ErrNoRegister) {
		c, err = f.replayUntil(ctx, client, func(s *Snapshot) bool { return s.head.Size > config.Index })
	}
	if err != nil {
		return nil, err
	}
	if got := c.certified.config.Digest; got != config.Digest {
		return nil, fmt.Errorf("block %d names configuration %s, but the replica listed %s", c.certified.head.Height,
			got.Short(), config.Digest.Short())
	}
	return c, nil
}

// replace saves the state of a recovered ledger in place of a dropped one. It returns the path of the file that keeps
// the dropped certificate. After a success, the keeper saves nothing more.
func (k *keeper) replace(ctx context.Context, dropped *Snapshot, recovered *chain) (evidence string, err error) {
	if k.path == "" {
		return "", nil
	}
	k.saving.Wait()
	evidence = fmt.Sprintf("%s.dropped-%d-%x", k.path, dropped.head.Height, dropped.head.Root[:8])
	if err := durable.CreateFile(evidence, dropped.certificate, 0o644); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	if err := k.write(k.path, encode(k.networkID, recovered.certified, recovered.tree), 0o600); err != nil {
		return "", err
	}
	k.replaced = true
	k.removeSuppliedTrust(ctx)
	return evidence, nil
}

func (k *keeper) removeSuppliedTrust(ctx context.Context) {
	if k.path == "" {
		return
	}
	if err := os.Remove(SuppliedTrust(k.path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		k.log.WarnContext(ctx, "the supplied trust bundle is no longer needed, but cannot be removed", "error", err)
	}
}
