//go:build robustness

package api

import (
	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/snapshot"
)

// misinform falsifies the outcomes returned to a submitter, if the robustness suite makes this replica lie about
// them.
func (s *Server) misinform(measured []*ledgerv1.RecordOutcome) {
	for _, answer := range measured {
		switch {
		case fault.By(s.NodeID, fault.Deny):
			fault.Told(fault.Deny)
			answer.Accepted = false
			answer.Receipt = nil
			answer.Reason = string(reason.BadSignature)
		case fault.By(s.NodeID, fault.Forge):
			fault.Told(fault.Forge)
			answer.Receipt[len(answer.Receipt)/2] ^= 1
		}
	}
}

// falsify alters the snapshot that this replica sends, if the robustness suite makes it lie about that.
func (s *Server) falsify(stream snapshot.ServerStream) snapshot.ServerStream {
	if !fault.By(s.NodeID, fault.BadSnapshot) {
		return stream
	}
	fault.Told(fault.BadSnapshot)
	return falseSnapshot{stream}
}

// falseSnapshot reports a false digest at even heights. At odd heights it reports the true one, and sends false bytes.
type falseSnapshot struct{ snapshot.ServerStream }

func (f falseSnapshot) Send(r *replicav1.SnapshotResponse) error {
	if m := r.GetManifest(); m != nil && m.GetHeight()%2 == 0 {
		m.Digest[0] ^= 1
	}
	if data := r.GetData(); len(data) > 0 {
		data[len(data)/2] ^= 1
	}
	return f.ServerStream.Send(r)
}
