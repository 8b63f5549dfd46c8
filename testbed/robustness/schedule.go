package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
)

// kind is the type of a fault.
type kind string

const (
	kill      kind = "kill"      // SIGKILL, and a restart after the fault's length
	pause     kind = "pause"     // SIGSTOP, SIGCONT after the fault's length
	partition kind = "partition" // connections are cut, in one of the shapes
	slow      kind = "slow"      // traffic of the chosen node is delayed
	point     kind = "point"     // like kill, but before or after a step of a replica's work
	torn      kind = "torn"      // the process dies in the middle of a write
	stall     kind = "stall"     // a disk operation is delayed
	clock     kind = "clock"     // a replica's clock jumps, and jumps back
	disk      kind = "disk"      // writes fail: no space, read-only, or an I/O error
	echo      kind = "echo"      // messages of the ordering engine are duplicated with a delay
	lie       kind = "lie"       // a replica is Byzantine; the same one throughout a seed
	alter     kind = "alter"     // a stored bit flips; in the same replica throughout a seed
	member    kind = "member"    // the operators change the membership
	silence   kind = "silence"   // like pause, but counted as the leader's death
	conflict  kind = "conflict"  // honest replicas lock conflicting headers; root keys continue the ledger
	oldDisk   kind = "old-disk"  // a replica restarts from an old copy of its data

	// These kinds occur only in limping histories.
	slowFlush kind = "slow-flush" // every flush of a replica's disk is delayed
	unreadLog kind = "unread-log" // the log's pipe is full
	closedLog kind = "closed-log" // the log's reader has gone
	fullDisk  kind = "full-disk"  // another program fills a meter's disk
)

// shape determines which links a partition cuts.
type shape string

const (
	isolated   shape = "isolated"   // the target is cut off from the other replicas
	halves     shape = "halves"     // the target and one other replica are cut off from the rest
	deaf       shape = "deaf"       // the target can send but not receive
	mute       shape = "mute"       // the target can receive but not send
	through    shape = "through"    // the other replicas reach only the target
	noClients  shape = "no-clients" // the gateway and the endorsers cannot reach the target
	gatewayCut shape = "gateway"    // the gateway reaches no replica
	noDial     shape = "no-dial"    // the target accepts connections of the other replicas, but can open none to them
	noAccept   shape = "no-accept"  // the reverse

	// These shapes target an endorser or a gateway.
	unreachable shape = "unreachable" // the gateway cannot reach the target
	stale       shape = "stale"       // the target reaches no replica
)

var shapes = []shape{isolated, isolated, halves, deaf, mute, through, noClients, gatewayCut}

// These targets are resolved when the fault is injected.
const (
	leader     = "leader"
	liar       = "liar"       // the replica that was the leader at the seed's first lie
	accomplice = "accomplice" // in a network of seven, the second liar, which is next in line to lead
	damaged    = "damaged"    // the replica whose data was altered first
	follower   = "follower"   // a replica that is not the leader
	everyNode  = "all"        // every node that the fault applies to
)

// fault is one entry of a schedule.
type fault struct {
	Kind   kind          `json:"kind"`
	At     time.Duration `json:"at_ns"`     // since the load began
	Length time.Duration `json:"length_ns"` // until it is healed
	Target string        `json:"target"`    // a node id, or a role such as leader
	Shape  shape         `json:"shape,omitempty"`
	Reset  bool          `json:"reset,omitempty"` // cut connections are closed; otherwise their bytes wait
	Delay  time.Duration `json:"delay_ns,omitempty"`
	// for the kinds point, torn, stall and disk; for example "before commit"
	Step   string `json:"step,omitempty"`
	Errno  string `json:"errno,omitempty"`
	Lie    string `json:"lie,omitempty"`
	File   string `json:"file,omitempty"`   // for the kind alter
	Change string `json:"change,omitempty"` // for the kind member
	// Stopped indicates that the process is killed before an alteration, or while it joins.
	Stopped bool `json:"stopped,omitempty"`
	// Snapshot indicates that a joining replica begins with a snapshot.
	Snapshot bool `json:"snapshot,omitempty"`
	// Lasting indicates that the fault is not healed until every sample from its Length has a receipt.
	Lasting bool   `json:"lasting,omitempty"`
	Choice  uint64 `json:"choice"` // seeds the choices that are made at injection
}

