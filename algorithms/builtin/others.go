//go:build !lacre_interval_only

package builtin

// The browser's checker for bill files is built without these instruments, to keep its download below 3 MB.
import (
	_ "github.com/lacre-metrology/lacre/algorithms/internal/energy/describe" // electricity meter
	_ "github.com/lacre-metrology/lacre/algorithms/internal/ocmf/describe"   // charging station that signs records
	_ "github.com/lacre-metrology/lacre/algorithms/internal/speed/describe"  // speed meter with loops in the road
)
