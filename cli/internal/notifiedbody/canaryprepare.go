package notifiedbody

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// canaryPrepare is the command line of `canary prepare`.
type canaryPrepare struct {
	metering.MeterFlags
	id, body, module, out, draft string
	vectors                      int
	seed                         uint64
	recording                    base.RecordingFlags
	answers                      statements.Answered
}

func newCanaryPrepare(a *base.App) *cobra.Command {
	var p canaryPrepare
	c := a.Reading(&cobra.Command{
		Use:   "prepare METER",
		Short: "Generate the secret signals and draft the commitment",
		Long: `Reads recordings or simulates vehicles, runs the approved module on each signal
with the meter's current parameters, and writes the signals and results to a
secret file. The draft of the commitment contains only their digest. The signals
use the meter's next counters, so the meter must send nothing else before the
test.

Endorsers see the signals and could recognise simulated noise. To make the test
indistinguishable from real traffic, use recordings from the meter itself
(--recording).

Until the reveal, a bill counts a test signal like a real measurement. Unless the
module is speed, you must therefore state that no customer is billed by the
meter: answer the question, or give --not-billed.`,
		Example: `  lacre canary prepare my-meter --id test-7 --passes 20 --out secret.json --draft commitment.json
  lacre canary prepare my-meter --id test-8 --recording a.csv --rate 1000 --out secret.json --draft commitment.json
  lacre statement sign commitment.json --key notified-body.pem --out commitment.dsse
  lacre statement submit commitment.dsse`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runCanaryPrepare(c.Context(), a, &p, args[0]) },
	})
	p.Flags(c)
	p.Patience.Flags(c)
	p.Trust.Flags(c)
	f := c.Flags()
	f.StringVar(&p.id, "id", "", "`name` of the test; it becomes public with the commitment")
	f.StringVar(&p.body, "notified-body", "", "`id` of the notified body (default: the network's only one)")
	f.StringVar(&p.module, "module", "",
		"`file` of the meter's module, or "+base.ModuleNames()+" (default: the meter's, if it "+
			"is built in)")
	f.IntVar(&p.vectors, "passes", 10, "number of simulated signals, at most 256")
	f.Uint64Var(&p.seed, "seed", 0, "seed of the simulated passes (default: a random one)")
	p.recording.Flags(f, "file of one recording, instead of a simulated one (repeat)",
		"rows per second of the recordings, in Hz")
	f.StringVarP(&p.out, "out", "o", "", "`file` for the secret signals and results")
	f.StringVar(&p.draft, "draft", "", "`file` for the draft of the commitment")
	p.answers.Flags(f, drafting.NotBilled)
	base.IgnoredWith(c, "recording", "passes", "seed")
	base.OnlyWith(c, "recording", statements.FormatFlags()...)
	base.RareExcept(c, "id", "out", "draft", "passes", "recording", "rate", "notified-body", "not-billed", "network",
		"json")
	return c
}

func runCanaryPrepare(ctx context.Context, a *base.App, p *canaryPrepare, meterID string) error {
	switch {
	case p.id == "" || p.out == "" || p.draft == "":
		return base.Usage("give --id ID, --out FILE (for the secret) and --draft FILE")
	case p.vectors < 1:
		return base.Usage("--passes is %d, want at least 1", p.vectors)
	case (len(p.recording.Files) > 0) != p.recording.HasRate():
		return base.Usage("give --recording FILE and --rate HZ together, unless every FILE is an existing WAV file")
	}
	t, err := p.prepare(ctx, a, meterID)
	if err != nil {
		return err
	}
	expectation, err := t.Expectation()
	if err != nil {
		return err
	}
	commitment := state.CanaryCommitment(expectation)
	message := &recordv1.CanaryCommitment{CanaryId: p.id, NotifiedBody: p.body, Commitment: commitment[:]}
	if message.Header, err = p.Desk(nil).Header(ctx, record.SubjectCanary(p.id)); err != nil {
		return err
	}
	if err := canary.CheckCommitment(p.id, message.GetHeader()); err != nil {
		return err
	}
	if err := t.Write(p.out); err != nil {
		return err
	}
	if err := statements.WriteNoted(ctx, a, &p.Target, p.draft, &batch.Known{}, message); err != nil {
		return err
	}
	first, last := t.Vectors[0].Counter, t.Vectors[len(t.Vectors)-1].Counter
	return a.Print(struct {
		Canary     string        `json:"canary"`
		Meter      string        `json:"meter"`
		First      uint64        `json:"first_counter"`
		Last       uint64        `json:"last_counter"`
		Commitment digest.Digest `json:"commitment"`
	}{p.id, t.Meter, first, last, commitment},
		escape.Sprintf("%s for counters %d to %d of meter %s in %s; keep it secret until the reveal\nwrote "+
			"the draft of commitment %s, to be signed, to %s\n",
			plural.Count(len(t.Vectors), "vector"), first, last, t.Meter, p.out, commitment, p.draft))
}

