package doctor

import (
	"context"
	"slices"
	"strings"
	"testing"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// reported builds the reports of the replicas a, b, ... Each row has a letter for each replica, and is empty if its
// author does not answer. A trailing "!" means that the author stands still.
func reported(quorum uint32, rows ...string) reports { return reportsOf(answered(quorum, rows...)) }

// answered returns the configuration and the contacts from which reported builds its result.
func answered(quorum uint32, rows ...string) (*recordv1.NetworkConfig, []*contact) {
	const now = 1_000_000
	views := map[rune]struct {
		participation ledgerv1.Participation
		stamp         uint64
	}{
		'+': {ledgerv1.Participation_PARTICIPATION_ACTIVE, now},
		'F': {ledgerv1.Participation_PARTICIPATION_ACTIVE, now + 3600},
		'j': {ledgerv1.Participation_PARTICIPATION_SILENT, now - 4}, // stamps are in whole seconds
		'l': {ledgerv1.Participation_PARTICIPATION_SILENT, now - 14},
		's': {ledgerv1.Participation_PARTICIPATION_SILENT, now - 16},
		'u': {ledgerv1.Participation_PARTICIPATION_UNREACHABLE, now},
		'c': {ledgerv1.Participation_PARTICIPATION_CANNOT_CONNECT, now},
		'b': {ledgerv1.Participation_PARTICIPATION_BEHIND, now},
		'?': {ledgerv1.Participation_PARTICIPATION_UNKNOWN, 0},
		'0': {stamp: now}, // the report lacks the participation
	}
	config := &recordv1.NetworkConfig{Quorum: quorum}
	var contacts []*contact
	for i, row := range rows {
		c := new(contact)
		c.ID, c.SPKI = string(rune('a'+i)), string(rune('a'+i))
		config.Replicas = append(config.Replicas, &recordv1.Replica{NodeId: c.ID})
		if row != "" {
			c.status = &ledgerv1.GetStatusResponse{StandsStill: strings.HasSuffix(row, "!")}
		}
		for j, letter := range strings.TrimSuffix(row, "!") {
			c.status.Cosigners = append(c.status.Cosigners, &ledgerv1.Cosigner{NodeId: string(rune('a' + j)),
				Participation: views[letter].participation, TimestampUnix: views[letter].stamp})
		}
		contacts = append(contacts, c, c) // a replica may be known at two addresses
	}
	return config, contacts
}

func TestParticipation(t *testing.T) {
	for name, c := range map[string]struct {
		reports reports
		want    string // + takes part, - does not, ? unconfirmed
	}{
		"all are well":                     {reported(3, "++++", "++++", "++++", "++++"), "++++"},
		"d is cut off from here only":      {reported(3, "++++", "++++", "++++", ""), "++++"},
		"d is late":                        {reported(3, "+++l", "+++l", "+++l", "++++"), "++++"},
		"d has just stopped":               {reported(3, "+++l", "+++l", "+++l", ""), "+++-"},
		"d answers and sends nothing":      {reported(3, "+++s", "+++s", "+++s", "++++"), "+++-"},
		"d receives nothing":               {reported(3, "+++u", "+++u", "+++u", ""), "+++-"},
		"and c has stopped":                {reported(3, "++su!", "++su!", "", ""), "++--"},
		"and c has just stopped":           {reported(3, "++ju!", "++ju!", "", ""), "++--"},
		"only d's ordering port is shut":   {reported(3, "+++u", "+++u", "+++u", "ccc+"), "+++-"},
		"d repeats an old cosignature":     {reported(3, "+++b", "+++b", "+++b", "++++"), "+++-"},
		"d makes no progress":              {reported(3, "++++", "++++", "++++", "++++!"), "+++-"},
		"two against two":                  {reported(3, "++uu", "++uu", "uu++", "uu++"), "----"},
		"c has just started":               {reported(3, "++++", "++++", "??+?", "++++"), "++++"},
		"a liar vouches for the dead":      {reported(3, "++++", "++ss!", "", ""), "+---"},
		"a liar vouches for the deaf":      {reported(3, "++++", "++us", "++++", ""), "++??"},
		"only a liar answers":              {reported(3, "++++", "", "", ""), "????"},
		"a liar accuses all":               {reported(3, "+uuu", "++++", "++++", "++++"), "++++"},
		"a liar signs the future":          {reported(3, "F+++", "F+++", "F+++", "F+++"), "++++"},
		"one of three is cut off":          {reported(2, "++u", "++u", "uu+!"), "++-"},
		"a single replica":                 {reported(1, "+"), "+"},
		"a liar reports only cosignatures": {reported(3, "0000", "++++", "++++", ""), "++++"},
		"only cosignatures are reported":   {reported(3, "+++0", "+++0", "+++0", ""), "+++-"},
		"two liars of seven": {
			reported(5, "+++++++", "+++++++", "++++sss", "++++sss", "", "", ""), "++++---"},
	} {
		got := ""
		for _, id := range c.reports.replicas {
			switch r := c.reports.judge(id); {
			case r.Unconfirmed:
				got += "?"
			case r.Signs:
				got += "+"
			default:
				got += "-"
			}
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestASilentReplicaIsNotCountedIfTheWaitEndsWithoutNews(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	config, contacts := answered(3, "+++F", "+++F", "+++F", "") // d stopped while its clock was fast
	gathered := new(examination).gatherReports(ended, config, contacts)
	if d := gathered.judge("d"); !d.Unconfirmed {
		t.Errorf("d is %+v, want unconfirmed", d)
	}
	if a := gathered.judge("a"); !a.Signs || a.Unconfirmed {
		t.Errorf("a is %+v, want counted", a)
	}
}

func TestALiarCannotReportANewCosignatureAlone(t *testing.T) {
	first := reported(3, "++++", "++++", "++++", "")
	for name, c := range map[string]struct {
		later reports
		want  []string
	}{
		"no news":       {first, []string{"d"}},
		"one witness":   {reported(3, "+++F", "++++", "++++", ""), []string{"d"}},
		"two witnesses": {reported(3, "+++F", "+++F", "++++", ""), nil},
		"it is missing": {reported(3, "+++s", "+++s", "+++s", ""), nil},
	} {
		if got := c.later.unheardSince(first); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestALeaderIsChangingUntilTheReplicasStandStill(t *testing.T) {
	if !reported(3, "++++", "++++", "++++", "").electing() || reported(3, "++++", "++++!", "++++!", "").electing() ||
		reported(3, "", "", "", "").electing() {
		t.Error("want a leader change only while replicas answer and do not stand still")
	}
}
