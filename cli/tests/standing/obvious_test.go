package standing

// This file checks what a hurried user reads: the field named "considered", the default exit code, and the headline.

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/client"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// A glance is what a row of a list shows.
type glance struct {
	outcome, use string
	considered   int64
	explained    bool // the row has a considered value, or the reason why it has none, but not both
}

// counted returns the word under which a count must have a measurement.
func (a answer) counted() string {
	if a.outcome == "unchallenged" && a.use == "none" {
		return "noValueToUse"
	}
	return a.outcome
}

// checkRows compares the rows of some measurements, which are keyed by their records.
func (s *served) checkRows(surface string, list []*measurement, rows map[uint64]glance) {
	s.TB.Helper()
	s.agree("the number of rows in "+surface, nil, len(rows), len(list))
	for _, m := range list {
		a := s.want(m)
		want := glance{outcome: a.outcome, use: "none", explained: true}
		if a.use == "certified" {
			want.use = a.use
			want.considered = a.considered
		}
		s.agree(surface, m, rows[m.index], want)
	}
}

func glanceAt(outcome, use, considered, why string) glance {
	return glance{outcome, use, number(considered), (considered == "") != (why == "")}
}

func (s *served) jsonRows(file []byte) map[uint64]glance {
	rows := map[uint64]glance{}
	for line := range bytes.Lines(file) {
		var r measurements.Row
		s.must(json.Unmarshal(line, &r))
		rows[r.Record] = glanceAt(string(r.Assessment.Outcome), string(r.Assessment.Use), r.Considered.Considered,
			r.Considered.Why)
	}
	return rows
}

func (s *served) csvRows(file []byte) map[uint64]glance {
	lines, err := csv.NewReader(bytes.NewReader(file)).ReadAll()
	s.must(err)
	rows := map[uint64]glance{}
	for _, line := range lines[1:] {
		cell := func(name string) string { return line[slices.Index(lines[0], name)] }
		rows[uint64(number(cell("record")))] = glanceAt(cell("assessment"), cell("use"), cell("considered"),
			cell("no_considered_value"))
	}
	return rows
}

func (s *served) replicaRows(meter string) map[uint64]glance {
	page, err := s.client.ListMeasuredValues(s.ctx, &ledgerv1.ListMeasuredValuesRequest{MeterId: meter})
	s.must(err)
	rows := map[uint64]glance{}
	for _, m := range page.GetMeasurements() {
		c := m.GetConsidered()
		rows[m.GetIndex()] = glanceAt(m.GetOutcome(), m.GetUse(), c.GetValue().GetText(), c.GetNone())
	}
	return rows
}

// checkClient compares the one method of package client that returns a value.
func (s *served) checkClient() {
	c, err := client.Open(s.ctx, client.Config{TrustFile: s.path("trust"), MaxAge: 100 * 365 * 24 * time.Hour,
		Replicas: []client.Node{{Address: s.endpoint.Address, SPKI: s.endpoint.SPKI}}})
	s.must(err)
	defer c.Close()
	for _, m := range s.measurements {
		found, err := c.Measurement(s.ctx, m.meter, m.counter)
		s.must(err)
		value, err := found.Value()
		_, considered := found.Considered.Value()
		got := []any{value.Number, errors.Is(err, client.ErrNoValue), considered}
		switch a := s.want(m); {
		case a.use != "certified":
			s.agree("client", m, got, []any{0, true, false})
		case considered || a.considered != 0:
			s.agree("client", m, got, []any{a.considered, false, true})
		default:
			s.agree("client", m, got, []any{a.value, false, false})
		}
	}
}

// checkObvious compares the lists, the files that were updated after each round, and the exit codes.
func (s *served) checkObvious() {
	if len(s.measurements) == 0 {
		return
	}
	s.export()
	s.checkClient()
	s.checkRows("the file of affected", s.measurements, s.csvRows(s.read("affected.csv")))
	for _, meter := range s.measuring() {
		own := s.of(meter.ID)
		s.checkRows("the JSON file", own, s.jsonRows(s.read(meter.ID+".json")))
		s.checkRows("the CSV file", own, s.csvRows(s.read(meter.ID+".csv")))
		s.checkRows("ListMeasuredValues", own, s.replicaRows(meter.ID))

		counts := map[string]int{}
		for _, m := range own {
			counts[s.want(m).counted()]++
		}
		_, said := s.lacre("meter measurements %s", meter.ID)
		_, counted, _ := strings.Cut(said, "assessment: ")
		counted, _, _ = strings.Cut(counted, "\n")
		words := strings.Fields(counted)
		got := int64(0)
		if i := slices.Index(words, "unchallenged"); i > 0 {
			got = number(words[i-1])
		}
		s.agree("the count of unchallenged rows in "+counted, nil, got, counts["unchallenged"])
	}
	for _, m := range s.measurements {
		file := fmt.Sprint("@/glanced-", m.index)
		s.lacre("bundle get %s %d --out %s", m.meter, m.counter, file)
		for flag, want := range map[string]answer{"": s.offline(m), "--today": s.want(m)} {
			code, out, _ := s.exit("receipt verify %s %s", file, flag)
			headline, _, _ := strings.Cut(out, "\n")
			usable := want.use == "certified"
			s.agree("receipt verify "+flag+": "+headline, m,
				[]bool{code == 0, strings.Contains(headline, "unchallenged")}, []bool{usable, usable})
		}
	}
}

// checkFlagsOnBill checks that a bill names exactly its samples with error flags, and is then neither complete nor
// usable.
func (s *served) checkFlagsOnBill(b *bill) {
	for _, m := range s.of(b.Meter) {
		named := false
		for _, fault := range b.Missing {
			within := fault.FirstCounter <= m.counter && m.counter <= fault.LastCounter
			named = named || within && strings.Contains(fault.Why, "error flags")
		}
		billed := !slices.Contains([]string{"refused", "late", "canary"}, s.want(m).outcome)
		s.agree("whether the bill names error flags", m, named, m.flagged && billed)
		if named {
			s.agree("a bill with error flags", m, []any{b.Complete, b.Assessment.Use}, []any{false, "none"})
		}
	}
}

// The gate generates too few histories for the surfaces to be sure of meeting error flags, or an objection that ends.
func TestErrorFlagsAndALiftedDoubtOnEverySurface(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	for _, instrument := range instruments {
		t.Run(instrument, func(t *testing.T) {
			s := serve(t, instrument, state.RecordVersion)
			check := s.watch()
			m := s.register("m-1", "km 7", always)
			sound := s.pass(m, 2)
			s.wait(5)
			faulty := s.record(m, 2, s.now())
			faulty.flagged = true
			flagged := s.measure(m, faulty, s.now())
			check(false)
			s.doubt("m-1", nil, span{founded, forever})
			check(false)
			s.doubt("m-1", nil)
			s.agree("the model", nil, []string{s.want(sound).use, s.want(flagged).use}, []string{"certified", "none"})
			check(true)
		})
	}
}
