package register

import "github.com/lacre-metrology/lacre/algorithms/instrument"

func init() {
	i := meter()
	i.Simulator, i.TypeTest = instrument.NoSimulator, instrument.NoTypeTest
	instrument.Register(i)
}
