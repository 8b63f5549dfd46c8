package web

import (
	"context"
	"errors"
	"io/fs"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/internal/text/redact"
)

// witnessed is what one witness from outside the network cosigned.
type witnessed struct {
	Name     string `json:"name"`
	TreeSize string `json:"tree_size"`
	Time     string `json:"time"`
}

// The files that the network's feeder publishes (docs/operate/witnesses.md).
const (
	witnessedFile = "checkpoint"
	policyFile    = "witnesses"
)

// witnesses lists the witnesses that cosigned the newest witnessed checkpoint. The second result is true if a quorum
// certified that checkpoint but the replicas do not prove that their ledger extends it. In that case the replicas are
// showing this site a different ledger from the one that they showed the witnesses.
func (s *Server) witnesses(ctx context.Context, bundle *trust.Bundle, shown []*checkpoint) (list []witnessed,
	contradicted bool) {
	list = []witnessed{}
	if s.witnessFiles == nil || s.onlyStamps() {
		return list, false
	}
	report, err := s.witnessReport(bundle)
	if err != nil {
		s.log.WarnContext(ctx, "cannot read the feeder's files", "error", err)
		return list, false
	}
	if report.Verdict != receipt.Verified {
		s.log.WarnContext(ctx, "cannot verify the witnessed checkpoint", "conclusion", report.Conclusion)
		return list, false
	}
	asked, continued := 0, false
	for _, c := range shown {
		if c.proven && c.extends && c.certificate.Checkpoint.Size >= report.Size {
			asked++
			if continued, _ = s.extends(ctx, c, report.Checkpoint); continued {
				break
			}
		}
	}
	if !continued {
		return list, asked > 1 // a single replica may just have become unreachable
	}
	for _, w := range report.Witnesses {
		if w.Cosigned {
			list = append(list, witnessed{Name: w.Name, TreeSize: decimal(report.Size), Time: unixText(w.AtUnix)})
		}
	}
	return list, false
}

// onlyStamps reports whether the directory is that of a feeder without witnesses. A wrong directory has no index.
func (s *Server) onlyStamps() bool {
	absent := func(name string) bool {
		_, err := fs.Stat(s.witnessFiles, name)
		return errors.Is(err, fs.ErrNotExist)
	}
	return absent(witnessedFile) && absent(policyFile) && !absent("timestamps/index")
}

func (s *Server) witnessReport(bundle *trust.Bundle) (*witness.Report, error) {
	text, err := fs.ReadFile(s.witnessFiles, witnessedFile)
	if err != nil {
		return nil, err
	}
	written, err := fs.ReadFile(s.witnessFiles, policyFile)
	if err != nil {
		return nil, err
	}
	policy, err := witness.ParsePolicy(string(written))
	if err != nil {
		return nil, redact.Error(err)
	}
	return witness.Verify(text, bundle, policy), nil
}