func (f fault) String() string {
	s := fmt.Sprintf("%.1fs %s %s for %.1fs", f.At.Seconds(), f.Kind, f.Target, f.Length.Seconds())
	switch {
	case f.Lie+f.Change != "":
		s += " " + f.Lie + f.Change
	case f.File != "":
		s += " in " + f.File
		if f.Stopped {
			s += " while it is stopped"
		}
	case f.Step != "":
		s += " " + f.Step
		if f.Errno != "" {
			s += " with " + f.Errno
		}
		if f.Delay > 0 {
			s += " by " + f.Delay.String()
		}
	case f.Shape != "":
		s += fmt.Sprintf(" %s", f.Shape)
		if f.Reset {
			s += " reset"
		}
	case f.Delay != 0:
		s += " by " + f.Delay.String()
	}
	return s
}

// nodes lists the nodes that a schedule chooses from.
type nodes struct {
	replicas  []string
	others    []string   // the approval service, the gateway and the first endorser of each organisation
	endorsers [][]string // all endorsers that run, by organisation
}

// lineup determines which kinds of faults a seed has.
type lineup int

const (
	crashes    lineup = iota // processes, disks, networks and clocks fail
	liars                    // a replica lies, and no other fails
	mixed                    // a replica lies while others crash or are cut off; may cost liveness, never safety
	alterings                // stored bytes of one replica change while others crash
	membership               // replicas join and leave while others crash
)

// lineupNames are the names of the lineup constants, in order.
var lineupNames = []string{"crashes", "liars", "mixed", "alterings", "membership"}

func (l lineup) String() string { return lineupNames[l] }

// lineups is indexed by half the seed, modulo its length.
var lineups = []lineup{liars, crashes, membership, mixed, alterings, membership}

func lineupOf(seed uint64) lineup { return lineups[seed/2%uint64(len(lineups))] }

// roundOf returns how many complete cycles through the line-ups, with both engines, precede a seed.
func roundOf(seed uint64) uint64 { return seed / 2 / uint64(len(lineups)) }

// engineOf returns the ordering engine of a seed: BFT for even seeds.
func engineOf(seed uint64) notation.Engine {
	if seed%2 == 0 {
		return notation.BFT
	}
	return notation.Raft
}

// byzantine reports whether a seed has a lying replica.
func byzantine(seed uint64) bool { return lineupOf(seed) == liars || lineupOf(seed) == mixed }

// schedule returns the faults of a seed, as a pure function of its arguments. Which replica leads at a given time is
// not deterministic, so repeating a seed repeats the faults but not necessarily the outcome.
func schedule(seed uint64, duration time.Duration, n nodes, engine notation.Engine) []fault {
	random := rand.New(rand.NewPCG(seed, 1)) //nolint:gosec // reproducible, not secret.
	// Use only two lies per seed, because a lie that deposes the liar would disable the lies that only a leader can
	// tell.
	told := []string{lies[random.IntN(len(lies))], lies[random.IntN(len(lies))]}
	two := len(n.replicas) >= 7 // with seven replicas, two can lie
	var faults []fault
	between := func(low, high time.Duration) time.Duration {
		return low + time.Duration(random.Int64N(int64(high-low)))
	}
	if lineupOf(seed) == membership {
		f := fault{Kind: member, At: between(300*time.Millisecond, 2*time.Second).Round(time.Millisecond),
			Choice: random.Uint64(), Change: changes[random.IntN(len(changes))]}
		f.Length, f.Target = duration-f.At, replicaTarget(random, n) // the replica that leaves
		f.Snapshot = f.Choice>>32%2 == 0
		faults = append(faults, f)
		n.replicas = append(slices.Clone(n.replicas), spare)
	}
	steadfast := engine == notation.BFT && byzantine(seed) // it lies throughout, and ordering must continue
	if steadfast {
		f := fault{Kind: lie, At: between(time.Second, 2*time.Second).Round(time.Millisecond), Choice: random.Uint64(),
			Target: liar, Lie: bftLies[roundOf(seed)%uint64(len(bftLies))]}
		f.Length = duration - f.At
		faults = append(faults, f)
		if two { // in half of the seeds both tell the same lie
			f.Target = accomplice
			if random.IntN(2) == 0 {
				f.Lie = bftLies[random.IntN(len(bftLies))]
			}
			faults = append(faults, f)
		}
	}
	for at := between(300*time.Millisecond, time.Second); at < duration-time.Second; at += between(200*time.Millisecond,
		2500*time.Millisecond) {
		f := fault{At: at.Round(time.Millisecond), Choice: random.Uint64()}
		f.Length = min(between(100*time.Millisecond, 4*time.Second), duration-at).Round(time.Millisecond)
		f.Target = target(random, n)
		if f.Kind = weighted(random, weightsOf[lineupOf(seed)]); f.Kind != kill && f.Kind != pause {
			f.Target = replicaTarget(random, n)
		}
		if steadfast && f.Kind == lie || steadfast && lineupOf(seed) == liars && at < 2*time.Second {
			continue
		}
		if steadfast && lineupOf(seed) == liars {
			f.Target = liar // only liars are allowed to have faults
			if two && f.Choice%2 == 0 {
				f.Target = accomplice
			}
		}
		switch f.Kind {
		case kill, pause, member:
		case partition:
			f.Shape = shapes[random.IntN(len(shapes))]
			f.Reset = random.IntN(2) == 0
		case slow:
			f.Delay = between(5*time.Millisecond, 250*time.Millisecond).Round(time.Millisecond)
		case point:
			f.Step = []string{"before ", "after "}[random.IntN(2)] + steps[random.IntN(len(steps))]
		case torn:
			f.Step = "before " + []string{"write", "logwrite"}[random.IntN(2)]
		case stall:
			f.Step = "before " + []string{"sync", "commit", "logsync"}[random.IntN(3)]
			f.Delay = between(10*time.Millisecond, 2*time.Second).Round(time.Millisecond)
		case clock:
			f.Delay = []time.Duration{-time.Hour, -30 * time.Second, -3 * time.Second, 3 * time.Second,
				30 * time.Second, 24 * time.Hour}[random.IntN(6)]
		case echo:
			f.Lie = "duplicate"
		case lie:
			f.Target, f.Lie = liar, told[random.IntN(len(told))]
		case disk:
			f.Step = "before " + []string{"write", "sync", "commit", "logwrite", "logsync", "certify"}[random.IntN(6)]
			f.Errno = []string{"ENOSPC", "EROFS", "EIO"}[random.IntN(3)]
		case alter:
			f.Target = damaged
			f.File = fileOf(seed)
			f.Stopped = random.IntN(2) == 0
		}
		faults = append(faults, f)
	}
	if lineupOf(seed) != liars && len(n.endorsers) > 0 {
		faults = append(faults, endorserFaults(seed, duration, n.endorsers)...)
	}
	slices.SortStableFunc(faults, func(a, b fault) int { return cmp.Compare(a.At, b.At) })
	return faults
}

