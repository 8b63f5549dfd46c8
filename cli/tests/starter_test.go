package tests

import (
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

func TestANewModuleFollowsItsREADME(t *testing.T) {
	testtier.Integration(t)
	testneed.Packages(t, "clang-19", "lld-19")
	runScripts(t, []string{"testdata/starter/readme.txtar"})
}
