package metering_test

import (
	"fmt"
	"maps"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/audit/bills"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
)

// This file sends a household's files as users do, and asks for bills.

// The kinds of user. After a refusal, each adds the true answer for a flag that the refusal names, and tries again.
const (
	startsWithoutFlags = "the user starts without flags"
	startsWithTruth    = "the user starts with some true flags"
	contradictsFile    = "the user insists on a flag that contradicts the file"
)

// A trial is one household's use of the commands, and its outcome.
type trial struct {
	*household
	seed       uint64
	user       string
	meters     []*signingMeter
	transcript strings.Builder

	files         int
	readAtOnce    int // files that needed no flag
	attempts      attempts
	refusal       error // the last one that the user could not settle
	readInFull    bool  // every measured interval is billed
	mustBeRead    bool
	completeBills int
	fault         *fault
}

func runTrial(seed uint64) *trial {
	t := &trial{household: newHousehold(seed), seed: seed}
	t.user = pick(t.household, startsWithoutFlags, startsWithoutFlags, startsWithTruth, contradictsFile)
	if t.user == contradictsFile && len(t.contradictions) == 0 {
		t.user = startsWithTruth
	}
	parameters := interval.TypicalParameters()
	parameters[interval.ParameterLength] = int64(t.length / time.Minute)
	if t.quantity != power && t.quirk("one count is a watt-hour", 5) {
		parameters[interval.ParameterConstant] = 1000
	}
	for i := range 2 {
		t.meters = append(t.meters, &signingMeter{index: i, parameters: parameters,
			importer: metering.NewImporter(parameters)})
	}
	t.logf("interval_length=%v, meter_constant=%d, %s in %s from %v; %s", t.length,
		parameters[interval.ParameterConstant], t.quantity, t.unit, t.start, t.user)

	n := len(t.slots)
	ranges := [][2]int{{0, n}}
	if t.quirk("two files adjoin or overlap", 6) {
		cut := 2 + t.IntN(n-3)
		earlier := [2]int{0, cut + t.IntN(n-cut)}
		later := [2]int{cut, n}
		ranges = pick(t.household, [][2]int{earlier, later}, [][2]int{later, earlier})
	}
	for _, r := range ranges {
		t.sendAndCheck(t.download(r[0], r[1], t.mishaps))
	}
	if len(t.mishaps) > 0 && t.quirk("a later file has all measured values", 2) {
		t.sendAndCheck(t.download(0, n, nil))
	}
	// Gaps can hide the length of the intervals, and a part of the repeated hour can be ambiguous.
	t.mustBeRead = t.user != contradictsFile && len(t.mishaps) == 0 && !t.hourRepeats && !t.mayLeaveGaps()
	if asksAboutPoint(t.refusal) && t.answers["--renumbered"] != nil {
		t.mustBeRead = false // the flag has confirmed the renumbering, so the user would have to edit the file
	}
	if t.mustBeRead && !t.readInFull && t.fault == nil {
		t.fault = &fault{"a sound file is not read", fmt.Sprint("the last refusal: ", t.refusal)}
	}
	return t
}

func (t *trial) logf(format string, args ...any) { fmt.Fprintf(&t.transcript, format+"\n", args...) }

// sendAndCheck writes a file, sends it for each meter that it has rows of, and checks the bills.
func (t *trial) sendAndCheck(rows []row) {
	if t.fault != nil {
		return
	}
	defer func() {
		if cause := recover(); cause != nil {
			t.fault = &fault{"there is a panic", fmt.Sprintf("%v\n%s", cause, debug.Stack())}
		}
	}()
	t.beforeLaterFile(rows)
	if t.fault != nil {
		return
	}
	t.files++
	files := t.write(rows, "")
	for _, m := range t.meters {
		if slices.ContainsFunc(rows, func(r row) bool { return r.meter == m.index && r.state < blank }) {
			t.send(m, files, t.answersAboutPeriod(m, rows))
		}
	}
	t.fault = t.checkBills()
	if t.addLengthUnit != nil {
		t.addLengthUnit()
		t.addLengthUnit = nil
		t.sendAndCheck(rows)
	}
}

// answersAboutPeriod returns the arguments that dismiss the period of the document, if the rows have only one interval
// of a meter. Nothing then shows that the period is not the length of a row, so the command must ask.
func (t *trial) answersAboutPeriod(m *signingMeter, rows []row) []string {
	intervals := make(map[int]bool)
	for _, r := range rows {
		if r.meter == m.index {
			intervals[r.index] = true
		}
	}
	if t.periodColumn == "" || len(intervals) != 1 {
		return nil
	}
	return []string{"--ignore-column", t.periodColumn}
}

