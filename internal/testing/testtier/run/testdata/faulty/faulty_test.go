package faulty

import (
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

func TestFails(t *testing.T) { t.Error("got 1, want 2") }

func TestMisplacedMark(t *testing.T) { t.Run("part", testtier.Integration) }

func TestCrashes(t *testing.T) {
	go panic("outside the test's goroutine")
	select {}
}
