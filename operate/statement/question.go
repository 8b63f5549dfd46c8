package statement

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/notation"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Question is what is hardly meant in a statement, although the ledger takes it. Whoever drafts or
// signs it is asked first.
type Question struct {
	Answer Answer
	About  string // a subject
	Text   string
}

func (q Question) String() string {
	if q.About == "" {
		return q.Text
	}
	return q.About + ": " + q.Text
}

// Answer is the name of what says that it is meant all the same, such as a flag.
type Answer string

// The answers.
const (
	OddDates          Answer = "odd-dates"
	SharedCertificate Answer = "shared-certificate"
	Unseen            Answer = "unseen"
)

// farAway is how far from today a change hardly begins.
const farAway = 366 * 24 * time.Hour

// OddTimes asks about the times of a statement.
func OddTimes(m proto.Message, now time.Time) (questions []Question) {
	ask := func(format string, args ...any) {
		questions = append(questions, Question{Answer: OddDates, Text: fmt.Sprintf(format, args...)})
	}
	if v, ok := m.(interface{ GetVerification() *recordv1.Verification }); ok && v.GetVerification() != nil {
		if doubts := DoubtfulVerification(v.GetVerification(), now); len(doubts) > 0 {
			ask("are the verification's dates right? %s", strings.Join(doubts, "; "))
		}
	}
	if e, ok := m.(interface{ GetEffectiveAtUnixNano() int64 }); ok && e.GetEffectiveAtUnixNano() != 0 {
		if at := time.Unix(0, e.GetEffectiveAtUnixNano()); at.Sub(now).Abs() > farAway {
			text := "does it count from %s on, more than a year from today?"
			if isBrokenSeal(m) {
				text = "was the seal last seen intact on %s, more than a year from today?"
			}
			ask(text, notation.Time(at))
		}
	}
	return questions
}
