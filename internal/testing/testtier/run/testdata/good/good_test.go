package good

import (
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

func TestLong(t *testing.T) {
	testtier.Integration(t)
	t.Run("part", func(t *testing.T) { t.Log("the long test ran") })
}

func TestLongerName(t *testing.T) { t.Log("the quick test ran") }

func TestSkips(t *testing.T) { t.Skip("a program is missing") }
