package drafting

import (
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/forensic"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/nearest"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file finds the likely mistakes in statements, whichever front end drafted them.

// OddDelay confirms a new channel delay that is longer than the meter's sample period allows. Such a delay is usually
// in the wrong unit and then biases every value, but slow filters can cause it too.
const OddDelay statement.Answer = "odd-delay"

// NotBilled states that no customer is billed by a meter, so that a canary test cannot reach a bill.
const NotBilled statement.Answer = "not-billed"

// questions returns the likely mistakes in statements.
func (d *Desk) questions(b batch.Batch, known *batch.Known) ([]statement.Question, error) {
	questions, err := b.Questions(known, time.Now(), d.NoCertificate)
	if err != nil {
		return nil, err
	}
	ledger, ok := known.Ledger.(*follower.Snapshot)
	if !ok {
		return questions, nil
	}
	settings, err := settingsIn(b, ledger)
	if err != nil {
		return nil, err
	}
	aboutTables, err := tableQuestions(ledger, settings)
	return append(questions, aboutTables...), err
}

// ask asks about the likely mistakes in statements.
func (d *Desk) ask(b batch.Batch, known *batch.Known) error {
	questions, err := d.questions(b, known)
	if err != nil {
		return err
	}
	return d.User.Ask(questions)
}

// drafterQuestions is like questions, but a delay that the statements introduce needs the answer OddDelay.
func (d *Desk) drafterQuestions(b batch.Batch, known *batch.Known) ([]statement.Question, error) {
	questions, err := d.questions(b, known)
	if err != nil {
		return nil, err
	}
	settings, err := settingsIn(b, known.Ledger)
	if err != nil {
		return nil, err
	}

	newDelays := make(map[statement.Question]bool)
	for _, s := range settings {
		text := timingWarning(s.Setting)
		if text != "" && !slices.ContainsFunc(s.earlier, func(e ranges.Setting) bool { return timingWarning(e) == text }) {
			newDelays[s.question(text)] = true
		}
	}
	for i, q := range questions {
		if newDelays[q] {
			questions[i].Answer = OddDelay
		}
	}
	return questions, nil
}

// askDrafter asks the drafterQuestions, after those about the parameters that the drafter did not state.
func (d *Desk) askDrafter(b batch.Batch, known *batch.Known, unstated []statement.Question) error {
	questions, err := d.drafterQuestions(b, known)
	if err != nil {
		return err
	}
	return d.User.Ask(append(unstated, questions...))
}

// askAboutParameters is askDrafter for the new versions of one meter's parameters. It asks each question once. Their
// commands have no flag for odd dates, so a script gets a warning, and the signer confirms the date.
func (d *Desk) askAboutParameters(b batch.Batch, known *batch.Known) error {
	all, err := d.drafterQuestions(b, known)
	if err != nil {
		return err
	}
	var questions []statement.Question
	for _, q := range all {
		if q.Answer == statement.OddDates {
			q.Answer = statement.OddNumbers
		}
		if !slices.Contains(questions, q) {
			questions = append(questions, q)
		}
	}
	return d.User.Ask(questions)
}

// AskAboutControls asks about each text of the statements that contains a control character. The ledger accepts such a
// text, but it is usually pasted by mistake, and cannot be removed.
func AskAboutControls[Statement any](user User, statements ...Statement) error {
	var questions []statement.Question
	for _, text := range escape.WithControls(statements) {
		questions = append(questions, statement.Question{Answer: statement.OddNumbers, Text: fmt.Sprintf(
			"should the text %q contain a line break or another control character?", text)})
	}
	if len(questions) == 0 {
		return nil
	}
	return user.Ask(questions)
}

// A meterSetting holds the values that a registration or new parameters give a meter.
type meterSetting struct {
	ranges.Setting
	meter, table string
	earlier      []ranges.Setting // the meter's versions on the ledger
}

func (s *meterSetting) question(text string) statement.Question {
	return statement.Question{Answer: statement.OddNumbers, About: record.SubjectMeter(s.meter), Text: text}
}

// settingsIn returns the settings in statements. It omits new parameters if the ledger is nil or lacks their meter.
func settingsIn(b batch.Batch, ledger state.View) (settings []meterSetting, _ error) {
	// Ignores governance, modules, canaries, retention, oversight, MeterStatus, MeterKeyRollover, MeterReverification,
	// NationalTable, Correction, Doubt: they set no parameters.
	for _, m := range b.Messages() {
		if r, ok := m.(*recordv1.MeterRegistration); ok {
			settings = append(settings, meterSetting{ranges.Stated(r, r.GetChannels()), r.GetMeterId(),
				r.GetNationalTable(), nil})
		}
		if p, ok := m.(*recordv1.MeterParameters); ok && ledger != nil {
			earlier, err := recordedSettings(ledger, p.GetMeterId())
			if err != nil {
				return nil, fmt.Errorf("read the parameters of meter %s: %w", p.GetMeterId(), err)
			}
			if len(earlier) > 0 {
				settings = append(settings, meterSetting{ranges.Stated(p, earlier[0].Channels), p.GetMeterId(),
					p.GetNationalTable(), earlier})
			}
		}
	}
	return settings, nil
}

// recordedSettings returns the setting of each version of a meter's parameters, or nil if it is not registered.
func recordedSettings(ledger state.View, id string) (settings []ranges.Setting, _ error) {
	meter, err := state.GetMeter(ledger, id)
	if err != nil || meter == nil {
		return nil, err
	}
	starts := []int64{0} // of the registration
	for _, v := range meter.GetParameters() {
		starts = append(starts, v.GetFromUnixNano())
	}
	for _, at := range starts {
		p, err := state.ParametersAt(meter, at)
		if err != nil {
			return nil, err
		}
		settings = append(settings, ranges.Recorded(p))
	}
	return settings, nil
}

func timingWarning(s ranges.Setting) string {
	_, module := instrument.ByModule(s.Module)
	if module == nil || module.TimingWarning == nil || len(s.Parameters) != len(module.Parameters) {
		return ""
	}
	return module.TimingWarning(s.Parameters, int(s.Channels), s.SampleRateMillihertz)
}

// tableQuestions asks about each national table that would give a meter no considered value. A question that applies
// to several meters names the first.
func tableQuestions(ledger *follower.Snapshot, settings []meterSetting) (questions []statement.Question, _ error) {
	examined := make(map[string]bool)
	asked := make(map[string]bool)
	for _, s := range settings {
		key := fmt.Sprint(s.table, s.Setting)
		if s.table == "" || examined[key] {
			continue
		}
		examined[key] = true

		text, err := tableQuestion(ledger, s.table, s.Setting)
		if err != nil {
			return nil, fmt.Errorf("compare meter %s with the national table %s: %w", s.meter, s.table, err)
		}
		if text != "" && !asked[text] {
			asked[text] = true
			questions = append(questions, s.question(text))
		}
	}
	return questions, nil
}

// tableQuestion explains why the newest version of a table does not suit a setting. It returns "" if it does.
func tableQuestion(ledger *follower.Snapshot, id string, s ranges.Setting) (string, error) {
	table, err := nationaltable.Newest(ledger, id)
	if err != nil {
		return "", err
	}
	if table == nil {
		return missingTable(id, ledger.IDs(state.PrefixTable)), nil
	}
	terms, err := typeapproval.Approved(ledger, s.Module)
	if err != nil || terms == nil {
		return "", err
	}
	if why, _ := nationaltable.Unmeasured(table, terms.Schema.Values); why != "" {
		return fmt.Sprintf("is the national table right? Module %s %s does not measure %s", terms.ModuleName,
			terms.ModuleVersion, why), nil
	}
	return tooUncertain(table, s), nil
}

// missingTable asks about a table that is not among the published ones.
func missingTable(id string, published []string) string {
	text := fmt.Sprintf("the ledger has no national table %s yet, so measurements will have no value to use: ", id)
	if near := nearest.Name(id, published); near != "" {
		return text + fmt.Sprintf("did you mean %s?", near)
	}
	return text + "will it be published before the meter measures?"
}

// tooUncertain asks about a setting with which even a good recording is more uncertain than the error that a table
// deducts. It returns "" for any other setting.
func tooUncertain(table *recordv1.NationalTable, s ranges.Setting) string {
	if table.GetErrorOnlyStated() {
		return ""
	}
	values := simulate(s)
	name, _ := forensic.Subject(table)
	at := slices.IndexFunc(values, func(v approval.Value) bool { return v.Name == name })
	if at < 0 {
		return ""
	}

	uncertainty, stated := approval.Uncertainty(values, values[at])
	considered, err := forensic.Consider(table, values[at].Number)
	errorScale := values[at].Scale - 6
	if !stated || err != nil || !uncertainty.Exceeds(considered.ErrorMillionths, errorScale) {
		return ""
	}
	permissible := receipt.ShortDecimal(considered.ErrorMillionths, errorScale) + " " + uncertainty.Unit
	return fmt.Sprintf("a simulated measurement of %s is uncertain by %s, but the permissible error of table %s is only "+
		"%s, so it has no considered value: are the parameters' uncertainties and their units right?",
		values[at].Readable(), uncertainty.Readable(), table.GetTableId(), permissible)
}

// simulate returns a built-in module's values for a good recording of the largest usual quantity that it accepts, or
// nil. The recording depends only on the setting.
func simulate(s ranges.Setting) []approval.Value {
	of, module := instrument.ByModule(s.Module)
	if module == nil || module.Twin == nil || len(ranges.Exceeded(s)) > 0 {
		return nil
	}
	for _, quantity := range slices.Backward(of.Simulator.Usual) {
		recording, err := of.Simulator.Record(instrument.Conditions{Parameters: s.Parameters, Channels: int(s.Channels),
			SampleRateMillihertz: s.SampleRateMillihertz, Varied: quantity}, instrument.NewRand(1, 1))
		if err != nil {
			return nil
		}
		input, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: s.SampleRateMillihertz, Parameters: s.Parameters,
			Samples: recording.Samples})
		if err != nil {
			return nil
		}
		if result, err := abi.DecodeOutput(module.Twin(input)); err == nil && result.Code == 0 {
			return approval.Values(approval.SchemaOf(module.Definition).Values, result.Values)
		}
	}
	return nil
}
