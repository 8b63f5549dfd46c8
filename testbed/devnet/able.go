package devnet

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/operate/netdir"
)

// LacksError reports that a node is serving but degraded: a replica is not signing yet, or a gateway reaches too few
// endorsers.
type LacksError struct{ What string }

func (e *LacksError) Error() string { return e.What }

// WaitAble waits until all nodes, or all named nodes, are ready and not degraded: each replica signs, and each
// gateway reaches enough endorsers. Only then is it safe to restart the next machine. If a node is ready but
// degraded, the error is a *LacksError. For builds that do not report degradation, readiness is enough.
func (n *Network) WaitAble(ctx context.Context, ids ...string) error {
	err := n.directory().WaitAble(ctx, ids...)
	if lacks, ok := errors.AsType[*netdir.LacksError](err); ok {
		return fmt.Errorf("%w: %w", ctx.Err(), (*LacksError)(lacks))
	}
	return err
}
