package sampled

import (
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

func TestSampled(t *testing.T) { t.Log(testtier.Sample(t, 3, 100), "repetitions") }

func TestHidden(t *testing.T) { t.Log(repetitions(t)) }

func repetitions(t *testing.T) int { return testtier.Sample(t, 5, 50) }
