package web

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
)

// freshFor is how long responses about the newest block are cached.
const freshFor = 5 * time.Second

// routesLedger registers the API of the ledger page.
func (s *Server) routesLedger(mux *http.ServeMux) {
	mux.Handle("GET /api/ledger", s.answers(freshFor, func(r *http.Request) (any, error) {
		return s.standing(r.Context())
	}))
	mux.Handle("GET /api/events", s.answers(time.Minute, func(r *http.Request) (any, error) {
		return s.events(r.Context())
	}))
	mux.Handle("GET /api/canaries", s.answers(time.Minute, func(r *http.Request) (any, error) {
		return s.canaries(r.Context())
	}))
	mux.Handle("GET /api/computed", s.answers(10*time.Minute, func(*http.Request) (any, error) { return s.computed() }))
}

// standing reports whether all replicas have the same ledger.
type standing struct {
	Network     string            `json:"network"`      // the log's origin
	NetworkID   string            `json:"network_id"`   // digest of the genesis configuration
	TrustDigest string            `json:"trust_digest"` // digest of the bundle that /api/trust serves
	Quorum      uint32            `json:"quorum"`       // signatures required on a checkpoint
	Ordering    notation.Engine   `json:"ordering"`     // the ordering engine
	Verdict     string            `json:"verdict"`      // same, silent, different or undecided
	Compared    *compared         `json:"compared,omitempty"`
	Replicas    []replicaStanding `json:"replicas"`
	Cosigners   []cosigner        `json:"cosigners"` // cosigners of the newest checkpoint
	Witnesses   []witnessed       `json:"witnesses"` // witnesses from outside the network
	Timestamp   *stamp            `json:"timestamp,omitempty"`
}

// States of a replica.
const (
	same      = "same"      // it has the same ledger as the majority
	different = "different" // it has a different ledger, or no quorum signed its checkpoint
	silent    = "silent"    // it did not answer
	notAsked  = "not asked" // this site does not know its address
)

// undecided is the verdict if no replica differs, but fewer than a quorum answered.
const undecided = "unknown"

// compared is the newest tree that all responding replicas have.
type compared struct {
	TreeSize string `json:"tree_size"`
	RootHash string `json:"root_hash"` // as in the checkpoint
}

// replicaStanding is a replica of the configuration in force, and its newest checkpoint.
type replicaStanding struct {
	NodeID       string `json:"node_id"`
	Organisation string `json:"organisation"`
	State        string `json:"state"`
	TreeSize     string `json:"tree_size,omitempty"`
	RootHash     string `json:"root_hash,omitempty"` // root hash of the replica's newest checkpoint
	Time         string `json:"time,omitempty"`      // time of the newest checkpoint, by the cosigners' clocks
	Cosigners    int    `json:"cosigners,omitempty"`
}

type cosigner struct {
	NodeID string `json:"node_id"`
	Time   string `json:"time"`
}

func (s *Server) standing(ctx context.Context) (*standing, error) {
	history, err := s.history(ctx)
	if err != nil {
		return nil, err
	}
	shown := s.checkpoints(ctx)
	common := s.compare(ctx, shown)
	config := history.InForce()
	result := &standing{Network: config.Origin(), NetworkID: s.ledger.NetworkID().String(),
		TrustDigest: history.Trust.Digest().String(), Quorum: config.Message.GetQuorum(), Cosigners: cosigners(shown),
		Ordering: notation.Engine(config.Message.GetOrdering())}
	if common != nil {
		result.Compared = &compared{TreeSize: decimal(common.Size), RootHash: rootText(*common)}
	}
	for _, replica := range config.Message.GetReplicas() {
		row := replicaStanding{NodeID: replica.GetNodeId(), Organisation: replica.GetOrganisation(), State: notAsked}
		row.fill(shown)
		result.Replicas = append(result.Replicas, row)
	}
	result.Verdict = verdict(result.Replicas, result.Quorum)
	if result.Timestamp, err = s.newestStamp(); err != nil {
		s.log.WarnContext(ctx, "cannot read the index of the time stamps", "error", err)
	}
	var contradicted bool
	if result.Witnesses, contradicted = s.witnesses(ctx, history.Trust, shown); contradicted {
		result.Verdict = different
	}
	return result, nil
}

// fill describes the response that the replica itself sent, at whichever address. Among several responses, a different
// ledger takes precedence.
func (r *replicaStanding) fill(shown []*checkpoint) {
	for _, c := range shown {
		switch {
		case c.nodeID == r.NodeID && r.State != different:
			c.describe(r)
		case c.expectedID == r.NodeID && r.State == notAsked:
			r.State = silent
		}
	}
}

// verdict summarises the states of the replicas. Both same and silent mean that a quorum has the same ledger.
func verdict(replicas []replicaStanding, quorum uint32) string {
	count := map[string]uint32{}
	for _, r := range replicas {
		count[r.State]++
	}
	switch {
	case count[different] > 0:
		return different
	case count[same] < quorum:
		return undecided
	case count[silent] > 0:
		return silent
	}
	return same
}

// cosigners returns the cosigners of the newest proven checkpoint.
func cosigners(shown []*checkpoint) []cosigner {
	list := []cosigner{}
	var newest *checkpoint
	for _, c := range shown {
		if c.proven && (newest == nil || c.height > newest.height) {
			newest = c
		}
	}
	if newest == nil {
		return list
	}
	for _, signed := range newest.certificate.Cosignatures {
		list = append(list, cosigner{NodeID: signed.Name[strings.LastIndex(signed.Name, "/")+1:],
			Time: unixText(signed.TimestampUnix)})
	}
	return list
}

func (c *checkpoint) describe(row *replicaStanding) {
	switch {
	case c.certificate == nil || c.unanswered:
		row.State = silent
		return
	case c.proven && c.extends:
		row.State = same
	default:
		row.State = different
	}
	row.TreeSize = decimal(c.certificate.Checkpoint.Size)
	row.RootHash = rootText(c.certificate.Checkpoint)
	row.Time = unixText(c.certificate.MedianTime())
	row.Cosigners = len(c.certificate.Cosignatures)
}

func decimal(n uint64) string { return strconv.FormatUint(n, 10) }

func unixText(seconds uint64) string { return time.Unix(int64(seconds), 0).UTC().Format(time.RFC3339) }
