package ledger

import (
	"bufio"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// backupStall is how long a client may read nothing before its connection is closed.
const backupStall = time.Minute

// backupHandler serves the backup of a running replica to the operator.
type backupHandler struct {
	ledger     *localLedger
	restricted func() bool // reports whether the network restricts who may read measurements
}

// ServeHTTP implements http.Handler.
func (h backupHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// A backup holds all measurements with their raw vectors, and this port does not authenticate its callers.
	caller, err := netip.ParseAddrPort(r.RemoteAddr)
	if h.restricted() && (err != nil || !caller.Addr().Unmap().IsLoopback()) {
		http.Error(w, "this network's measurements are not public: make the backup on the replica's machine, or forward "+
			"the port from there (ssh -L)", http.StatusForbidden)
		return
	}
	var have storage.Held
	for name, to := range map[string]*uint32{"have": &have.Segments, "packed": &have.Packed} {
		text := r.URL.Query().Get(name)
		if text == "" {
			continue
		}
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			http.Error(w, name+" is not a number of segments", http.StatusBadRequest)
			return
		}
		*to = uint32(n)
	}

	// A ledger that is restored without its newest certificates may be unable to prove its configurations.
	if err := h.ledger.archive.Flush(); err != nil {
		http.Error(w, "store the newest certificates: "+err.Error(), http.StatusServiceUnavailable)
		return
	}

	w.Header().Set("Content-Type", "application/x-tar")
	stream := &stalling{to: w, control: http.NewResponseController(w)}
	to := bufio.NewWriterSize(stream, backup.ChunkBytes)
	err = backup.Write(r.Context(), h.ledger.store, h.ledger.nodeID, h.ledger.dataDir, have, to)
	if err == nil {
		err = to.Flush()
	}
	if err != nil {
		h.ledger.log.WarnContext(r.Context(), "a backup was interrupted", "error", err)
		if !stream.begun {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		panic(http.ErrAbortHandler) // the client notices the truncated stream
	}
	h.ledger.log.InfoContext(r.Context(), "a backup was sent", "segments_left_out", have.Segments)
}

// backupGauge returns the metric that compares the last backup with the configuration in force.
func (s *Service) backupGauge(tlsKey string) *admin.Gauges {
	g := new(admin.Gauges)
	g.Gauge("lacre_ledger_backup_outdated",
		"1 if the last successful backup has a configuration that is unknown or not in force, otherwise 0.", nil,
		func(emit func(float64, ...string)) {
			config, err := state.GetConfig(s.ledger.store)
			if err != nil || config == nil {
				return
			}
			coverage := lastbackup.CoverageOf(tlsKey, config.Digest)
			emit(boolValue(coverage == lastbackup.Outdated || coverage == lastbackup.Unrecorded))
		})
	return g
}

// stalling is a writer that gives each write a separate deadline, so that the backup as a whole has no time limit.
type stalling struct {
	to      io.Writer
	control *http.ResponseController
	begun   bool // whether anything has been written
}

func (s *stalling) Write(b []byte) (int, error) {
	if err := s.control.SetWriteDeadline(time.Now().Add(backupStall)); err != nil {
		return 0, err
	}
	s.begun = true
	return s.to.Write(b)
}
