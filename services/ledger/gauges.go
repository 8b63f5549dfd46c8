package ledger

import (
	"io/fs"
	"math"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// values emits a metric's values, with their labels.
type values = func(emit func(value float64, labels ...string))

// one returns a metric with a single value.
func one[T uint32 | uint64 | int | int64 | float64](read func() T) values {
	return func(emit func(float64, ...string)) { emit(float64(read())) }
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// gauges returns the metrics that are read from state the replica already holds.
func (s *Service) gauges() *admin.Gauges {
	g := new(admin.Gauges)
	s.ledgerGauges(g)
	s.orderingGauges(g)
	s.networkGauges(g)
	s.diskGauges(g)
	return g
}

func (s *Service) ledgerGauges(g *admin.Gauges) {
	g.Gauge("lacre_ledger_applied_height_blocks", "Height of the newest applied block.", nil,
		one(func() uint64 { return s.ledger.machine.Head().Block.Height }))
	g.Gauge("lacre_ledger_fetching_to_height_blocks",
		"Target height of the current block fetch from other replicas; 0 if no fetch is in progress.", nil,
		one(func() uint64 { return s.ledger.machine.Goal() }))
	g.Gauge("lacre_ledger_history_from_height_blocks",
		"Oldest block that this replica can serve; above 0 while it lacks the history behind its snapshot.", nil,
		one(func() uint64 { return s.ledger.store.Base().Height }))
	g.Gauge("lacre_ledger_history_fetched_height_blocks",
		"Height up to which the history behind a snapshot has been fetched; 0 on a full copy.", nil, one(s.joiner.fetched))
	g.Gauge("lacre_ledger_certified_height_blocks", "Height of the newest certified block.", nil,
		one(func() uint64 { return s.ledger.collector.Newest().Block.Height }))
	g.Gauge("lacre_ledger_uncertified_blocks", "Applied blocks without a certificate.", nil, one(func() uint64 {
		certified := s.ledger.collector.Newest().Block.Height // read before the head, which only grows
		return s.ledger.machine.Head().Block.Height - certified
	}))
	g.Gauge("lacre_ledger_tree_records", "Log records applied on this replica.", nil,
		one(func() uint64 { return s.ledger.machine.Head().Block.Size }))
	g.Gauge("lacre_ledger_certified_time_seconds",
		"Latest certified time according to the cosigners' clocks, in seconds since the epoch.", nil,
		one(func() float64 { return float64(certifiedUnixNano(s.ledger.collector.Fresh())) / 1e9 }))
	g.Gauge("lacre_ledger_clock_offset_seconds",
		"This replica's clock minus the median clock of the other cosigners, by their newest time stamps.", nil,
		one(func() float64 { return time.Duration(s.readiness.offset.offset.Load()).Seconds() }))
	g.Gauge("lacre_ledger_stands_still", "1 while certification is stalled, otherwise 0.", nil,
		one(func() float64 { return boolValue(s.readiness.standstill.stands.Load()) }))
	g.Gauge("lacre_ledger_spare_replicas",
		"Number of further replica failures that certification can tolerate; negative while it is stalled.", nil,
		func(emit func(float64, ...string)) {
			if spare := s.readiness.standstill.spare.Load(); spare != nil {
				emit(float64(*spare))
			}
		})
	g.Gauge("lacre_ledger_takes_part",
		"1 if a replica can take part in ordering and certifying, as observed here, otherwise 0.", []string{"replica"},
		func(emit func(float64, ...string)) {
			if judged := s.readiness.standstill.judged.Load(); judged != nil {
				for id, p := range *judged {
					emit(boolValue(p == ledgerv1.Participation_PARTICIPATION_ACTIVE), id)
				}
			}
		})
	g.Gauge("lacre_ledger_signs_from_height_blocks",
		"Height at which this replica resumes signing; +Inf until enough peers have responded, 0 while it is signing.", nil,
		one(func() float64 {
			if from := s.ledger.signsFrom(); from < math.MaxUint64 {
				return float64(from)
			}
			return math.Inf(1)
		}))
	g.Gauge("lacre_ledger_cosigner_height_blocks",
		"Newest block for which a replica's cosignature was seen here.", []string{"replica"},
		s.cosigners(func(c *ledgerv1.Cosigner) uint64 { return c.GetHeight() }))
	g.Gauge("lacre_ledger_cosigner_time_seconds",
		"Newest time stamp of a replica's cosignatures seen here, in seconds since the epoch; 0 for none.",
		[]string{"replica"}, s.cosigners(func(c *ledgerv1.Cosigner) uint64 { return c.GetTimestampUnix() }))
}

func (s *Service) orderingGauges(g *admin.Gauges) {
	g.Gauge("lacre_ledger_raft_leader", "1 if this replica is the leader, otherwise 0.", nil,
		one(func() float64 { return boolValue(s.orderer.engine.IsLeader()) }))
	g.Gauge("lacre_ledger_raft_leader_known", "1 if this replica knows a leader, otherwise 0.", nil,
		one(func() float64 {
			_, known := s.orderer.engine.Leader()
			return boolValue(known)
		}))
	g.Gauge("lacre_ledger_raft_applied_index", "Index of the newest applied entry.", nil,
		one(func() uint64 { return s.ledger.machine.AppliedIndex() }))
	g.Counter("lacre_ledger_bad_proposals_total", "Proposals that were applied as an empty block.", nil,
		one(func() uint64 { return s.ledger.machine.BadProposals() }))
	g.Gauge("lacre_ledger_queued_submissions", "Submissions waiting for a proposal.", nil, one(func() float64 {
		submissions, _ := s.orderer.cutter.Queued()
		return float64(submissions)
	}))
	g.Gauge("lacre_ledger_queued_bytes", "Bytes of queued and in-flight submissions.", nil,
		one(func() float64 {
			_, bytes := s.orderer.cutter.Queued()
			return float64(bytes)
		}))
}

func (s *Service) networkGauges(g *admin.Gauges) {
	g.Counter("lacre_ledger_configurations_total",
		"Number of network configurations, including the genesis configuration.", nil,
		func(emit func(float64, ...string)) {
			if config, err := state.GetConfig(s.ledger.store); err == nil && config != nil {
				emit(float64(config.Message.GetHeader().GetSequence()))
			}
		})
	g.Counter("lacre_ledger_node_registrations_total",
		"Registrations of an organisation's nodes on the ledger, including TLS key changes.", []string{"organisation"},
		s.nodes(func(n *statev1.Node) uint64 {
			if n.GetRevoked() {
				return n.GetLast().GetSequence() - 1 // the last statement is the revocation
			}
			return n.GetLast().GetSequence()
		}))
	g.Counter("lacre_ledger_node_revocations_total",
		"Revocations of an organisation's nodes on the ledger.", []string{"organisation"},
		s.nodes(func(n *statev1.Node) uint64 {
			if n.GetRevoked() {
				return 1
			}
			return 0
		}))
}

func (s *Service) diskGauges(g *admin.Gauges) {
	space := func(of func(free, total uint64) uint64) values {
		return func(emit func(float64, ...string)) {
			if free, total, err := durable.Space(s.ledger.dataDir); err == nil { // a metric that cannot be read is absent
				emit(float64(of(free, total)))
			}
		}
	}
	g.Gauge("lacre_ledger_disk_free_bytes", "Free bytes of the data directory's file system.", nil,
		space(func(free, _ uint64) uint64 { return free }))
	g.Gauge("lacre_ledger_disk_size_bytes", "Size in bytes of the data directory's file system.", nil,
		space(func(_, total uint64) uint64 { return total }))
	g.Gauge("lacre_ledger_disk_bytes",
		"Bytes on disk, by kind: records (including raw vectors in unpacked segments), raw vectors, index and state, "+
			"ordering log.",
		[]string{"part"}, func(emit func(float64, ...string)) {
			for part, bytes := range diskBytes(&Config{DataDir: s.ledger.dataDir}) {
				emit(bytes, part)
			}
		})
	g.Gauge("lacre_ledger_packed_segments", "Full segments of records and raw vectors that are packed.", nil,
		one(func() uint32 { return s.ledger.store.Packed() }))
	g.Gauge("lacre_ledger_cold_segments", "Packed segments whose raw vectors are in cold storage.", nil,
		one(func() uint32 { return s.ledger.store.ColdSegments() }))
	g.Gauge("lacre_ledger_cold_bytes", "Bytes of raw vectors in cold storage.", nil,
		one(func() float64 { return float64(s.ledger.store.ColdBytes()) }))
	g.Gauge("lacre_ledger_cold_records", "Records in cold storage.", nil,
		one(func() float64 { return float64(s.ledger.store.ColdRecords()) }))
	g.Gauge("lacre_ledger_cold_record_bytes", "Bytes of records in cold storage, with their certificates.", nil,
		one(func() float64 { return float64(s.ledger.store.ColdRecordBytes()) }))
	g.Gauge("lacre_ledger_cold_cache_bytes", "Bytes of records from cold storage that are cached in memory.", nil,
		one(func() int { return s.ledger.store.ColdCacheBytes() }))
	// On a partial replica, the store that uses cold storage is that of the history, which background maintains.
	g.Gauge("lacre_ledger_cold_unreachable", "1 while cold storage cannot be reached, otherwise 0.", nil,
		one(func() float64 { return boolValue(s.background.ledger.coldCheck.unreachable()) }))
	g.Gauge("lacre_ledger_cold_damaged_objects", "Objects that are missing or altered, until repaired.", nil,
		one(func() int {
			store := s.background.ledger.store
			return len(store.DamagedRecords()) + len(store.DamagedRawVectors())
		}))
	g.Counter("lacre_ledger_cold_damage_total", "Objects that were found missing or altered, even if repaired.", nil,
		one(func() uint64 { return s.background.ledger.store.ColdDamageFound() }))
	checked := func(f func(*coldCheck) float64) func(func(float64, ...string)) {
		return func(emit func(float64, ...string)) {
			if c := s.background.ledger.coldCheck; c != nil {
				emit(f(c))
			}
		}
	}
	g.Gauge("lacre_ledger_cold_unreadable_objects", "Objects that cold storage repeatedly fails to return.", nil,
		checked(func(c *coldCheck) float64 { return float64(c.unreadable.Load()) }))
	g.Gauge("lacre_ledger_cold_check_completed_timestamp_seconds", "End of the last pass over cold storage, or 0.", nil,
		checked(func(c *coldCheck) float64 { return float64(c.pass.Load().Completed) }))
	g.Gauge("lacre_ledger_cold_check_overdue", "1 while a pass takes longer than cold.check_period, otherwise 0.", nil,
		checked(func(c *coldCheck) float64 { return boolValue(time.Since(c.pass.Load().Started) > c.period) }))
	g.Gauge("lacre_ledger_expired_segments", "Packed segments whose raw vectors expired and were dropped.", nil,
		one(func() uint32 { return s.ledger.store.DroppedSegments() }))
	g.Gauge("lacre_ledger_disk_refuses_writes", refusesWritesHelp, nil, one(func() float64 { return 0 }))
}

const refusesWritesHelp = "1 while the replica is not serving because its disk is not writable, otherwise 0."

// nodes sums a number over the registered nodes of each organisation. The sums come from the state, so they survive
// a restart and include what happened meanwhile. An organisation without nodes reports 0, so that an alert notices
// its first node.
func (s *Service) nodes(number func(*statev1.Node) uint64) values {
	return func(emit func(float64, ...string)) {
		sums, err := sumNodes(s.ledger, number)
		if err != nil {
			s.log.Error("the registered nodes cannot be read", "error", err)
			return
		}
		for organisation, sum := range sums {
			emit(float64(sum), organisation)
		}
	}
}

func sumNodes(l *localLedger, number func(*statev1.Node) uint64) (map[string]uint64, error) {
	config, err := state.GetConfig(l.store)
	if err != nil || config == nil {
		return nil, err
	}
	sums := make(map[string]uint64)
	for _, o := range config.Message.GetOrganisations() {
		sums[o.GetId()] = 0
	}
	ids, err := l.registered()
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		node, err := state.GetNode(l.store, id)
		if err != nil {
			return nil, err
		}
		sums[node.GetOrganisation()] += number(node)
	}
	return sums, nil
}

// cosigners returns a metric with one value for each replica in the configuration.
func (s *Service) cosigners(value func(*ledgerv1.Cosigner) uint64) values {
	return func(emit func(float64, ...string)) {
		list, err := s.servers.api.Cosigners()
		if err != nil {
			s.log.Error("the configuration cannot be read", "error", err)
			return
		}
		for _, c := range list {
			emit(float64(value(c)), c.GetNodeId())
		}
	}
}

// diskBytes sums the file sizes by part. It skips files that vanish meanwhile.
func diskBytes(c *Config) map[string]float64 {
	sums := map[string]float64{"records": 0, "raw_vectors": 0, "index": 0, "raft": 0}
	add := func(dir string, partOf func(name string) string) {
		_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return nil //nolint:nilerr // unreadable entries are skipped.
			}
			if info, err := entry.Info(); err == nil {
				sums[partOf(entry.Name())] += float64(info.Size())
			}
			return nil
		})
	}
	add(c.StoreDir(), func(name string) string {
		switch filepath.Ext(name) {
		case ".seg", ".rec":
			return "records"
		case ".raw":
			return "raw_vectors"
		default:
			return "index"
		}
	})
	add(c.RaftDir(), func(string) string { return "raft" })
	return sums
}
