package command

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// answered is what a command line says to the questions before a statement is drafted or signed.
type answered struct{ oddDates, sharedCertificate, unseen bool }

func (q *answered) flags(f *pflag.FlagSet) {
	f.BoolVar(&q.oddDates, string(statement.OddDates), false, "go on if dates look mistaken")
	f.BoolVar(&q.sharedCertificate, string(statement.SharedCertificate), false,
		"go on if another meter has the same verification certificate")
	f.BoolVar(&q.unseen, string(statement.Unseen), false,
		"go on if it is not known which site and seal a verified meter has: you have seen them")
}

func (q *answered) given(a statement.Answer) bool {
	return map[statement.Answer]bool{statement.OddDates: q.oddDates, statement.SharedCertificate: q.sharedCertificate,
		statement.Unseen: q.unseen}[a]
}

// So many questions, and warnings of each kind, are shown; the rest are counted.
const (
	mostQuestions = 20
	mostWarnings  = 1000
)

// ask puts the questions that statements raise. Those that a flag answers are said as warnings; for
// the others somebody at the terminal answers, or the error names the flags.
func (a *app) ask(b batch.Batch, known *batch.Known, q *answered) error {
	questions, err := b.Questions(known, time.Now(), devnet.SimulatedCertificate)
	if err != nil {
		return err
	}
	return a.put(questions, q)
}

// put is ask for given questions.
func (a *app) put(questions []statement.Question, q *answered) error {
	var open, flags []string
	warnings := make(map[statement.Answer]int)
	for _, question := range questions {
		if q.given(question.Answer) || question.Answer == statement.OddNumbers && !a.onTerminal() {
			if warnings[question.Answer]++; warnings[question.Answer] <= mostWarnings {
				a.say("warning: %s", question)
			}
			continue
		}
		open = append(open, question.String())
		if flag := "--" + string(question.Answer); !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	for _, answer := range slices.Sorted(maps.Keys(warnings)) {
		if more := warnings[answer] - mostWarnings; more > 0 {
			a.say("warning: and %d more of the kind %s", more, answer)
		}
	}
	if len(open) == 0 {
		return nil
	}
	if more := len(open) - mostQuestions; more > 0 {
		open = append(open[:mostQuestions], fmt.Sprintf("and %d more", more))
	}
	text := strings.Join(open, "\n  ")
	if a.onTerminal() {
		question := plain("\n  " + text + "\nIs all of this intended? Type yes to go on: ")
		fmt.Fprintf(a.err, "%s", question) //nolint:errcheck // the answer is still read.
		yes, err := readYes(a.in)
		if err != nil || yes {
			return err
		}
		return usage("nothing was done: correct it, or answer yes")
	}
	return usage("%s\n       If this is intended, add %s", text, strings.Join(flags, " "))
}

// readYes reads one line and no byte behind it, which may be the answer to the next question.
func readYes(in io.Reader) (bool, error) {
	var line []byte
	for one := make([]byte, 1); len(line) < 256; {
		n, err := in.Read(one)
		if n == 1 && one[0] == '\n' || errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return false, err
		}
		line = append(line, one[:n]...)
	}
	return strings.EqualFold(strings.TrimSpace(string(line)), "yes"), nil
}
