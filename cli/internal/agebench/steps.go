package agebench

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// This file lists every command, and records whether its cost may grow with the ledger, and why. `make age` runs the
// list on ledgers of 4 and of 400 days, and the long tier enforces it on a small pair of ledgers. Work inside
// a node shows only in the reported times, which no test checks.
//
// To measure the last release, run `make upgrade` once, and then:
//
//	make age AGE='--programs bin/released --record-version 6 --register 1000'

// step is one run of lacre.
type step struct {
	line    string // its arguments; $NAME is a value that prepare or an earlier step set
	mayGrow string // why its cost may grow with the ledger's age; empty if it must not
	into    string // name of the variable that receives its output
	word    int    // if not 0, the value is only this word of the output, counted from 1
	exit    int    // a non-zero exit code that also counts as success
	needed  bool   // later steps need it: it runs even if it is not selected, and without a time limit
	setup   bool   // like needed, but it is not reported
	follows bool   // it reads the previous step's result, and counts as stopped if that step was stopped
	stopped bool   // the nodes are stopped before this step
}

const (
	keys     = networkDir + "/keys/"
	bodyKey  = keys + devnet.NotifiedBody + ".pem"
	rootKey  = keys + devnet.Authority + ".pem"
	trust    = " --trust " + networkDir + "/trust"
	period   = " --from $from --until $until" // one day in the middle of the ledger
	whole    = "it checks the whole history"
	everyone = "its answer covers every meter"
	holdsAll = "it holds every meter, to list them"
	stored   = "it reads every stored byte"
)

