package measurementcmd

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// --follow retries when its replica is unreachable or shutting down, and stops when the replica refuses the request.
func TestAListThatFollowsOutlastsAReplicaThatStops(t *testing.T) {
	for name, c := range map[string]struct {
		err  error
		goes bool
	}{
		"gone":     {&rpcerror.Error{Code: codes.Unavailable}, true},
		"silent":   {&base.UnreachedError{Address: "127.0.0.1:1", Silent: true}, true},
		"stopping": {&rpcerror.Error{Code: codes.Unavailable, Reason: reason.NotReady}, true},
		"refused":  {&rpcerror.Error{Code: codes.PermissionDenied, Reason: reason.PermissionDenied}, false},
		"damaged":  {&rpcerror.Error{Code: codes.DataLoss, Reason: reason.DataLoss}, false},
	} {
		if isTransient(c.err) != c.goes {
			t.Errorf("%s: goes on is %v", name, !c.goes)
		}
	}
}
