package sampled

import (
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

func TestSampled(t *testing.T) { t.Log(testtier.Sample(t, 3, 100), "repetitions") }

func TestIntegration(t *testing.T) {
	testtier.Integration(t)
	t.Log(testtier.Sample(t, 5, 50), "repetitions")
}

func TestAtScale(t *testing.T) { testtier.Long(t) }
