package drafting

import (
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
)

// A LostDoubt is a doubt that ended with a new version of the parameters, although that version had to carry it.
type LostDoubt struct {
	Doubted uint64 `json:"doubted_statement"` // number in the meter's history
	EndedBy uint64 `json:"ended_by_statement"`
	Reason  string `json:"reason"` // of the doubt
	// Copy reports that the new version changes nothing on which a value depends. Otherwise its drafter could not see
	// the doubt.
	Copy     bool     `json:"copy"`
	From     string   `json:"from"` // RFC 3339; the first capture time that is no longer in doubt
	Text     string   `json:"text"`
	Commands []string `json:"commands"` // put the captures in doubt again
}

// LostDoubts returns the doubts that the meter's parameters may have lost, oldest first.
func (l *MeterLife) LostDoubts() ([]LostDoubt, error) {
	t, err := timeline.New(l.Stated())
	if err != nil {
		return nil, err
	}
	lost := []LostDoubt{}
	for _, h := range t.Losses() {
		lost = append(lost, LostDoubt{
			Doubted:  h.From.Number,
			EndedBy:  h.To.Number,
			Reason:   h.Reason(),
			Copy:     h.Copy,
			From:     notation.Moment(h.Lost[0].GetFromUnixNano()),
			Text:     h.Loss(),
			Commands: h.Commands(l.ID),
		})
	}
	return lost, nil
}
