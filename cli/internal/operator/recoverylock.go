package operator

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

func newRecoveryLock(a *base.App) *cobra.Command {
	var out string
	c := a.Reading(&cobra.Command{
		Use:   "lock CONFIG",
		Short: "Sign a stopped replica's last state, and generate its new keys",
		Long: `Reads the directory of a stopped replica and uses its cosigner key to sign a
lock that names three blocks: the newest that it cosigned, the newest that it
knows to be certified, and the newest that it stores. It also generates a new
cosigner key and a new log key next to the old ones, in files ending in
.next.pem. The ledger is not changed.`,
		Example: `  lacre recovery lock institute/nodes/replica-institute/config.yaml --out institute.lock`,
		Args:    base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if out == "" {
				return base.Usage("give --out FILE")
			}
			c, err := foldersync.LoadReplica(args[0])
			if err != nil {
				return err
			}
			e, err := foldersync.LockReplica(a, c, "omit the lock")
			if err != nil {
				return err
			}
			text, err := e.Encode()
			if err != nil {
				return err
			}
			if err := a.CreateFile(out, append(text, '\n')); err != nil {
				return err
			}
			lock, err := state.ParseRecoveryLock(e)
			if err != nil {
				return err
			}
			return a.Print(shownLock(lock), lockText(lock))
		},
	})
	c.Flags().StringVarP(&out, "out", "o", "", "new `file` to write")
	return c
}

// shownPoint identifies a block in the output.
type shownPoint struct {
	Height uint64 `json:"height"`
	Header string `json:"header"`
}

func shownLock(l *recordv1.RecoveryLock) any {
	point := func(p *recordv1.RecoveryPoint) *shownPoint {
		if p == nil {
			return nil
		}
		return &shownPoint{p.GetHeight(), fmt.Sprintf("%x", p.GetHeader())}
	}
	return struct {
		NodeID    string      `json:"node_id"`
		Locked    *shownPoint `json:"locked"`
		Certified *shownPoint `json:"certified"`
		Head      *shownPoint `json:"head"`
	}{l.GetNodeId(), point(l.GetLocked()), point(l.GetCertified()), point(l.GetHead())}
}

func lockText(l *recordv1.RecoveryLock) string {
	var b strings.Builder
	escape.Fprintf(&b, "replica    %s\n", l.GetNodeId())
	for _, p := range []struct {
		name  string
		point *recordv1.RecoveryPoint
	}{{"cosigned", l.GetLocked()}, {"certified", l.GetCertified()}, {"holds", l.GetHead()}} {
		if p.point == nil {
			escape.Fprintf(&b, "%-10s nothing\n", p.name)
			continue
		}
		escape.Fprintf(&b, "%-10s block %d, header %x\n", p.name, p.point.GetHeight(), p.point.GetHeader())
	}
	return b.String()
}
