package doctor

// This file names procedures that were begun on this machine and not finished.

import (
	"bytes"
	"cmp"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/settings/lastsync"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

const recoveryGuide = "docs/operate/incidents.md#recovery-by-root-keys"

// unfinishedSync adds notices for what "lacre network sync" has left to do.
func (x *examination) unfinishedSync() {
	if x.book.dir == "" {
		return
	}
	if lastsync.HasDropped(x.book.dir) {
		x.add(networkNode, "dropped", Notice, "visit each meter that reports a contradiction (docs/operate/incidents.md"+
			"#meters-after-a-recovery); then delete "+shell.Path(lastsync.DroppedPath(x.book.dir)),
			"a recovery has dropped a configuration, or a fully signed change: meters that knew it will stop")
	}
	run, err := lastsync.Read(x.book.dir)
	switch {
	case err != nil:
		x.add(networkNode, "unfinished", Notice, "run `lacre network sync`, which replaces that file",
			"the outcome of the last sync is unknown: %v", err)
	case run != nil:
		command := "lacre network sync " + shell.Path(x.book.dir) + " --folder " + shell.Path(run.Folder)
		if run.Lost != nil {
			command += " --lost " + shell.Quoted(strings.Join(run.Lost, ","))
		}
		x.add(networkNode, "unfinished", Notice, "run `"+command+"`, with --key if it asks for a signature",
			"the last sync, at %s, was waiting for %s",
			run.At.UTC().Format(time.RFC3339), strings.Join(run.Awaited, "; "))
	}
}

// appliedRecovery reports whether a replica has applied a recovery that is not certified yet: the certified
// configuration still has the cosigner key that the recovery replaced.
func (n *node) appliedRecovery(config *state.Config) bool {
	member := config.Replica(n.ID)
	if member == nil {
		return false
	}
	replaced, err := identity.ReadKey(datadir.ReplacedKeyFile(n.keyPath(cosignerKey)))
	if err != nil {
		return false
	}
	public, err := signature.KeyOf(signature.Ed25519, replaced.Public())
	return err == nil && bytes.Equal(public.Bytes(), member.GetCosignerKey())
}

// awaitsRecovery reports whether a replica is stopped and has made the keys for a recovery, which it has not applied.
func (n *node) awaitsRecovery() bool {
	key := n.keyPath(cosignerKey)
	if key == "" || n.runs || n.holdsLock {
		return false
	}
	_, err := os.Stat(datadir.NextKeyFile(key))
	return err == nil
}

// unfinishedRecovery returns the cause for a network that does not certify, if a replica on this machine takes part in
// a recovery. Starting the lost replicas would then be the wrong remedy.
func (x *examination) unfinishedRecovery(contacts []*contact) (_ health.Cause, found bool) {
	if v := x.answer.Verdict; v != health.No && v != health.Unknown {
		return health.Cause{}, false
	}
	cause := health.Cause{Part: "recovery", Needed: []string{}}
	for _, c := range contacts {
		if c.Role == recordv1.Role_ROLE_REPLICA {
			cause.Nodes = append(cause.Nodes, c.ID)
		}
	}
	uncertified := x.answered == 0 || x.lacksQuorum()
	for _, n := range x.nodes {
		if uncertified && n.awaitsRecovery() {
			cause.Found = "a recovery is unfinished: " + n.ID + " has published its lock, and is stopped"
			cause.Remedy = "repeat `lacre network sync` with --lost until it prints what to start, and keep the lost " +
				"replicas off; if the recovery was abandoned, " + x.startRemedy(n.Role, n.ID) + "; see " + recoveryGuide
			return cause, true
		}
	}
	at := slices.IndexFunc(x.nodes, func(n *node) bool { return n.recovered })
	if at < 0 {
		return health.Cause{}, false
	}
	applied := x.nodes[at].ID
	cause.Found = "a recovery is unfinished: " + applied + " has applied it, but too few survivors run with it"
	cause.Remedy = "have " + cmp.Or(x.missingSurvivors(applied), "every survivor") + " apply the recovery (`lacre " +
		"network sync` with --lost) and start, and keep the lost replicas off; see " + recoveryGuide
	return cause, true
}

// missingSurvivors lists the members of the configuration that a replica has applied, if they do not answer.
func (x *examination) missingSurvivors(applied string) string {
	var missing []string
	for _, member := range x.reports.by[applied].GetCosigners() {
		if x.reports.by[member.GetNodeId()] == nil {
			missing = append(missing, member.GetNodeId())
		}
	}
	return strings.Join(missing, ", ")
}