// endorserFaults returns kills, pauses and partitions of endorsers. One in five strikes all endorsers of an
// organisation. They have a separate random stream, so that they do not displace the other faults of the seed.
func endorserFaults(seed uint64, duration time.Duration, endorsers [][]string) []fault {
	random := rand.New(rand.NewPCG(seed, 4)) //nolint:gosec // reproducible, not secret.
	between := func(lowMillis, highMillis int) time.Duration {
		return time.Duration(lowMillis+random.IntN(highMillis-lowMillis)) * time.Millisecond
	}
	var faults []fault
	for at := between(300, 3000); at < duration-time.Second; at += between(1000, 5000) {
		f := fault{At: at, Length: min(between(100, 3000), duration-at)}
		f.Kind = []kind{kill, pause, partition}[random.IntN(3)]
		if f.Kind == partition {
			f.Shape = []shape{unreachable, stale}[random.IntN(2)]
			f.Reset = random.IntN(2) == 0
		}
		targets := endorsers[random.IntN(len(endorsers))]
		if random.IntN(5) > 0 {
			targets = []string{targets[random.IntN(len(targets))]}
		}
		for _, id := range targets {
			f.Target = id
			faults = append(faults, f)
		}
	}
	return faults
}

// These scenarios work only over Raft. Over BFT a single liar cannot cause conflicting locks, and a joining replica
// passes different failpoints.
const (
	locks      = "conflicting-locks"
	killedJoin = "killed-join"
)

// snapshotJoin is a scenario in which a replica joins from a snapshot, and is killed at each of snapshotPoints, while
// another replica lies about its snapshot.
const snapshotJoin = "snapshot-join"

const scenarios = "stalled-disk, stalled-store, full-disk, full-log, read-only-disk, leader-death, " +
	"leader-silence, old-disk, " + killedJoin + ", " + snapshotJoin + ", " + locks