// prepare builds the test with the parameters and the fuel limit currently in force, which the endorsers will also
// use.
func (p *canaryPrepare) prepare(ctx context.Context, a *base.App, meterID string) (*canary.Test, error) {
	next, s, err := nextCounter(ctx, &p.MeterFlags, meterID)
	if err != nil {
		return nil, err
	}
	life, err := readMeterLife(ctx, p.History(), s.NetworkID.String(), meterID)
	if err != nil {
		return nil, err
	}
	if p.body == "" {
		if p.body, err = drafting.OnlyBody(life.Snapshot.Config()); err != nil {
			return nil, err
		}
	}
	module, err := p.moduleOf(life.Meter, meterID)
	if err != nil {
		return nil, err
	}
	if of, _ := instrument.ByModule(digest.Plain(module)); of == nil || of.Name != "speed" {
		err := p.answers.Ask(a, statement.Question{Answer: drafting.NotBilled, About: record.SubjectMeter(meterID),
			Text: "a bill counts its test signals until they are revealed, so no customer may be billed by this meter"})
		if err != nil {
			return nil, err
		}
	}
	conditions, err := canary.ConditionsOf(life.Snapshot, life.Meter, meterID, next, module, time.Now())
	if err != nil {
		return nil, err
	}
	if err := conditions.CheckRate(s.SampleRateMillihertz); err != nil {
		return nil, err
	}
	p.recording.ScaledFor(s)
	recordings, err := p.recordings(a, &conditions)
	if err != nil {
		return nil, err
	}
	engine, err := runner.New(ctx)
	if err != nil {
		return nil, err
	}
	defer engine.Close() //nolint:errcheck // the results are already available.
	return canary.New(p.id, p.body, conditions, recordings, engine)
}

// moduleOf returns the meter's current module. It never fetches one, because the request would warn the endorsers of
// the test.
func (p *canaryPrepare) moduleOf(m *statev1.Meter, id string) ([]byte, error) {
	in, err := state.ParametersAt(m, time.Now().UnixNano())
	if err != nil {
		return nil, err
	}
	if p.module != "" {
		return drafting.ModuleOf(p.module, in.Algorithm)
	}
	_, known := instrument.ByModule(in.Algorithm)
	if known == nil {
		return nil, base.Usage("meter %s has the module %s, which is not built in: give its file with --module", id,
			in.Algorithm)
	}
	return known.Bytes(), nil
}

// recordings returns the test signals as [vector][channel][sample].
func (p *canaryPrepare) recordings(a *base.App, c *canary.Conditions) ([][][]int16, error) {
	if len(p.recording.Files) == 0 {
		seed := p.seed
		if seed == 0 {
			seed = rand.Uint64() //nolint:gosec // a simulator's seed; the salt keeps the expectation secret.
		}
		return c.Simulate(p.vectors, seed)
	}
	p.recording.ExpectRate(c.Parameters.SampleRateMillihertz)
	if rate, want := p.recording.Options.RateHz, c.Parameters.SampleRateMillihertz; base.Millihertz(rate) != want {
		return nil, fmt.Errorf("--rate is %g Hz, but meter %s samples at %g Hz; recordings are not resampled", rate,
			c.Meter, float64(want)/1000)
	}
	return p.recording.Read(a)
}
