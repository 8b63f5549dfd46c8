package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// quietFactor is how long a replica may make no progress before the next one is tried, as a multiple of
// Options.Timeout.
const quietFactor = 3

// certified reads the certified state, trying the replica with the greatest height first, because a removed
// replica may still serve an old state. It returns nil if no replica serves the state.
func (x *examination) certified(ctx context.Context, replicas []*contact) *follower.Snapshot {
	const remedy = "fix the problems reported for the replicas: at least one must serve a certified ledger of this " +
		"network"
	var failures []error
	for _, c := range slices.SortedStableFunc(slices.Values(replicas), func(a, b *contact) int {
		return cmp.Compare(b.status.GetCertifiedHeight(), a.status.GetCertifiedHeight())
	}) {
		if c.status == nil {
			continue
		}
		snapshot, err := x.read(ctx, c)
		if errors.Is(err, history.ErrUndecided) && reason.Of(err) == reason.UnsupportedVersion {
			x.judge(networkNode, "ledger", err, "", "")
			return nil
		}
		if err == nil {
			x.describe(snapshot, c)
			return snapshot
		}
		failures = append(failures, fmt.Errorf("%s: %w", c.ID, err))
	}
	if len(failures) == 0 {
		x.add(networkNode, "ledger", Skipped, "", "no replica answered, so the ledger could not be read")
	} else {
		x.add(networkNode, "ledger", Fail, remedy, "no certified state: %v", errors.Join(failures...))
	}
	return nil
}

// read returns the certified state that one replica serves, and sets x.ledger. The snapshot has the configuration, the
// nodes and the modules. It cannot fetch other keys.
func (x *examination) read(ctx context.Context, c *contact) (*follower.Snapshot, error) {
	networkID, err := digest.ParseTyped(x.book.networkID)
	if err != nil {
		return nil, fmt.Errorf("network id: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wait := quietFactor * x.Timeout
	quiet := time.AfterFunc(wait, cancel)
	client := ledgerv1.NewLedgerServiceClient(c.connection)
	replica := history.Replica{Client: client, Cache: x.Cache, Progress: func(uint64) { quiet.Reset(wait) }}
	snapshot, err := replica.Current(ctx, networkID)
	var ledger endorsing.Ledger = snapshot
	if err == nil && snapshot.OnDemand() {
		ledger, err = endorsing.Count(ctx, client, snapshot)
	}
	if !quiet.Stop() && err != nil {
		return nil, fmt.Errorf("no answer within %s", wait)
	}
	if err != nil {
		return nil, err
	}
	x.ledger = ledger
	return snapshot, nil
}

// describe adds items that show how the state was verified and what the configuration contains.
func (x *examination) describe(snapshot *follower.Snapshot, from *contact) {
	head := snapshot.Head()
	x.newest = &Block{Height: head.Height, Size: head.Size, Time: time.Unix(0, head.BlockTimeUnixNano).UTC()}
	how := "verified from the genesis block"
	if snapshot.OnDemand() {
		how = "verified from the genesis configuration by a proof of the register"
	}
	x.add(networkNode, "ledger", OK, "", "certified up to block %d, %s", snapshot.Head().Height, how)
	if counted, ok := x.ledger.(*endorsing.Counted); ok {
		total := 0
		for _, n := range counted.Meters {
			total += n
		}
		x.add(networkNode, "meters", OK, "", "meters in service: %d, as counted by %s and not verified", total, from.ID)
	}
	config := snapshot.Config().Message
	engine := notation.Engine(config.GetOrdering())
	x.ordering = &engine
	x.add(networkNode, "ordering", OK, "", "%s", founding.OrderingText(engine, len(config.GetReplicas())))
	x.checkRecordVersion(config.GetRecordVersion())
	var observers []string
	for _, o := range config.GetObservers() {
		observers = append(observers, o.GetId())
	}
	if len(observers) > 0 {
		x.add(networkNode, "observers", OK, "", "%s may read every measurement", strings.Join(observers, ", "))
	}
}

// checkRecordVersion adds a notice if this build knows a newer record version than the one in force.
func (x *examination) checkRecordVersion(version uint32) {
	if version >= state.RecordVersion {
		return
	}
	remedy := fmt.Sprintf("upgrade every node, then raise the version with `lacre network change draft "+
		"--record-version %d`; see docs/operate/upgrade.md", state.RecordVersion)
	x.add(networkNode, "records", Notice, remedy, "the network has record version %d, but the newest is %d",
		version, state.RecordVersion)
}
