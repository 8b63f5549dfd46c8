package sources

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"
)

// A need is what a command needs from the ledger.
type need int

const (
	// present is the need of an answer that a later statement can overturn, such as a status or a usable value.
	present need = iota
	// history is the need of an answer that stays true as of the time that it states.
	history
	// material is the need of a command that writes a draft or fetches a file, and claims nothing. The ledger or a
	// verifier checks the result later.
	material
)

// A row is a command line with its need. The line may use the files of [network.fill], the words of [network.words],
// and @ for a new directory. A line of the office names a page.
type row struct {
	need need
	line string
}

const (
	days    = " --from 2100-06-01 --until 2100-06-02"
	always  = " --from 2000-01-01 --until 2101-01-01"
	earlier = " --at 2100-06-02"
)

var table = []row{
	{present, "meter list"},
	{present, "meter show home"},
	{present, "meter history home"},
	{present, "meter measurements road --csv"},
	{present, "meter measurements road --sum speed"},
	{present, "meter bill home --json"},
	{present, "meter bill home --every day"},
	{present, "meter compare road --reference radar.csv --permissible 3%"},
	{present, "receipt list road"},
	{present, "bundle list road"},
	{present, "receipt verify receipt --today"},
	{present, "receipt verify canary --today"},
	{present, "receipt show receipt --today"},
	{present, "receipt report bundle --today"},
	{present, "bundle verify bundle --today"},
	{present, "bundle show bundle --today"},
	{present, "notice road 1 --url https://radar.example --out @/notices"},
	{present, "notice road 2 --url https://radar.example --out @/notices"}, // a test signal
	{present, "evidence list road"},
	{present, "evidence show PICTURE --meter road"},
	{present, "module list"},
	{present, "module show speed"},
	{present, "approval list"},
	{present, "approval show speed"},
	{present, "table list"},
	{present, "table show test"},
	{present, "node show endorser-university"},
	{present, "affected --meter road --csv"},
	{present, "affected --module speed"},
	{present, "office /"},
	{present, "office /meter/home"},
	{present, "office /approvals"},
	{present, "office /export/register.csv"},
	{present, "office /form/affected?meter=road"},

	{history, "meter list" + earlier},
	{history, "meter show home" + earlier},
	{history, "meter history home" + earlier},
	{history, "approval list" + earlier},
	{history, "approval history speed"},
	{history, "node list"},
	{history, "network list"},
	{history, "network expire list"},
	{history, "meter silence"}, // --silent is its limit on the age
	{history, "audit"},
	{history, "audit report"},
	{history, "audit report --from 2100-06-01"},
	{history, "account"},
	{history, "account list"},
	{history, "events"},
	{history, "events list"},
	{history, "canary list"},
	{history, "canary show test-1"},
	{history, "key uses road"},
	{history, "counterproof interval"},
	{history, "completeness prove road --from 1 --until 1 --out @/complete"},
	{history, "witness verify witnessed --witnesses witnesses --today"},
	{history, "approval verify net/approval.dsse --module interval --test-report net/type-test.json --online"},
	{history, "daily write @/days"},
	{history, "daily check days"},

	{material, "receipt get road 1 --out @/fetched"},
	{material, "bundle get road 1 --out @/bundle"},
	{material, "receipt renew @/receipt"},
	{material, "ocmf stations records --out @/stations.csv"},
	{material, "approval export speed"},
	{material, "approval status withdraw speed --reason recall"},
	{material, "approval doubt speed --reason recall" + days},
	{material, "meter status suspend my-meter --reason recall"},
	{material, "meter parameters my-meter --seal 2 --reason resealed"},
	{material, "meter batch suspend recall.csv --for-all reason=recall --out @/draft"},
	{material, "meter correct my-meter --seal 2 --reason mistyped"},
	{material, "meter doubt home --reason flood" + days},
	{material, "meter rollover my-meter --new spare --first-counter 9"},
	{material, "table draft table.json --from 2102-01-01"},
	{material, "network change draft --limit lateness=96h --out @/draft"},
	{material, "network change show change --online"},
	{material, "node revoke endorser-operator --reason copied --draft @/draft"},
	{material, "meter register spare --dir spare --module interval --odd-dates --draft @/draft"},
	{material, "approval draft --renew net/approval.dsse --until 2120-01-01"},
	{material, "canary prepare my-meter --dir net/meters/my-meter --id t --passes 1 --out @/secret --draft @/draft"},
	{material, "canary reveal --secret unrevealed --draft @/draft"},
	{material, "statement show suspension --online"},
	{material, "statement sign suspension --online --key net/keys/notified-body.pem --digest DIGEST --out @/signed"},
	{material, "statement pending suspension --online"},
	{material, "statement redraft suspension --out @/draft"},
	{material, "trust show"},
	{material, "trust update"},
}

