package statement

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
)

// Question describes a likely mistake in a statement that the ledger would accept. The drafter or signer is
// asked to confirm it.
type Question struct {
	Answer Answer
	About  string // subject of the statement
	Text   string
}

func (q Question) String() string {
	if q.About == "" {
		return q.Text
	}
	return q.About + ": " + q.Text
}

// Answer names the flag that answers a Question in advance.
type Answer string

// The answers.
const (
	OddDates          Answer = "odd-dates"
	SharedCertificate Answer = "shared-certificate"
	Unseen            Answer = "unseen"
	OddNumbers        Answer = "odd-numbers"
	OddTable          Answer = "odd-table"
	OddText           Answer = "odd-text"
	// OddDelay confirms a channel delay that is longer than the meter's sample period allows. Such a delay is usually
	// in the wrong unit and then biases every value, but slow filters can cause it too.
	OddDelay Answer = "odd-delay"
)

// farAway is the distance from now beyond which an effective time is probably a mistake.
const farAway = 366 * 24 * time.Hour

// OddTimes returns questions about implausible times in a statement.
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
			text := "should it take effect on %s, more than a year from today?"
			if isBrokenSeal(m) {
				text = "was the seal last seen intact on %s, more than a year from today?"
			}
			ask(text, notation.Time(at))
		}
	}
	return questions
}

// OddParameters returns questions about a sample rate, channels or parameters outside the ranges of a built-in
// instrument. For a module that is not built in, it uses the ranges of a built-in one with the same
// parameters and measured value. If m does not give the number of channels, it assumes two for their timing.
func OddParameters(m proto.Message, schemas Schemas) []Question {
	given, ok := m.(ranges.Statement)
	if !ok {
		return nil
	}
	sum, err := digest.FromBytes(given.GetAlgorithm())
	if err != nil {
		return nil
	}
	_, module := instrument.ByModule(sum)
	if module == nil {
		if schema, _ := schemas(sum); schema != nil {
			_, module = instrument.Like(schema.Definition())
		}
	}
	parameters := given.GetParameters()
	if module == nil || len(parameters) != len(module.Parameters) {
		return nil
	}
	var questions []Question
	if module.Warning != nil {
		if text := module.Warning(parameters); text != "" {
			questions = append(questions, Question{Answer: OddNumbers, Text: text})
		}
	}

	setting := ranges.Stated(given, 0)
	setting.Module = module.Digest
	if r, ok := m.(*recordv1.MeterRegistration); ok {
		setting.Channels = r.GetChannels()
	}
	if module.TimingWarning != nil {
		channels := cmp.Or(int(setting.Channels), 2)
		if text := module.TimingWarning(parameters, channels, setting.SampleRateMillihertz); text != "" {
			questions = append(questions, Question{Answer: OddDelay, Text: text})
		}
	}

	var doubts []string
	for _, e := range ranges.Exceeded(setting) {
		doubts = append(doubts, e.Text)
	}
	if len(doubts) == 0 {
		return questions
	}
	return append(questions, Question{Answer: OddNumbers, Text: fmt.Sprintf("%s: are the units right? Module %s %s "+
		"refuses every recording with such parameters", strings.Join(doubts, "; "), module.Name, module.Version)})
}
