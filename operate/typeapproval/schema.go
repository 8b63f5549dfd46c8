package typeapproval

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// ReadSchema reads a schema from a schema file or from an approval.
func ReadSchema(file string) (s approval.Schema, err error) {
	if e, err := statement.ReadDraft(file); err == nil && e.PayloadType == record.TypeApproval {
		terms, err := approval.Parse(e.Payload)
		if err != nil {
			return s, err
		}
		return terms.Schema, nil
	}
	text, err := userfile.ReadText(file)
	if err != nil {
		return s, err
	}
	if err := userfile.JSON(text, &s); err != nil {
		return s, err
	}
	for _, f := range slices.Concat(s.Parameters, s.Values) {
		if f.Unit == "" {
			return s, fmt.Errorf(`%q has no unit: give a unit, or "1" for a plain number`, f.Name)
		}
	}
	var wrong *reason.Error
	if err = s.Check(); errors.As(err, &wrong) {
		err = errors.New(wrong.Detail) // drop the reason code, which would blame a sender
	}
	return s, err
}

// Unscaled returns a question about the fields of a schema file that have no "scale". ReadSchema gives them
// the scale 0, which is wrong by a power of ten if the author forgot it. Unscaled returns nil for a file
// that ReadSchema refuses.
func Unscaled(file string) []statement.Question {
	if _, err := ReadSchema(file); err != nil { // the question would quote any amount of such a file
		return nil
	}
	type field struct {
		Name, Unit string
		Scale      *int
	}
	var s struct{ Parameters, Values []field }
	if text, err := userfile.ReadText(file); err != nil || filelimit.UnmarshalJSON(text, &s) != nil {
		return nil
	}
	var steps []string
	for _, f := range slices.Concat(s.Parameters, s.Values) {
		if f.Scale == nil {
			steps = append(steps, fmt.Sprintf("%q in steps of %s", f.Name, approval.Field{Unit: f.Unit}.Step()))
		}
	}
	if len(steps) == 0 {
		return nil
	}
	return []statement.Question{{Answer: statement.OddNumbers, About: file, Text: fmt.Sprintf(`"scale" is missing: does `+
		`the module count %s? If so, write "scale": 0`, strings.Join(steps, ", "))}}
}
