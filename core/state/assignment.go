package state

// This file decides which notified body is responsible for a meter, a module or a table (rule S13).
//
// No step visits all subjects. A subject without an Assignment belongs to the heir, so the upgrade writes nothing and a
// network with one body stores nothing for a meter. A transfer of everything appends one Handover.

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// ResponsibleSince is the first record version with rules S13 and S14.
const ResponsibleSince = 6

// assignsBodies reports whether rules S13 and S14 apply. The configuration is nil before genesis.
func (c *Config) assignsBodies() bool {
	return c != nil && c.Message.GetRecordVersion() >= ResponsibleSince
}

// ResponsibleBody returns the id of the notified body that decides about a meter, a module or a table, given its
// subject. That body may have left the network. The result is empty before record version 6, for an earlier subject
// that was neither claimed nor assigned, and for a subject that neither exists nor is reserved.
//
// Outside ResidentRanges, it reads a meter's entry and PrefixAssignment+subject, or a table's under PrefixReserved.
func ResponsibleBody(view View, subject string) (string, error) {
	r := newReader(view)
	config, err := r.loadConfig()
	if err != nil {
		return "", err
	}
	return r.responsible(config, subject)
}

// single reports whether a subject is that of a meter, a module or a table.
func single(subject string) bool {
	return assignable(subject) && subject != record.SubjectUnassigned &&
		!strings.HasPrefix(subject, record.SubjectBody(""))
}

func (r *reader) responsible(config *Config, subject string) (string, error) {
	if !config.assignsBodies() || !single(subject) {
		return "", nil
	}
	all, err := r.oversight(config)
	if err != nil {
		return "", err
	}
	a, err := r.assignment(all, subject)
	if err != nil || a == nil {
		return "", err
	}
	return successorOf(all, a.GetNotifiedBody(), a.GetIndex()), nil
}

// assignment returns who was made responsible for a subject, or nil if the subject neither exists nor is reserved.
func (r *reader) assignment(all *statev1.Oversight, subject string) (*statev1.Assignment, error) {
	if a, err := message[statev1.Assignment](r, PrefixAssignment+subject); err != nil || a != nil {
		return a, err
	}
	if last, err := r.lastStatement(subject); err != nil || last != nil {
		return &statev1.Assignment{NotifiedBody: all.GetHeir()}, err
	}
	if table, ok := strings.CutPrefix(subject, record.SubjectTable("")); ok {
		return message[statev1.Assignment](r, PrefixReserved+table)
	}
	return nil, nil
}

// successorOf returns the body that now has what another body had at an index of the log.
func successorOf(all *statev1.Oversight, body string, index uint64) string {
	for _, h := range all.GetHandovers() {
		if h.GetIndex() > index && h.GetFrom() == body {
			body = h.GetTo()
		}
	}
	return body
}

// oversight returns the decisions that concern many subjects. The block that raises the record version follows the old
// rules and cannot store the heir. The next configuration does, so without a stored value, config raised the version.
func (r *reader) oversight(config *Config) (*statev1.Oversight, error) {
	if all, err := message[statev1.Oversight](r, keyOversight); err != nil || all != nil {
		return all, err
	}
	return &statev1.Oversight{Since: config.Message.GetHeader().GetSequence(),
		Heir: cmp.Or(soleBody(config.Message), soleBody(config.Previous))}, nil
}

// soleBody returns the id of a configuration's notified body, or "" if it has several.
func soleBody(m *recordv1.NetworkConfig) string {
	if bodies := m.GetNotifiedBodies(); len(bodies) == 1 {
		return bodies[0].GetId()
	}
	return ""
}

// carryOversight stores the heir before a configuration replaces the one in force. If the only body is replaced by
// another, the new one takes over.
func (b *Block) carryOversight(next *recordv1.NetworkConfig, ref *statev1.StatementRef) error {
	if !b.config.assignsBodies() {
		return nil
	}
	if from, to := soleBody(b.config.Message), soleBody(next); from != "" && to != "" && from != to {
		return b.handOver(from, to, ref)
	}
	all, err := b.oversight(b.config)
	if err == nil {
		b.putMessage(keyOversight, all)
	}
	return err
}

