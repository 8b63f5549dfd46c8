package web

import (
	"context"
	"net/http"
	"slices"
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
	Verdict     string            `json:"verdict"`      // one of the states below
	Compared    *compared         `json:"compared,omitempty"`
	Replicas    []replicaStanding `json:"replicas"`
	Cosigners   []cosigner        `json:"cosigners"` // cosigners of the newest checkpoint
	Witnesses   []witnessed       `json:"witnesses"` // witnesses from outside the network
	Timestamp   *stamp            `json:"timestamp,omitempty"`
}

// States of a replica. The overall verdict is the worst state among "same", "silent" and "different".
const (
	same      = "same"      // it has the same ledger as the majority
	different = "different" // it has a different ledger, or no quorum signed its checkpoint
	silent    = "silent"    // it did not answer
	notAsked  = "not asked" // this site does not know its address
)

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
		if i := slices.IndexFunc(shown, func(c *checkpoint) bool { return c.nodeID == row.NodeID }); i >= 0 {
			shown[i].describe(&row)
		}
		result.Replicas = append(result.Replicas, row)
	}
	result.Verdict = verdict(result.Replicas)
	if result.Timestamp, err = s.newestStamp(); err != nil {
		s.log.WarnContext(ctx, "cannot read the index of the time stamps", "error", err)
	}
	var contradicted bool
	if result.Witnesses, contradicted = s.witnesses(ctx, history.Trust, shown); contradicted {
		result.Verdict = different
	}
	return result, nil
}

// verdict returns the worst state among the replicas that were asked.
func verdict(replicas []replicaStanding) string {
	for _, worst := range []string{different, silent, same} {
		if slices.ContainsFunc(replicas, func(r replicaStanding) bool { return r.State == worst }) {
			return worst
		}
	}
	return silent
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
	case c.certificate == nil:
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