// withRegister has the rows that need record version 5.
var withRegister = []row{
	{present, "meter bill --all --csv" + always},
	{present, "meter bill home --out @/bill.zip"},
	{present, "responsibility list"},
	{present, "responsibility show meter/road"},
}

// notRun lists the commands that can connect to a node but have no row, by the reason.
var notRun = map[string][]string{
	"starts a separate network": {"demo", "dev", "dev node", "attack run", "bench", "bench endorsers",
		"bench overload", "bench feed", "bench audit", "bench age", "bench grid"},
	"submits, and the ledger decides": {"statement submit", "evidence reader", "evidence erase"},
	"acts as a meter, and verifies each receipt": {"meter send", "meter simulate", "meter heartbeat", "meter enrol",
		"meter outbox", "canary send", "ocmf import"},
	"asks a gateway or an endorser": {"meter keygen", "evidence put", "evidence get", "module install",
		"module get"},
	"questions every node, and reports on each":             {"status", "doctor", "network wait", "network learn"},
	"follows a ledger; its own package tests these sources": {"monitor", "witness feed"},
	"copies or checks the data of one replica, whatever its age": {"ledger join", "ledger backup", "ledger restore",
		"ledger verify", "ledger info", "network backup", "network restore", "recovery lock", "recovery draft",
		"recovery apply"},
	"needs an organisation's directory, and only drafts or submits": {"network sync", "node new", "node register",
		"node renew-tls"},
	"needs a second notified body or a retention period, and only drafts": {"responsibility claim",
		"responsibility transfer", "responsibility surveillance", "network expire draft"},
}

// readNoLedger lists the commands that cannot connect to a node.
var readNoLedger = []string{
	"version", "man", "dev kill", "dev start", "attack list", "attack show", "bench plan", "bench table",
	"meter conformance", "meter challenge", "receipt code", "evidence key", "ocmf verify", "ocmf key", "ocmf simulate",
	"module new", "module lower", "module inspect", "module run", "module test", "module export", "table consider",
	"statement merge", "init", "network draft", "network show", "network sign", "network assemble", "network verify",
	"key new", "key show", "key backup", "certificate list", "certificate show", "certificate issue",
	"certificate new-ca", "config list", "config show", "config example", "config validate", "witness list",
	"witness key", "trust replace", "daily list", "daily outliers", "completeness verify",
}

func TestEveryCommandIsInTheTable(t *testing.T) {
	listed := map[*cobra.Command]bool{}
	for _, r := range slices.Concat(table, withRegister) {
		listed[commandOf(r.line)] = true
	}
	mark := func(name string) *cobra.Command {
		c := commandOf(name)
		if listed[c] || c.CommandPath() != "lacre "+name {
			t.Errorf("%q is listed twice, or is no command", name)
		}
		listed[c] = true
		return c
	}
	for _, names := range notRun {
		for _, name := range names {
			mark(name)
		}
	}
	for _, name := range readNoLedger {
		c := mark(name)
		for _, flag := range []string{"server", "ledger", "timeout"} {
			if hasFlag(c, flag) {
				t.Errorf("%q has --%s: give it a row, or a reason in notRun", name, flag)
			}
		}
	}

	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		isGroup := c.HasSubCommands() && !c.HasAvailableLocalFlags()
		if c.Runnable() && !isGroup && !listed[c] {
			t.Errorf("%q needs a row in the table, or an entry in readNoLedger", c.CommandPath())
		}
		for _, child := range c.Commands() {
			visit(child)
		}
	}
	visit(tree)
}