// scenario returns a schedule with a single fault, possibly repeated, so that its effect can be measured in isolation.
func scenario(name string, duration time.Duration) ([]fault, error) {
	f := fault{At: 2 * time.Second, Length: duration - 3*time.Second, Target: leader}
	switch name {
	case "stalled-disk": // the leader's log hangs: rule R3 ends it after 10 s
		f.Kind = stall
		f.Step = "before logsync"
		f.Delay = time.Hour
	case "stalled-store": // only the ledger's files hang, not the log
		f.Kind = stall
		f.Step = "before sync"
		f.Delay = time.Hour
	case "full-disk":
		f.Kind = disk
		f.Step = "before write"
		f.Errno = "ENOSPC"
	case "full-log":
		f.Kind = disk
		f.Step = "before logwrite"
		f.Errno = "ENOSPC"
	case "read-only-disk":
		f.Kind = disk
		f.Step = "before term"
		f.Errno = "EROFS"
	case "leader-death": // its connections are closed
		f.Kind, f.Length = kill, 2*time.Second
		return repeated(f, 5*time.Second, duration), nil
	case "leader-silence": // like a lost machine: its connections stay open but silent
		f.Kind, f.Length = silence, 5*time.Second
		return repeated(f, 8*time.Second, duration), nil
	case killedJoin: // by then there are some hundreds of blocks to fetch
		f.Kind = member
		f.Change = "add"
		f.Stopped = true
		f.At = duration / 2
		f.Length = duration - f.At
	case snapshotJoin:
		f.Kind = member
		f.Change = "replace"
		f.Stopped = true
		f.Snapshot = true
		f.At = duration / 3
		f.Length = duration - f.At
	case string(oldDisk):
		f.Kind, f.Length = oldDisk, 2*time.Second
	case locks:
		f.Kind = conflict
	default:
		return nil, fmt.Errorf("unknown scenario %q, want one of %s", name, scenarios)
	}
	return []fault{f}, nil
}

// repeated returns a schedule that repeats a fault at a fixed interval.
func repeated(f fault, every, duration time.Duration) []fault {
	var faults []fault
	for ; f.At+f.Length < duration; f.At += every {
		faults = append(faults, f)
	}
	return faults
}

// steps are the failpoints of services/ledger/internal/fault, which cannot be imported here. A name that the replica
// does not know fails the run.
var steps = []string{"append", "logwrite", "logsync", "apply", "cosign", "write", "sync", "commit", "publish",
	"certify", "reply"}

type weight struct {
	kind   kind
	weight int
}

// weightsOf gives the probability of each kind of fault, in per cent.
var weightsOf = map[lineup][]weight{
	crashes: {{kill, 20}, {point, 22}, {partition, 22}, {pause, 9}, {slow, 7}, {torn, 6}, {stall, 5}, {clock, 3},
		{disk, 4}, {echo, 2}},
	// A ledger of four replicas stays live with one faulty replica (F = 1), but not with two.
	liars:      {{lie, 70}, {slow, 15}, {clock, 5}, {stall, 10}},
	mixed:      {{lie, 45}, {kill, 16}, {point, 12}, {partition, 15}, {pause, 5}, {slow, 5}, {stall, 2}},
	alterings:  {{alter, 25}, {kill, 22}, {point, 16}, {partition, 17}, {pause, 7}, {slow, 6}, {torn, 4}, {stall, 3}},
	membership: {{kill, 26}, {point, 20}, {partition, 24}, {pause, 12}, {slow, 8}, {stall, 5}, {torn, 5}},
}

// changes are the possible changes of membership. The added replica belongs to the newcomer organisation, and joins
// the ledger before the change.
var changes = []string{"replace", "replace", "add", "remove", "add-remove"}

// fileOf returns the single kind of file that a seed alters. With several kinds, the first detected alteration would
// stop the replica before any packed files exist.
func fileOf(seed uint64) string { return files[roundOf(seed)%uint64(len(files))] }

// files are the kinds of file that can be altered.
var files = []string{"segment", "records", "raw vectors", "database", "log"}

// lies are the lies of package fault that are used over Raft. The lie "duplicate" only imitates a bad network.
var lies = []string{"equivocate", "higher-term", "bad-cosign", "double-sign", "withhold", "old-cosigns", "duplicate"}

// bftLies are the lies that are used over BFT, one per seed.
var bftLies = []string{"equivocate", "idle", "censor", "duplicate", "bad-vote", "withhold", "higher-term",
	"bad-cosign", "double-sign", "old-cosigns", "deny", "forge"}

// passedOver is the meter that is censored.
const passedOver = "meter-01"

func weighted(random *rand.Rand, list []weight) kind {
	roll := random.IntN(100)
	for _, w := range list {
		if roll -= w.weight; roll < 0 {
			return w.kind
		}
	}
	return kill
}

// target chooses a node. It favours the leader, whose loss has the largest effect.
func target(random *rand.Rand, n nodes) string {
	if random.IntN(5) == 0 {
		return n.others[random.IntN(len(n.others))]
	}
	return replicaTarget(random, n)
}

func replicaTarget(random *rand.Rand, n nodes) string {
	switch random.IntN(3) {
	case 0:
		return leader
	case 1:
		return follower
	default:
		return n.replicas[random.IntN(len(n.replicas))]
	}
}