// send runs the command until it succeeds, or until the user has no answer to its refusal. aboutPeriod is the result
// of answersAboutPeriod.
func (t *trial) send(m *signingMeter, files []metering.File, aboutPeriod []string) {
	if t.replaced {
		t.answer("--meter-number", t.meterNumbers[m.index])
	}
	args := t.firstArguments()
	given := len(args)
	t.attempts.files++
	for {
		var messages strings.Builder
		vectors, err := m.importer.ImportFiles(args, files, signingTime, &messages)
		if err != nil {
			if answer := t.answerTo(err, args); answer != nil {
				args = slices.Concat(args, answer)
				continue
			}
			if aboutPeriod != nil && strings.Contains(err.Error(), "--ignore-column") {
				args = slices.Concat(args, aboutPeriod)
				aboutPeriod = nil
				continue
			}
			t.refusal = err
			fmt.Fprintln(&messages, err)
		} else if len(args) == 0 {
			t.readAtOnce++
		}
		if err == nil {
			t.attempts.addRead(len(args) > given)
		}
		t.logf("$ lacre meter send %s%s%s\n%s", m.id(), recordingFlags(files), forShell(args), &messages)
		for _, vector := range vectors {
			m.measure(vector)
		}
		return
	}
}

func (t *trial) firstArguments() (args []string) {
	if t.user == startsWithoutFlags {
		return nil
	}
	if t.user == contradictsFile {
		args = pick(t.household, t.contradictions...)
	}
	for _, flag := range slices.Sorted(maps.Keys(t.answers)) {
		if answer := t.answers[flag]; !slices.Contains(args, answer[0]) && t.IntN(2) == 0 {
			args = slices.Concat(args, answer)
		}
	}
	return args
}

var flagName = regexp.MustCompile(`--[a-z-]+`)

// answerTo returns the true arguments for the first flag that refusal names and args lacks, or nil.
func (t *trial) answerTo(refusal error, args []string) []string {
	for _, flag := range flagName.FindAllString(refusal.Error(), -1) {
		if answer := t.answers[flag]; len(answer) > 0 && !slices.Contains(args, answer[0]) {
			return answer
		}
		if flag == "--renumbered" && asksAboutPoint(refusal) && !slices.Contains(args, flag) {
			return []string{flag}
		}
		// The true columns never include both a total and its parts.
		if flag == "--add-columns" && t.user != contradictsFile && slices.Contains(args, "--import-column") &&
			!slices.Contains(args, flag) {
			return []string{flag}
		}
	}
	// The true lengths and marks are given by now, so any other column says nothing about the chosen energies.
	if m := unexplainedColumn.FindStringSubmatch(refusal.Error()); m != nil {
		return []string{"--ignore-column", m[1] + m[2]}
	}
	return nil
}

// unexplainedColumn matches the value that a refusal advises for ignoring a column of numbers.
var unexplainedColumn = regexp.MustCompile(`numbers of unknown meaning.*?--ignore-column (?:(\d+)|"([^"]+)")`)

// asksAboutPoint reports whether a refusal asks if a metering point has both directions, as every point of the model
// does. The files leave that open if only those of one direction have the title with its number.
func asksAboutPoint(refusal error) bool {
	return strings.Contains(fmt.Sprint(refusal), "if the point has both directions")
}

func forShell(args []string) (text string) {
	for _, arg := range args {
		if strings.ContainsAny(arg, " *") {
			arg = "'" + arg + "'"
		}
		text += " " + arg
	}
	return text
}

// checkBills checks each billed interval, the bill without a period, and the bill of a random period.
func (t *trial) checkBills() *fault {
	billed := 0
	for _, m := range t.meters {
		n, f := t.checkIntervals(m)
		if f != nil {
			return f
		}
		billed += n
	}
	measuredSlots := slices.DeleteFunc(slices.Clone(t.slots), func(s slot) bool { return !s.measured })
	t.readInFull = billed == len(measuredSlots)
	if billed == 0 {
		return nil
	}
	from := t.IntN(len(t.slots))
	until := from + 1 + t.IntN(len(t.slots)-from)
	period := bills.Options{FromUnixNano: t.at(from).UnixNano(), UntilUnixNano: t.at(until).UnixNano()}
	for _, o := range []bills.Options{{}, period} {
		o.Zone = t.start.Location()
		o.Every = must(bills.ParseEvery(pick(t.household, "hour", "day", "month")))
		complete, f := t.checkBill(o, t.meters)
		switch {
		case f != nil:
			return f
		case complete:
			t.completeBills++
		case billed == len(t.slots):
			return &fault{"every interval is billed, but the bill is incomplete", fmt.Sprintf("%+v", o)}
		}
	}
	return nil
}
