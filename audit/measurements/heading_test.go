package measurements

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/approval"
)

// Release 0.6.0 guarded only the start of a heading. A value must still find its column in such a file.
func TestAnUnguardedHeadingKeepsItsColumn(t *testing.T) {
	const name = "net;-tare"
	c := NewCSV(io.Discard)
	if _, err := c.again([]byte(strings.Join(slices.Concat(leading, []string{name}, trailing), ","))); err != nil {
		t.Fatal(err)
	}
	var row Row
	row.Fields = []approval.Field{{Name: name}}
	if got := c.place(&row); !slices.Equal(got, []int{0}) {
		t.Errorf("the value is placed at %v, want the first column", got)
	}
}
