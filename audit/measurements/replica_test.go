package measurements_test

import (
	"testing"

	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
)

type replica struct{ *measurementstest.Replica }

func scales(t testing.TB) *replica { return &replica{measurementstest.Scales(t)} }
