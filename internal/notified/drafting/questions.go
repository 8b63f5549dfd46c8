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

// ask asks the given questions and those about the likely mistakes in statements, each only once.
func (d *Desk) ask(b batch.Batch, known *batch.Known, first ...statement.Question) error {
	questions, err := d.questions(b, known)
	if err != nil {
		return err
	}
	return d.User.Ask(distinct(slices.Concat(first, questions)))
}

func distinct(questions []statement.Question) []statement.Question {
	seen := make(map[statement.Question]bool)
	return slices.DeleteFunc(questions, func(q statement.Question) bool {
		repeated := seen[q]
		seen[q] = true
		return repeated
	})
}

// AskingOnce calls f with a copy of the desk that keeps its questions, and then asks them all together. f must not
// sign, write or submit anything.
func (d *Desk) AskingOnce[T any](f func(*Desk) (T, error)) (T, error) {
	var none T
	user := &gatherer{User: d.User, unattended: !d.attended()}
	gathering := *d
	gathering.User = user
	result, err := f(&gathering)
	gathering.User = d.User // the result may keep the desk
	if err != nil {
		return none, err
	}
	if err := d.User.Ask(distinct(user.questions)); err != nil {
		return none, err
	}
	return result, nil
}

// A gatherer is a User that keeps the questions for later.
type gatherer struct {
	User
	unattended bool
	questions  []statement.Question
}

// Ask implements User.
func (g *gatherer) Ask(questions []statement.Question) error {
	g.questions = append(g.questions, questions...)
	return nil
}

// Unattended reports whether a script uses the desk.
func (g *gatherer) Unattended() bool { return g.unattended }

// AskAboutControls asks about each text of the statements that contains a control character. The ledger accepts such a
// text, but it is usually pasted by mistake, and cannot be removed.
func AskAboutControls[Statement any](user User, statements ...Statement) error {
	var questions []statement.Question
	for _, text := range escape.WithControls(statements) {
		questions = append(questions, statement.Question{Answer: statement.OddText, Text: fmt.Sprintf(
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
}

func (s *meterSetting) question(text string) statement.Question {
	return statement.Question{Answer: statement.OddTable, About: record.SubjectMeter(s.meter), Text: text}
}

// settingsIn returns the settings in statements. It omits new parameters if the ledger is nil or lacks their meter.
func settingsIn(b batch.Batch, ledger state.View) (settings []meterSetting, _ error) {
	// Ignores governance, modules, canaries, retention, oversight, MeterStatus, MeterKeyRollover, MeterReverification,
	// NationalTable, Correction, Doubt: they set no parameters.
	for _, m := range b.Messages() {
		if r, ok := m.(*recordv1.MeterRegistration); ok {
			settings = append(settings, meterSetting{ranges.Stated(r, r.GetChannels()), r.GetMeterId(),
				r.GetNationalTable()})
		}
		if p, ok := m.(*recordv1.MeterParameters); ok && ledger != nil {
			channels, err := registeredChannels(ledger, p.GetMeterId())
			if err != nil {
				return nil, fmt.Errorf("read the parameters of meter %s: %w", p.GetMeterId(), err)
			}
			if channels > 0 {
				settings = append(settings, meterSetting{ranges.Stated(p, channels), p.GetMeterId(), p.GetNationalTable()})
			}
		}
	}
	return settings, nil
}

// registeredChannels returns a meter's number of channels, or 0 if it is not registered.
func registeredChannels(ledger state.View, id string) (uint32, error) {
	meter, err := state.GetMeter(ledger, id)
	if err != nil || meter == nil {
		return 0, err
	}
	registered, err := state.ParametersAt(meter, 0)
	if err != nil {
		return 0, err
	}
	return registered.Channels, nil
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
