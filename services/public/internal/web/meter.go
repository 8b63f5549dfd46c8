package web

import (
	"context"
	"encoding/hex"
	"net/http"
	"strconv"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// meterPage is everything about one meter, for captures at one time.
type meterPage struct {
	meterRow
	At          string           `json:"at"`
	AsOf        string           `json:"as_of"`
	Certificate string           `json:"certificate,omitempty"` // certificate of the verification that covers At
	Seal        string           `json:"seal"`
	Model       string           `json:"model"`
	Approval    string           `json:"type_approval"`
	Responsible string           `json:"responsible_body,omitempty"` // at AsOf; empty for a network's only body
	Parameters  []quantity       `json:"parameters"`
	Module      moduleFacts      `json:"module"`
	Counter     string           `json:"newest_counter"`
	Missing     []counterSpan    `json:"missing"`
	Statements  []statementFacts `json:"statements"`
	// periods between the query's from and until; by default, the period at the instant At
	Periods []period `json:"periods"`
}

// quantity is a value with the name and unit that its approval defines.
type quantity struct {
	Name string `json:"name"`
	Text string `json:"text"` // with the unit
}

type moduleFacts struct {
	Name         string `json:"name"`
	Version      string `json:"version"`
	Digest       string `json:"digest"`
	Manufacturer string `json:"manufacturer"`
	NotifiedBody string `json:"notified_body"`
	From         string `json:"from"`
	Until        string `json:"until"`
}

type counterSpan struct {
	First string `json:"first"`
	Last  string `json:"last"`
}

// meter returns one meter's page, as of now or as of the time of a measurement.
func (s *Server) meter(r *http.Request) (any, error) {
	at := time.Now()
	if text := r.URL.Query().Get("at"); text != "" {
		var err error
		if at, err = parseTime(text); err != nil {
			return nil, err
		}
	}
	from, until, err := parseSpan(r.URL.Query(), at)
	if err != nil {
		return nil, err
	}
	register, err := s.register(r.Context(), at)
	if err != nil {
		return nil, err
	}
	m, err := register.find(r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	stated, err := s.statementsOn(r.Context(), register.ledger, m)
	if err != nil {
		return nil, err
	}
	if m.parameters, m.corrected, err = objections.AsCorrected(m.parameters, stated); err != nil {
		return nil, err
	}

	summary := []*listed{register.list(m)}
	judged, err := register.judge(summary[0])
	if err != nil {
		return nil, err
	}
	judged.flag(s.flagged(summary)[m.id])
	rows, err := s.meterRows(r.Context(), register, summary, map[string]judgement{m.id: judged})
	if err != nil {
		return nil, err
	}
	terms := m.module.terms
	page := &meterPage{meterRow: rows[0], At: moment(register.atUnixNano),
		Seal: m.parameters.Seal, Parameters: quantities(terms, m.parameters.Values), Missing: []counterSpan{},
		Module: moduleFacts{Name: terms.ModuleName, Version: terms.ModuleVersion,
			Digest:       hex.EncodeToString(terms.Module[:]),
			Manufacturer: terms.Manufacturer.Name, NotifiedBody: terms.NotifiedBody,
			From: moment(terms.NotBeforeUnix * int64(time.Second)), Until: moment(terms.NotAfterUnix * int64(time.Second))},
	}
	if page.Responsible, err = state.ResponsibleBody(register.ledger, record.SubjectMeter(m.id)); err != nil {
		return nil, err
	}
	if all := register.ledger.Config().Message.GetNotifiedBodies(); len(all) == 1 && all[0].GetId() == page.Responsible {
		page.Responsible = ""
	}
	if err := s.counters(r.Context(), m.id, page); err != nil {
		return nil, err
	}
	if page.Periods, err = s.periods(r.Context(), register.ledger, m, stated, from, until); err != nil {
		return nil, err
	}
	certificate, err := receipt.CertificateAt(stated, register.atUnixNano)
	if err != nil {
		return nil, err
	}
	page.Certificate = certificate.GetCertificate()
	history, err := s.history(r.Context())
	if err != nil {
		return nil, err
	}
	page.Statements, err = (&teller{register: register, meter: m, history: history}).tell(stated, page)
	page.AsOf = dateOf(r.Context())
	return page, err
}

func quantities(terms *approval.Approval, numbers []int64) []quantity {
	list := []quantity{}
	for _, v := range approval.Values(terms.Schema.Parameters, numbers) {
		list = append(list, quantity{v.Name, v.Readable()})
	}
	return list
}

// counters fills in the meter's newest and missing counters, as reported by one replica.
func (s *Server) counters(ctx context.Context, id string, page *meterPage) error {
	return s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) error {
		answer, err := replica.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: id})
		if err != nil {
			return err
		}
		page.Counter, page.Missing = strconv.FormatUint(answer.GetNewestCounter(), 10), []counterSpan{}
		for _, gap := range answer.GetMissing() {
			page.Missing = append(page.Missing, counterSpan{strconv.FormatUint(gap.GetFirst(), 10),
				strconv.FormatUint(gap.GetLast(), 10)})
		}
		return nil
	})
}
