package base

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/internal/connect/calltimeout"
)

// DefaultPatience is the default timeout for an unresponsive node.
const DefaultPatience = 30 * time.Second

// Patience is the --timeout flag. It limits the duration of a unary call, and the idle time (not the total duration)
// of a stream.
type Patience struct{ Wait time.Duration }

// Flags declares --timeout.
func (p *Patience) Flags(c *cobra.Command) {
	DurationVar(c.Flags(), &p.Wait, "timeout", DefaultPatience, "how long to wait for a node that does not answer")
}

// Limit returns the timeout. Commands without the flag use DefaultPatience.
func (p *Patience) Limit() (time.Duration, error) {
	if p.Wait < 0 {
		return 0, Usage("--timeout is %s, want more than 0, such as 30s", p.Wait)
	}
	if p.Wait == 0 {
		return DefaultPatience, nil
	}
	return p.Wait, nil
}

// UnreachedError reports that a node could not be reached, so its answer is unknown.
type UnreachedError = calltimeout.UnreachedError

// Unreached reports whether err means that the node did not respond.
func Unreached(err error) bool { return calltimeout.Unreached(err) }
