// Package all registers every instrument of this repository with algorithms/instrument. Add an import here for a new
// instrument.
package all

import (
	_ "github.com/lacre-metrology/lacre/algorithms/energy/register"   // electricity meter
	_ "github.com/lacre-metrology/lacre/algorithms/interval/register" // interval meter
	_ "github.com/lacre-metrology/lacre/algorithms/ocmf/register"     // charging station that signs records
	_ "github.com/lacre-metrology/lacre/algorithms/speed/register"    // speed meter with loops in the road
)
