package keyuse

import (
	"io"
	"strconv"

	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// CSV returns a function that writes uses as CSV with a header row (RFC 4180, but with LF line endings). The caller
// must call the second function (flush) at the end.
func CSV(w io.Writer) (write func(*Use) error, flush func() error) {
	out := table.NewCSV(w, "kind", "holder", "key", "record", "height", "block_time", "subject", "counter", "detail",
		"statement")
	return func(u *Use) error {
		counter := ""
		if u.Counter > 0 {
			counter = strconv.FormatUint(u.Counter, 10)
		}
		return out.Row(u.Kind, u.Holder, u.Key, u.Record, u.Height, u.BlockTime, u.Subject, counter, u.Detail,
			u.Statement)
	}, out.Flush
}

// JSON returns a function that writes each use as a JSON object on its own
// line.
func JSON(w io.Writer) func(*Use) error {
	encoder := escape.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return func(u *Use) error { return encoder.Encode(u) }
}