// steps run every command that reads a ledger, in this order. Every command must be listed here or in NotTimed.
var steps = []step{
	{line: "module install speed", needed: true},
	{line: "module install energy", setup: true},
	{line: "module install ocmf", setup: true},
	{line: "network wait " + networkDir, needed: true},

	// The current state.
	{line: "status --fail-on stop"},
	{line: "doctor", exit: 1, mayGrow: "it looks for the evidence of every measurement"},
	{line: "network learn --network " + networkDir},
	{line: "trust show"},
	{line: "trust update"},
	{line: "node list"},
	{line: "node show gateway"},
	{line: "network list"},
	{line: "table list"},
	{line: "approval list"},
	{line: "approval show speed"},
	{line: "module list"},
	{line: "module show speed"},
	{line: "meter show first"},
	{line: "approval history speed"},
	{line: "approval export speed --out exported.json"},
	{line: "approval verify approval.dsse --module speed --test-report tested --online", exit: 2},
	{line: "network expire list"},
	{line: "meter history first"},
	{line: "meter list --csv", mayGrow: everyone},
	{line: "events"},

	// One measurement, older than the registrations of all other meters.
	{line: "receipt get first 1 --out first.tlog", needed: true},
	{line: "bundle get first 1 --out first.bundle", needed: true},
	{line: "receipt verify first.tlog --today" + trust},
	{line: "receipt show first.bundle --today" + trust},
	{line: "receipt renew first.bundle" + trust},
	{line: "receipt report first.bundle --today --out first.html" + trust},
	{line: "notice first 1 --url https://site.example --out notices"},
	{line: "evidence list first"},

	// A period.
	{line: "meter measurements road" + period},
	{line: "account" + period},
	{line: "affected --meter road" + period},
	{line: "affected --module speed" + period, mayGrow: everyone},
	{line: "events" + period},
	{line: "key uses road --from $yesterday"},
	{line: "counterproof speed" + period, mayGrow: everyone},
	{line: "completeness prove road --out road.complete" + period},
	{line: "daily write daily" + period, mayGrow: everyone},
	{line: "daily check daily" + period, mayGrow: everyone, follows: true},
	{line: "audit report" + period, exit: 1, mayGrow: everyone},
	{line: "meter silence --silent 24h --from $yesterday", exit: 1, mayGrow: everyone},

	// Drafting, signing and submitting.
	{line: "meter status suspend road --reason test --out suspend.json", needed: true},
	{line: "statement show suspend.json --online"},
	{line: "statement show suspend.json --digest", into: "digest", setup: true},
	{line: "statement pending suspend.json --online"},
	{line: "statement sign suspend.json --online --key " + bodyKey + " --digest $digest --out suspend.dsse", needed: true},
	{line: "meter status verified road --certificate again --from $today --until $nextyear --out verified.json",
		needed: true},
	{line: "statement submit suspend.dsse", needed: true},
	{line: "statement redraft verified.json --out redrafted.json"},
	{line: "meter correct road --statement 2 --reason test --out correction.json"},
	{line: "meter parameters first --seal 2 --reason test --out parameters.json"},
	{line: "meter doubt first --reason test --out doubt.json" + period},
	{line: "meter keygen first --dir rolled", setup: true},
	{line: "meter rollover first --new rolled --first-counter 2 --out rollover.json"},
	{line: "meter batch register meters.csv --out meters.json"},
	{line: "meter batch verified renewals.csv --out renewals.json"},
	{line: "module test --passes 1 --out report.json", setup: true},
	{line: "approval draft --test-report report.json --out approval.json"},
	{line: "approval status suspend speed --reason test --out module.json"},
	{line: "approval doubt speed --reason test --out module-doubt.json" + period},
	{line: "table draft table.json --from $nextyear --out table.draft"},
	{line: "network change draft --limit raw-vector-retention=24h --out change.json", needed: true},
	{line: "network change show change.json --online"},
	{line: "statement show change.json --digest", into: "digest", setup: true},
	{line: "statement sign change.json --online $roots --digest $digest --out change.dsse", needed: true},
	{line: "statement submit change.dsse", needed: true},
	{line: "network expire draft --rule test --before $until --out expire.json"},
	{line: "init spare --organisation operator --endorser compute.operator.example", setup: true},
	{line: "node register spare/operator.member --draft node.json"},
	{line: "node revoke gateway --reason test --draft revoke.json"},
	{line: "key new tls.pem", setup: true},
	{line: "node renew-tls " + networkDir + "/operator.member gateway --tls-key tls.pem --draft renew.json"},

	// Measuring.
	{line: "module get speed --out speed.wasm"},
	{line: "meter keygen own", setup: true},
	{line: "meter register own --key " + bodyKey, needed: true},
	{line: "meter heartbeat own"},
	{line: "meter simulate own --passes 1 --seed 1"},
	{line: "meter send own --recording recording.csv --rate 1000"},
	{line: "meter compare own --reference reference.csv --uncertainty 0 --permissible 1000%"},
	{line: "meter outbox own"},
	{line: "canary prepare own --id test --passes 1 --seed 1 --out secret.json --draft canary.json", needed: true},
	{line: "statement show canary.json --digest", into: "digest", setup: true},
	{line: "statement sign canary.json --key " + bodyKey + " --digest $digest --out canary.dsse", setup: true},
	{line: "statement submit canary.dsse", setup: true},
	{line: "canary send own --secret secret.json", needed: true},
	{line: "canary reveal --secret secret.json --draft reveal.json"},
	{line: "canary list"},
	{line: "evidence key " + keys + devnet.EvidenceKey + ".pem", into: "evidence", setup: true},
	{line: "evidence reader reader --organisation authority --key " + rootKey, needed: true},
	{line: "evidence put recording.csv --meter own --evidence-key $evidence", into: "piece", word: 2, needed: true},
	{line: "evidence get $piece --meter own --key " + keys + devnet.EvidenceKey + ".pem --purpose test --out piece"},
	{line: "evidence erase $piece --organisation authority --key " + rootKey + " --evidence-key $evidence --rule test"},
	{line: "ocmf simulate sessions --sessions 1", setup: true},
	{line: "ocmf key sessions/T1.xml", into: "station", setup: true},
	{line: "ocmf stations sessions", mayGrow: "it compares the records with the keys of all stations"},
	{line: "meter keygen station", setup: true},
	{line: "meter register station --module ocmf --key " + bodyKey + " $station", setup: true},
	{line: "ocmf import station sessions", needed: true},
	{line: "meter bill station"},

	// The whole history.
	{line: "audit --cross-check budgeted", mayGrow: whole},
	{line: "monitor --once", exit: 1, mayGrow: whole + " once, and later only what is new"},
	{line: "ledger info $data", stopped: true, mayGrow: stored},
	{line: "ledger verify $data", stopped: true, mayGrow: stored},
	{line: "ledger backup --ledger $data --out backup", stopped: true, mayGrow: stored},
}

