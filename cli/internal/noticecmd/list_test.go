package noticecmd

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
)

func TestAListOfInvalidRowsCostsWhatItsSizeSuggests(t *testing.T) {
	text := "meter,counter\n" + strings.Repeat("a,b\n", 3*maxInvalidRows)
	testmemory.Check(t, len(text), "more than 100000 rows name no measurement", func() error {
		_, err := parseList(text)
		return err
	})
}
