package state

// This file decides which notified body is responsible for a meter, a module or a table (rule S13).
//
// An Assignment names the body that was made responsible for one subject. The network's only Oversight has what
// concerns many subjects, so that no step has to visit them all:
//   - The heir is the body that was the only one when the network reached record version 6. It is "" if there were
//     several. A subject without an Assignment counts as assigned to the heir, so the upgrade writes nothing, and a
//     network with one body stores nothing for a meter.
//   - A Handover transfers everything that one body has at that point of the log to another.
//
// The responsible body is thus the assigned one, followed through all later handovers. A table that does not exist yet
// is reserved for the body that first names it in a meter's parameters.

import (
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
// A view that has only [ResidentRanges] is not enough. It also needs the key PrefixAssignment+subject and, for a meter,
// the meter's entry or, for a table, its reservation under [PrefixReserved].
func ResponsibleBody(view View, subject string) (string, error) {
	r := newReader(view)
	config, err := r.loadConfig()
	if err != nil {
		return "", err
	}
	return r.responsible(config, subject)
}

// isSingleSubject reports whether subject is one meter, module or table, rather than a group of them.
func isSingleSubject(subject string) bool {
	return assignable(subject) && subject != record.SubjectUnassigned &&
		!strings.HasPrefix(subject, record.SubjectBody(""))
}

// responsible implements ResponsibleBody.
func (r *reader) responsible(config *Config, subject string) (string, error) {
	if !config.assignsBodies() || !isSingleSubject(subject) {
		return "", nil
	}
	oversight, err := r.oversight(config)
	if err != nil {
		return "", err
	}
	a, err := r.assignment(oversight, subject)
	if err != nil || a == nil {
		return "", err
	}
	return successorOf(oversight, a.GetNotifiedBody(), a.GetIndex()), nil
}

// assignment returns who was made responsible for a subject, or nil if the subject neither exists nor is reserved.
func (r *reader) assignment(oversight *statev1.Oversight, subject string) (*statev1.Assignment, error) {
	stored, err := message[statev1.Assignment](r, PrefixAssignment+subject)
	if err != nil {
		return nil, err
	}
	if stored != nil {
		return stored, nil
	}
	last, err := r.lastStatement(subject)
	if err != nil {
		return nil, err
	}
	if last != nil { // the subject exists
		return &statev1.Assignment{NotifiedBody: oversight.GetHeir()}, nil
	}
	if table, ok := strings.CutPrefix(subject, record.SubjectTable("")); ok {
		return message[statev1.Assignment](r, PrefixReserved+table)
	}
	return nil, nil
}

// successorOf returns the body that now has what body had at index in the log. Index 0 precedes all handovers.
func successorOf(oversight *statev1.Oversight, body string, index uint64) string {
	for _, h := range oversight.GetHandovers() {
		if h.GetIndex() > index && h.GetFrom() == body {
			body = h.GetTo()
		}
	}
	return body
}

// oversight returns the network's Oversight, which the caller must not modify. config is the configuration in force.
func (r *reader) oversight(config *Config) (*statev1.Oversight, error) {
	stored, err := message[statev1.Oversight](r, keyOversight)
	if err != nil {
		return nil, err
	}
	if stored != nil {
		return stored, nil
	}
	// The block that raises the record version follows the old rules, so it cannot store an Oversight. carryOversight
	// stores one at the latest with the next configuration. As there is none, config is still the first configuration
	// of the new version, and the heir follows from it.
	heir := soleBody(config.Message)
	if heir == "" {
		heir = soleBody(config.Previous) // config may have added bodies as it raised the version
	}
	return &statev1.Oversight{Since: config.Message.GetHeader().GetSequence(), Heir: heir}, nil
}

// soleBody returns the id of a configuration's notified body, or "" if it has several.
func soleBody(m *recordv1.NetworkConfig) string {
	if bodies := m.GetNotifiedBodies(); len(bodies) == 1 {
		return bodies[0].GetId()
	}
	return ""
}

// carryOversight stores the heir before next replaces the configuration in force. If the only body is replaced by
// another, the new one takes over.
func (b *Block) carryOversight(next *recordv1.NetworkConfig, ref *statev1.StatementRef) error {
	if !b.config.assignsBodies() {
		return nil
	}
	from := soleBody(b.config.Message)
	to := soleBody(next)
	replacesSoleBody := from != "" && to != "" && from != to
	if replacesSoleBody {
		return b.handOver(from, to, ref)
	}
	oversight, err := b.oversight(b.config)
	if err != nil {
		return err
	}
	b.putMessage(keyOversight, oversight)
	return nil
}

// maxHandovers bounds the transfers of everything, which every follower keeps in memory.
const maxHandovers = 1024

// handOver transfers all subjects of one body to another. An empty from stands for the subjects without a body.
func (b *Block) handOver(from, to string, ref *statev1.StatementRef) error {
	oversight, err := b.oversight(b.config)
	if err != nil {
		return err
	}
	if len(oversight.GetHandovers()) >= maxHandovers {
		return invalid("all of a body's subjects were transferred %d times, which is the limit; "+
			"transfer single subjects", maxHandovers)
	}
	oversight = proto.CloneOf(oversight)
	oversight.Handovers = append(oversight.Handovers, &statev1.Handover{From: from, To: to, Index: ref.GetIndex()})
	b.putMessage(keyOversight, oversight)
	return nil
}

// deciders returns who must sign a decision about a subject: the responsible body, or any body if there is none.
func (r *reader) deciders(config *Config, subject string) ([]signers, error) {
	id, err := r.responsible(config, subject)
	if err != nil {
		return nil, err
	}
	if id == "" || id == soleBody(config.Message) {
		return []signers{notifiedBodies(config)}, nil
	}
	body := config.NotifiedBody(id)
	if body == nil {
		return nil, reason.New(reason.NotAuthorised,
			"notified body %s is responsible for %s and has left the network; "+
				"the organisations must transfer the responsibility (lacre responsibility transfer)", id, subject)
	}
	who := "notified body " + id + " (responsible for " + subject + ")"
	return []signers{{who: who, sets: []keySet{bodyKeys(body)}, responsible: id}}, nil
}

// mayDecide refuses a statement that names body as its author, if another body is responsible for subject.
func (r *reader) mayDecide(config *Config, body, subject string) error {
	id, err := r.responsible(config, subject)
	if err != nil {
		return err
	}
	if id == "" || id == body {
		return nil
	}
	return reason.New(reason.NotAuthorised, "notified body %s is responsible for %s, so %.80s cannot decide about it; "+
		"record a doubt, or ask the organisations for a transfer", id, subject, body)
}

// newAssignments returns the body that signed st, and the state keys under which st makes that body responsible: for a
// table that st is the first to name, and for a new subject. It returns no keys for an unsigned draft.
func (b *Block) newAssignments(st *statement) (body string, keys []string, err error) {
	oversight, err := b.oversight(b.config)
	if err != nil {
		return "", nil, err
	}
	if !isSingleSubject(st.subject) || len(st.envelope.Signatures) == 0 {
		return "", nil, nil
	}
	table, err := b.tableToReserve(oversight, st)
	if err != nil {
		return "", nil, err
	}
	isNewSubject := st.sequence <= 1
	if !isNewSubject && table == "" {
		return "", nil, nil
	}

	body, err = b.signerOf(st)
	if err != nil {
		return "", nil, err
	}
	if table != "" {
		keys = append(keys, PrefixReserved+table)
	}
	// The heir, or its successor, is responsible without an Assignment.
	if isNewSubject && body != successorOf(oversight, oversight.GetHeir(), 0) {
		key := PrefixAssignment + st.subject
		existing, err := message[statev1.Assignment](b.reader, key)
		if err != nil {
			return "", nil, err
		}
		if existing == nil { // a table can be assigned before it exists
			keys = append(keys, key)
		}
	}
	return body, keys, nil
}

// tableToReserve returns the id of the table that st names in a meter's parameters. It returns "" if there is none, or
// if the table already exists, is assigned or is reserved.
func (b *Block) tableToReserve(oversight *statev1.Oversight, st *statement) (string, error) {
	parameters, ok := st.body.(versioned)
	if !ok || parameters.GetNationalTable() == "" {
		return "", nil
	}
	table := parameters.GetNationalTable()
	existing, err := b.assignment(oversight, record.SubjectTable(table))
	if err != nil {
		return "", err
	}
	if existing != nil {
		return "", nil
	}
	return table, nil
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
