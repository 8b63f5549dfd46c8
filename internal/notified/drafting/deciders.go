package drafting

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file tells drafters and signers who decides about a statement's subject (rule S13).

// assigns reports whether a ledger, which may be nil, has rules S13 and S14.
func assigns(ledger *follower.Snapshot) bool {
	return ledger != nil && ledger.Config().Message.GetRecordVersion() >= state.ResponsibleSince
}

// Responsible is like state.ResponsibleBody, but returns "" for a network's only body, which needs no mention.
func Responsible(ledger *follower.Snapshot, subject string) (string, error) {
	body, err := state.ResponsibleBody(ledger, subject)
	if all := ledger.Config().Message.GetNotifiedBodies(); len(all) == 1 && all[0].GetId() == body {
		body = ""
	}
	return body, err
}

// ledgerIfPossible returns the certified ledger, or nil if no replica provides it.
func (d *Desk) ledgerIfPossible(ctx context.Context, known *batch.Known) *follower.Snapshot {
	if ledger, ok := known.Ledger.(*follower.Snapshot); ok || d.NoReplica || d.Offline != nil {
		return ledger
	}
	ledger, err := d.Network.Certified(ctx, d.NetworkID)
	if err != nil {
		d.note(warn.NotChecked+"not checked whether the ledger would accept the statement: %v", err)
		return nil
	}
	return ledger
}

// oversee checks new statements against rules S13 and S14, shows the resulting remarks, and completes the notes.
func (d *Desk) oversee(ledger *follower.Snapshot, b batch.Batch, notes []*batch.Note) error {
	if !assigns(ledger) {
		return nil
	}
	s := &summariser{Basis: *signers.InForce(ledger), modules: map[digest.Digest]*approval.Approval{}}
	authorities, err := state.SurveillanceAuthorities(ledger)
	if err != nil {
		return err
	}
	for i, e := range b {
		m, _ := statement.Decode(e) // nil for an approval.
		if err := d.checkDecision(ledger, m); err != nil {
			return fmt.Errorf("nothing was drafted, because the ledger would refuse the statement: %w", err)
		}
		if notes[i].Responsible, err = s.deciders(e, m); err != nil {
			return err
		}
		substitutes, err := state.Substitutes(ledger, ledger.Config(), e)
		if err != nil {
			return err
		}
		for _, p := range substitutes {
			if i == 0 && (len(authorities) > 0 || len(ledger.Config().Message.GetNotifiedBodies()) > 1) {
				d.note("%d of %s may sign instead of a notified body", p.Missing, p.Who)
			}
			for _, a := range authorities {
				if p.Authority == a.GetAuthorityId() {
					//nolint:gosec // there is one note for each statement.
					notes[i].Authorities = append(notes[i].Authorities,
						&recordv1.NotifiedBody{Id: a.GetAuthorityId(), Keys: a.GetKeys(), Threshold: a.GetThreshold()})
				}
			}
		}
	}
	for _, p := range s.Remarks {
		d.User.Note(p.String())
		notes[0].Remarks = append(notes[0].Remarks, p.String())
	}
	return nil
}

// deciders returns Responsible for a statement. It remarks on that body, on the other bodies that a meter would depend
// on, and on the decisions that the statement replaces. The message is nil for an approval.
func (s *summariser) deciders(e *envelope.Envelope, m proto.Message) (body string, err error) {
	subject, err := state.SubjectOf(e)
	if err != nil {
		return "", err
	}
	if body, err = Responsible(s.Certified, strings.Replace(subject, "correction/", "meter/", 1)); err != nil {
		return "", err
	} else if body != "" {
		s.say(fmt.Sprint("responsible ", s.Config.NotifiedBody(body) != nil), with{"name": body})
	}
	p, ok := m.(interface {
		GetAlgorithm() []byte
		GetNationalTable() string
	})
	if !ok {
		return body, s.replaced(e, m)
	}
	for _, used := range []string{fmt.Sprintf("algorithm/%x", p.GetAlgorithm()), "table/" + p.GetNationalTable()} {
		other, err := Responsible(s.Certified, used)
		switch {
		case err != nil:
			return "", err
		case other != "" && other != body:
			s.say(fmt.Sprint("depends ", body != ""), with{"name": other, "who": s.named(used)})
		case other == "" && len(s.Config.Message.GetNotifiedBodies()) > 1 && !Unpublished(s.Certified, used):
			s.say("depends on any", with{"who": s.named(used)})
		}
	}
	return body, nil
}

// oversight completes the effect of a claim, a transfer or an authority's permission.
func (s *summariser) oversight(m proto.Message, e *effect) (err error) {
	// Ignores canaries, retention, NodeRegistration, NodeRevocation: their fields are all that the summary needs.
	// Ignores modules, meters, NetworkConfig, NationalTable, Correction, Doubt: s.complete handles them.
	switch m := m.(type) {
	case *recordv1.Responsibility:
		e.values["name"], e.values["old"] = m.GetNotifiedBody(), Phrase{key: "uncompared"}
		switch {
		case m.GetFirst() != nil:
			e.key += " claim"
		case slices.Contains([]string{"body", record.SubjectUnassigned}, e.kind):
			e.key += " all"
		case s.Certified != nil:
			if e.values["old"], err = state.ResponsibleBody(s.Certified, m.GetAbout()); e.values["old"] == "" {
				e.values["old"] = nil
			}
		}
	case *recordv1.Surveillance:
		bodies := m.GetNotifiedBodies()
		e.values["scope"] = Phrase{"scope", with{"n": len(bodies), "name": strings.Join(bodies, ", ")}}
		if e.values["keys"] = len(m.GetKeys()); len(m.GetKeys()) == 0 {
			e.key += " ended"
		}
	}
	return err
}
