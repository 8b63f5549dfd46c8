package standing

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	page "github.com/lacre-metrology/lacre/services/public/page/answer"
)

// forks returns two ledgers of one network, certified with the same keys. Each has another measurement for counter 1,
// and has its receipt and bundle in its directory. The first is the real one, and is longer.
func forks(t *testing.T) (honest, forger *served) {
	t.Helper()
	prepare(t)
	honest, forger = serve(t, "speed", state.RecordVersion), serve(t, "speed", state.RecordVersion)
	for variant, s := range []*served{honest, forger} {
		s.pass(s.register("m-1", "km 7", always), 3*variant)
		s.lacre("bundle get m-1 1 --out @/bundle")
		s.lacre("receipt get m-1 1 --out @/receipt")
	}
	honest.wait(1)
	return honest, forger
}

// today runs "receipt verify --today", and returns the exit code and the outcome.
func (s *served) today(file string) []any {
	var out strings.Builder
	code := command.Main([]string{"receipt", "verify", file, "--today", "--json", "--trust",
		s.path("trust"), "--stale", anyAge, "--server", s.endpoint.Address, "--spki", s.endpoint.SPKI}, nil, &out,
		io.Discard)
	var got verdict
	s.must(json.Unmarshal([]byte(out.String()), &got))
	return []any{code, got.Assessment.Outcome}
}

func TestB5_TodayRefutesATreeThatTheLedgerNeverHad(t *testing.T) {
	honest, forger := forks(t)
	ask := honest.startSite()
	for _, name := range []string{"receipt", "bundle"} {
		honest.agree("a real "+name, nil, honest.today(honest.path(name)), []any{0, "unchallenged"})
		honest.agree("a forged "+name, nil, honest.today(forger.path(name)), []any{1, "forged"})
		for s, want := range map[*served]string{honest: "unchallenged", forger: "forged"} {
			got := honest.checkPage(ask, s.read(name), s.read(name+".standing"), s.read(name+".register"))
			honest.agree("the check page with a "+name, nil, got.Assessment.Outcome, want)
		}
	}

	// A tree that is longer than the replica's may be forged, or the replica may be behind.
	forger.wait(1)
	forger.wait(1)
	forger.lacre("bundle get m-1 1 --out @/longer")
	honest.agree("a longer tree", nil, honest.today(forger.path("longer")), []any{2, "unknown"})

	// The ledger has no meter m-2, so it has no statements on it either.
	forger.pass(forger.register("m-2", "km 7", always), 3)
	forger.lacre("receipt get m-2 1 --out @/stranger")
	for honest.Store.Head().Size < forger.Store.Head().Size {
		honest.wait(1)
	}
	honest.agree("an unknown meter", nil, honest.today(forger.path("stranger")), []any{1, "forged"})
}

func TestB5_ALyingReplicaCannotDiscreditAReceipt(t *testing.T) {
	honest, forger := forks(t)
	forger.wait(1)
	sizes := page.Files("bundle", honest.read("bundle"), nil, nil, honest.read("trust"), honest).Sizes
	proofOf := func(s *served) (current receiptcheck.Current) {
		s.startSite()("/api/current", fmt.Sprintf(`{"sizes": [%d]}`, sizes[0]), &current)
		return current
	}
	// In this bundle, the keys of both ledgers are retired.
	config := proto.CloneOf(honest.Config)
	config.Replicas[0].CosignerKey = statetest.Tagged(signature.Ed25519, statetest.Key("new"))
	policy, err := state.PolicyOf(config, honest.ID)
	honest.must(err)
	first, err := trust.Parse(honest.read("trust"))
	honest.must(err)
	retired, err := first.Extend(1000, policy)
	honest.must(err)

	sound, forked := proofOf(honest), proofOf(forger)
	p := sound.Prefixes[0]
	with := func(prefixes ...receiptcheck.Prefix) receiptcheck.Current {
		return receiptcheck.Current{Certificate: sound.Certificate, Prefixes: prefixes}
	}
	for name, c := range map[string]struct {
		trusted *trust.Bundle
		proof   any
	}{
		"no response":              {first, "busy"},
		"no certificate":           {first, receiptcheck.Current{Prefixes: sound.Prefixes}},
		"no prefix":                {first, with()},
		"another root":             {first, with(receiptcheck.Prefix{Size: p.Size, Proof: p.Proof})},
		"a short proof":            {first, with(receiptcheck.Prefix{Size: p.Size, Root: p.Root, Proof: p.Proof[1:]})},
		"a proof of another tree":  {first, with(forked.Prefixes...)},
		"a fork with retired keys": {retired, forked},
	} {
		proof, err := json.Marshal(c.proof)
		honest.must(err)
		a := page.Today("bundle", honest.read("bundle"), honest.read("bundle.standing"), honest.read("bundle.register"),
			c.trusted.Bytes(), proof, honest).Assessment
		caveats := []string{"ledgerUnconfirmed"}
		if c.trusted == retired {
			caveats = []string{"signersReplaced", "ledgerUnconfirmed"}
		}
		honest.agree(name, nil, []any{a.Outcome, a.Caveats}, []any{"unknown", caveats})
	}
}

// collude makes all endorsers claim 199 km/h, whatever the module computes.
func (s *served) collude() {
	run := s.run
	s.run = func(input []byte) ([]byte, uint64) {
		encoded, fuel := run(input)
		result, err := claim.ParseResult(encoded)
		s.must(err)
		result.Values[0] = 199_000
		return statetest.Result(result.Code, result.Values...), fuel
	}
}

func TestAWrongResultIsRefutedWithoutNamingTheBuiltInModule(t *testing.T) {
	s, m, _ := fixed(t, "speed", always)
	s.collude()
	vehicle := s.pass(m, 0)
	s.lacre("bundle get m-1 1 --out @/bundle")
	bare, err := receiptcheck.WithModule(s.read("bundle"), nil) // as releases up to 0.5.0 wrote it
	s.must(err)
	if len(bare) == len(s.read("bundle")) {
		t.Error("the fetched bundle has no module")
	}
	s.write("bare", bare)

	for _, verb := range []string{"verify", "show", "report", "renew"} {
		for _, file := range []string{"bundle", "bare"} {
			stdout, stderr := s.lacre("receipt %s @/%s", verb, file)
			if !strings.Contains(stdout+stderr, "but the endorsers claim") {
				t.Errorf("receipt %s %s does not refute the result:\n%.300s\n%s", verb, file, stdout, stderr)
			}
		}
	}
	s.agree("notice", nil, s.notices("", vehicle)[0].Status, "failed")
}

func TestAStandingFileDoesNotLendItsVerdictToAnotherResult(t *testing.T) {
	prepare(t)
	honest, forger := serve(t, "speed", state.RecordVersion), serve(t, "speed", state.RecordVersion)
	for _, s := range []*served{honest, forger} {
		m := s.register("m-1", "km 7", always)
		if s == forger { // the same sample gets another result
			s.collude()
		}
		s.pass(m, 0)
		s.lacre("receipt get m-1 1 --out @/receipt")
	}
	got := page.Files("receipt", forger.read("receipt"), honest.read("receipt.standing"), honest.read("receipt.register"),
		honest.read("trust"), honest)
	if got.Assessment.Outcome != "unknown" || !strings.Contains(got.Unused, "another record for the same sample") {
		t.Errorf("the outcome is %s and the note is %q; want unknown, and that the file is unused", got.Assessment.Outcome,
			got.Unused)
	}
}
