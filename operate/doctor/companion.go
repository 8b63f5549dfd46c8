package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/internal/companion"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/mirror"
	"github.com/lacre-metrology/lacre/services/public"
)

const (
	maxCompanionWait = 3 * time.Second // for a companion to receive a block
	companionPoll    = 200 * time.Millisecond
	maxStampDelay    = time.Hour // as in the alert LacreTimeStampsStopped
)

// decodeCompanion is like decode for the web site, the mirror and the feeder.
func (n *node) decodeCompanion(text []byte) error {
	settings := companion.Empty(n.companion)
	err := config.DecodeAt(n.Path, text, settings)
	n.ID = filepath.Base(filepath.Dir(n.Path))
	n.ledger = *companion.Ledger(settings)
	switch c := settings.(type) {
	case *public.Config:
		n.admin = c.Admin
		n.site = c.Server
	case *mirror.Config:
		n.admin = c.Admin
	case *feeder.ServiceConfig:
		n.admin = c.Admin
		n.feeder = c
	}
	return err
}

// companions checks that the web site, the mirror and the feeder run and follow the ledger. Call it after operators.
func (x *examination) companions(ctx context.Context, replicas []*contact, snapshot *follower.Snapshot) {
	deadline := time.Now().Add(min(x.Timeout, maxCompanionWait))
	for _, n := range x.nodes {
		if n.companion == "" {
			continue
		}
		if snapshot != nil {
			x.listedReplicas(n, replicas)
		}
		switch {
		case n.runs:
			x.following(ctx, n, snapshot, deadline)
		case n.admin.Listen == "":
			x.add(n.ID, "ready", Skipped, "", "%s has no admin.listen", n.Path)
		case n.adminErr != nil:
			x.silentCompanion(n)
		}
		if n.feeder != nil && snapshot != nil {
			x.stamps(ctx, n)
		}
	}
}

func (x *examination) learnRemedy(n *node) string {
	return fmt.Sprintf("read its log, and check ledger.replicas in %s; `lacre network learn --network %s` updates "+
		"that list", n.Path, shell.Path(cmp.Or(x.book.dir, "DIR")))
}

// listedReplicas fails if a companion's configuration has none of the replicas that answer.
func (x *examination) listedReplicas(n *node, replicas []*contact) {
	for _, c := range replicas {
		for _, e := range n.ledger.Replicas {
			if c.status != nil && (e.Address == c.Address || digest.Typed(e.SPKI) == c.SPKI) {
				return
			}
		}
	}
	x.add(n.ID, "replicas", Fail, x.learnRemedy(n), "its configuration lists none of the replicas that answer")
}

// silentCompanion adds the item for a companion whose admin port does not answer.
func (x *examination) silentCompanion(n *node) {
	switch {
	case x.answered == 0: // the whole network may have been stopped
		x.add(n.ID, "admin", Skipped, "", "%v", n.adminErr)
	case !n.admin.Public && x.isolated():
		x.add(n.ID, "admin", Skipped, "", "no admin port is reachable from here; see docs/operate/containers.md")
	default:
		remedy := fmt.Sprintf("read its log, then systemctl start %s; without systemd, %s. If it is no longer "+
			"wanted, rename that file", companion.Unit(n.companion, n.Path), companion.Command(n.companion, n.Path))
		x.add(n.ID, "ready", Fail, remedy, "the %s is not running: nothing answers at %s", n.companion, n.admin.Listen)
	}
}

// isolated reports whether this process has another loopback interface than the services, as in a container. The sign
// is that no admin port on loopback answers, not even that of a node which runs.
func (x *examination) isolated() (isolated bool) {
	for _, n := range x.nodes {
		if n.runs && !n.admin.Public {
			return false
		}
		answers := func(i Item) bool { return i.Node == n.ID && i.Check == "port" && i.Level == OK }
		isolated = isolated || n.adminErr != nil && slices.ContainsFunc(x.items, answers)
	}
	return isolated
}

// following gives a running companion until the deadline to be ready and to reach the snapshot's block.
func (x *examination) following(ctx context.Context, n *node, snapshot *follower.Snapshot, deadline time.Time) {
	patience, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	level, found := x.progress(ctx, n, snapshot)
	for level == Fail && sleep.For(patience, companionPoll) == nil {
		level, found = x.progress(ctx, n, snapshot)
	}
	remedy := x.learnRemedy(n)
	if n.companion == companion.Mirror {
		remedy = "see docs/operate/mirror.md#if-the-mirror-is-not-ready"
	}
	x.add(n.ID, "ready", level, remedy, "%s", found)
}

// progress asks a companion once whether it is ready and has the snapshot's block.
func (x *examination) progress(ctx context.Context, n *node, snapshot *follower.Snapshot) (Level, string) {
	var ready readiness
	if err := x.get(ctx, n.admin.Listen, "/readyz", &ready); err != nil {
		return Fail, err.Error()
	}
	metrics, err := x.fetch(ctx, n.admin.Listen, "/metrics")
	if err != nil {
		return Fail, err.Error()
	}
	connected := gauge(metrics, "lacre_follower_connected_replicas")
	blocks := gauge(metrics, "lacre_follower_blocks")
	why := cmp.Or(strings.Join(ready.Why, "; "), "ledger")
	switch {
	case snapshot != nil && connected == 0:
		return Fail, "it reaches no replica"
	case !ready.Ready && (snapshot == nil || isExpectedWait(metrics)):
		return Warn, "not ready: " + why
	case !ready.Ready:
		return Fail, "not ready: " + why
	case snapshot == nil:
		return OK, "it is serving requests"
	case blocks <= snapshot.Head().Height:
		return Fail, fmt.Sprintf("it does not keep up with the ledger: it has %d of %d blocks", blocks,
			snapshot.Head().Height+1)
	}
	return OK, "it is serving requests, and follows the ledger"
}

// isExpectedWait reports whether a companion that is not ready is a working mirror.
func isExpectedWait(metrics []byte) bool {
	return gauge(metrics, "lacre_mirror_waiting") == 1
}

// gauge returns the value of a metric without labels, from an answer at /metrics. It returns 0 if there is none.
func gauge(metrics []byte, name string) uint64 {
	for line := range strings.Lines(string(metrics)) {
		if text, found := strings.CutPrefix(line, name+" "); found {
			value, _ := strconv.ParseFloat(strings.TrimSpace(text), 64) // 0 if it is not a number
			return uint64(value)
		}
	}
	return 0
}

// stamps checks the age of the feeder's newest time stamp. It reads the index, and verifies no stamp.
func (x *examination) stamps(ctx context.Context, n *node) {
	const remedy = "read the feeder's log: docs/operate/timestamps.md#if-time-stamps-stop"
	stamps, err := feeder.OpenTimestamps(ctx, filepath.Join(n.feeder.Dir, feeder.PublicDir))
	switch {
	case errors.Is(err, fs.ErrNotExist) && !n.feeder.Timestamps.Enabled():
		return
	case errors.Is(err, fs.ErrNotExist), err == nil && stamps.Len() == 0:
		x.add(n.ID, "stamps", Fail, remedy, "there is no time stamp yet")
		return
	case err != nil:
		x.add(n.ID, "stamps", Fail, remedy, "%v", err)
		return
	}
	period := cmp.Or(n.feeder.Timestamps.Every, 24*time.Hour)
	newest := stamps.NewestDate()
	level := OK
	if x.Now().Sub(newest) > period+maxStampDelay {
		level = Fail
	}
	x.add(n.ID, "stamps", level, remedy, "the newest time stamp is dated %s, and one is due every %s",
		newest.Format(time.RFC3339), period)
}
