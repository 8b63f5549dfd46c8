// Package all registers every instrument of this repository with algorithms/instrument, with its simulator and its
// type test. For a new instrument, add an import here and in algorithms/builtin.
package all

import (
	_ "github.com/lacre-metrology/lacre/algorithms/energy/register"   // electricity meter
	_ "github.com/lacre-metrology/lacre/algorithms/interval/register" // interval meter
	_ "github.com/lacre-metrology/lacre/algorithms/ocmf/register"     // charging station that signs records
	_ "github.com/lacre-metrology/lacre/algorithms/speed/register"    // speed meter with loops in the road
)