// maxHandovers bounds the transfers of everything, which every follower keeps in memory.
const maxHandovers = 1024

func (b *Block) handOver(from, to string, ref *statev1.StatementRef) error {
	all, err := b.oversight(b.config)
	if err != nil {
		return err
	}
	if len(all.GetHandovers()) >= maxHandovers {
		return invalid("all of a body's subjects were transferred %d times, which is the limit; transfer single subjects",
			maxHandovers)
	}
	all = proto.CloneOf(all)
	all.Handovers = append(all.Handovers, &statev1.Handover{From: from, To: to, Index: ref.GetIndex()})
	b.putMessage(keyOversight, all)
	return nil
}

// deciders returns who must sign a decision about a subject: the responsible body, or any body if there is none.
func (r *reader) deciders(config *Config, subject string) ([]signers, error) {
	id, err := r.responsible(config, subject)
	if err != nil || id == "" || id == soleBody(config.Message) {
		return []signers{notifiedBodies(config)}, err
	}
	body := config.NotifiedBody(id)
	if body == nil {
		return nil, reason.New(reason.NotAuthorised, "notified body %s is responsible for %s and has left the network; "+
			"the organisations must transfer the responsibility (lacre responsibility transfer)", id, subject)
	}
	return []signers{{who: "notified body " + id + " (responsible for " + subject + ")",
		sets: []keySet{bodyKeys(body)}}}, nil
}

// mayDecide refuses a statement that names its notified body, if another body is responsible for the subject.
func (r *reader) mayDecide(config *Config, body, subject string) error {
	id, err := r.responsible(config, subject)
	if err != nil || id == "" || id == body {
		return err
	}
	return reason.New(reason.NotAuthorised, "notified body %s is responsible for %s, so %.80s cannot decide about it; "+
		"record a doubt, or ask the organisations for a transfer", id, subject, body)
}

// acquired returns the state keys under which a statement makes its signer responsible: for a new subject, and for a
// table that it is the first to name. It returns none for an unsigned draft.
func (b *Block) acquired(st *statement) (body string, keys []string, err error) {
	all, err := b.oversight(b.config)
	if err != nil || !single(st.subject) || len(st.envelope.Signatures) == 0 {
		return "", nil, err
	}
	if m, ok := st.body.(versioned); ok && m.GetNationalTable() != "" {
		if a, err := b.assignment(all, record.SubjectTable(m.GetNationalTable())); err != nil {
			return "", nil, err
		} else if a == nil {
			keys = append(keys, PrefixReserved+m.GetNationalTable())
		}
	}
	if st.sequence > 1 && len(keys) == 0 {
		return "", nil, nil
	}
	if body, err = b.signerOf(st); err != nil || st.sequence > 1 || body == successorOf(all, all.GetHeir(), 0) {
		return body, keys, err
	}
	assigned, err := message[statev1.Assignment](b.reader, PrefixAssignment+st.subject) // a table, before it exists
	if assigned == nil {
		keys = append(keys, PrefixAssignment+st.subject)
	}
	return body, keys, err
}

// signerOf returns the notified body that has signed an authorised statement.
func (b *Block) signerOf(st *statement) (string, error) {
	if a, ok := st.body.(algorithmApproval); ok {
		return a.NotifiedBody, nil
	}
	var signed []string
	for _, n := range b.config.Message.GetNotifiedBodies() {
		if bodyKeys(n).signed(st.envelope) {
			signed = append(signed, n.GetId())
		}
	}
	if len(signed) != 1 {
		return "", reason.New(reason.NotAuthorised, "this statement makes its signer responsible, so exactly one "+
			"notified body must sign it, but %d have: %v", len(signed), signed)
	}
	return signed[0], nil
}