// Lines returns the command lines that a run measures.
func Lines() (lines []string) {
	for _, s := range steps {
		if !s.setup {
			lines = append(lines, s.line)
		}
	}
	return lines
}

// NotTimed lists the commands that a run does not measure, grouped by the reason.
var NotTimed = map[string][]string{
	"it reads no ledger": {
		"attack list", "bench table", "bench plan", "meter keygen", "meter conformance", "receipt code", "evidence key",
		"ocmf verify", "ocmf key", "ocmf simulate", "module inspect", "module run", "module test", "module export",
		"module new", "module lower", "daily list", "attack show", "certificate list", "certificate show",
		"config list",
		"config show", "witness list",
		"statement merge", "table consider", "init", "network draft", "network show", "network sign",
		"network assemble", "network verify", "node new", "key new", "key show", "key backup", "certificate issue",
		"config example", "config validate", "ledger join", "witness key", "daily outliers", "completeness verify",
		"certificate new-ca", "version", "man", "meter enrol", "meter challenge", "trust replace",
	},
	"it reads a ledger only as network learn and statement sign do": {"network sync"},
	"it is another name of its group":                               {"account list", "events list"},
	"it reads a ledger only as its group's list does":               {"table show", "canary show"},
	"it serves pages until it is stopped":                           {"office"},
	"it concerns several notified bodies, and the networks of a run have one": {
		"responsibility list", "responsibility claim", "responsibility transfer", "responsibility surveillance",
		"responsibility show",
	},
	"it reads a ledger only as meter measurements, receipt verify or evidence list does": {
		"receipt list", "bundle list", "bundle verify", "bundle show", "evidence show",
	},
	"it makes its own network": {
		"demo", "dev", "attack run", "bench", "bench endorsers", "bench overload", "bench feed", "bench age",
		"bench grid",
	},
	"it controls the processes of a development network": {"dev kill", "dev start", "dev node"},
	"it works on a whole data directory, like ledger verify": {
		"bench audit", "ledger restore", "recovery lock", "recovery draft", "recovery apply",
		"network backup", "network restore",
	},
	"it needs a witness, and reads only checkpoints and consistency proofs": {"witness feed", "witness verify"},
}

// nationalTable is a national table for "lacre table draft".
const nationalTable = `{"tableId": "test", "value": "speed", "unit": "km/h", "scale": -3,
"bands": [{"relativePpm": 70000}],
"rounding": "ROUNDING_DOWN", "step": "1", "source": "a benchmark", "sourceStatus": "SOURCE_STATUS_EXAMPLE"}`

// prepare sets the values and writes the files that the steps refer to, and starts counting the bytes that commands
// receive.
func (s *stage) prepare(h *history) error {
	today := time.Now().UTC()
	for name, t := range map[string]time.Time{"from": h.period, "until": h.period.Add(day), "today": today,
		"yesterday": today.Add(-day), "nextyear": today.AddDate(1, 0, 0)} {
		s.values[name] = t.Format(time.DateOnly)
	}
	s.values["data"] = filepath.Join(networkDir, "nodes", s.network.ByRole(recordv1.Role_ROLE_REPLICA)[0].ID, "data")
	s.values["roots"] = "--key " + rootKey + " --key " + keys + "operator.pem"
	channels, err := h.road.record()
	if err != nil {
		return err
	}
	var recording bytes.Buffer
	for i := range channels[0] {
		fmt.Fprintf(&recording, "%d,%d\n", channels[0][i], channels[1][i])
	}
	renewals := fmt.Sprintf("meter,certificate,valid from,valid until\nfirst,renewed,%s,%s\n", s.values["today"],
		s.values["nextyear"])
	approval, err := h.approval.Encode()
	if err != nil {
		return err
	}
	write := func(name, text string) error { return os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600) }
	return errors.Join(write("recording.csv", recording.String()), write("renewals.csv", renewals),
		write("reference.csv", "counter,reference (km/h)\n1,50\n"),
		write("approval.dsse", string(approval)), write("tested", testReport),
		write("table.json", nationalTable), writeMeters(filepath.Join(s.dir, "meters.csv"), 10),
		s.countThrough(filepath.Join(s.network.Dir, founding.BookFile), "", s.received.Load))
}
