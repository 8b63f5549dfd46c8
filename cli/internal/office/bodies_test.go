package office

import (
	"context"
	"encoding/hex"
	"html"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/oldfounding"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// bodies is a separate network that had two notified bodies when it reached record version 6. Its module and its first
// meters therefore have no responsible body. The examiner is that of "notified-body".
type bodies struct {
	*examiner
	n     *devnet.Network
	south *examiner
}

func startBodies(t *testing.T) *bodies {
	t.Helper()
	oldfounding.Allow()
	n, err := devnet.CreateAmended(filepath.Join(t.TempDir(), "network"), devnet.DefaultShape(), time.Now(),
		func(terms *founding.Terms) { terms.RecordVersion = 5 })
	check(t, err)
	stop, err := n.Start(context.Background(), slog.New(slog.DiscardHandler))
	check(t, err)
	t.Cleanup(func() { check(t, stop()) })
	check(t, n.Prepare(t.Context()))
	b := &bodies{examiner: startOn(t, n, t.TempDir()), n: n}
	south := &recordv1.NotifiedBody{Id: "south", Threshold: 1}
	b.south, south.Keys = b.join("south")
	b.configure(func(c *recordv1.NetworkConfig) { c.NotifiedBodies = append(c.NotifiedBodies, south) }, "south")
	b.configure(func(c *recordv1.NetworkConfig) { c.RecordVersion = 6 })
	return b
}

// join starts an office with a new key.
func (b *bodies) join(name string) (*examiner, [][]byte) {
	signer, err := statement.GenerateKey(b.n.KeyPath(name), statement.Ed25519)
	check(b.t, err)
	key, err := KeyFile(b.n.KeyPath(name), true)
	check(b.t, err)
	return startOn(b.t, b.n, b.t.TempDir(), key), [][]byte{statetest.Tagged(signature.Ed25519, signer)}
}

func (b *bodies) header(subject string) *recordv1.StatementHeader {
	ledger, err := b.Desk.Network.Certified(b.t.Context(), b.n.NetworkID)
	check(b.t, err)
	place := statement.Place{NetworkID: ledger.Config().NetworkID}
	place.Sequence, place.Predecessor, err = state.NextStatement(ledger, subject)
	check(b.t, err)
	return place.Header(subject, time.Now())
}

// decide records a statement with a majority of the root keys and any other keys. Except for a configuration, it first
// checks that the office can show the statement in Portuguese.
func (b *bodies) decide(m proto.Message, keys ...string) {
	b.t.Helper()
	file, e, err := statement.NewDraft(m)
	check(b.t, err)
	if e.PayloadType != record.TypeNetworkConfig {
		reader := startOn(b.t, b.n, b.t.TempDir())
		check(b.t, reader.save(file, ".json"))
		reader.portuguese("Assinar", reader.firstInInbox().path)
	}
	for _, name := range append(keys, "authority", "institute", "operator") {
		key, err := statement.ReadKey(b.n.KeyPath(name))
		check(b.t, err)
		check(b.t, signers.Sign(nil, e, name, key))
	}
	desk := b.Desk
	desk.User = new(request)
	_, err = desk.SubmitAll(b.t.Context(), batch.Batch{e}, false)
	check(b.t, err)
	b.awaitReplicas()
}

func (b *bodies) configure(change func(*recordv1.NetworkConfig), keys ...string) {
	ledger, err := b.Desk.Network.Certified(b.t.Context(), b.n.NetworkID)
	check(b.t, err)
	c := proto.CloneOf(ledger.Config().Message)
	c.Header = b.header(record.SubjectNetwork)
	change(c)
	b.decide(c, keys...)
}

func (b *bodies) transfer(subject, to string) {
	b.t.Helper()
	b.decide(&recordv1.Responsibility{Header: b.header(record.SubjectResponsibility(subject)), About: subject,
		NotifiedBody: to})
}

// portuguese is like do in Portuguese. It demands that the page has no untranslated message.
func (e *examiner) portuguese(want, path string, values ...string) answer {
	e.t.Helper()
	e.do("Tarefas", "tasks?lang=pt-BR")
	defer e.do("Tasks", "tasks?lang=en")
	a := e.do("", path, values...)
	if !strings.Contains(html.UnescapeString(a.body), want) {
		e.t.Errorf("%s: no %q", path, want)
	}
	for _, left := range regexp.MustCompile(`<span lang="en">([^<]*)`).FindAllStringSubmatch(a.body, -1) {
		e.t.Errorf("in English: %s", left[1])
	}
	return a
}

func (e *examiner) record(review answer) {
	e.t.Helper()
	e.do(recorded, review.path, "action=sign", "key=0", "intended=on")
}

func TestTwoNotifiedBodies(t *testing.T) {
	testtier.Integration(t)
	b := startBodies(t)
	south, module := b.south, instrument.Default().Current().Digest
	day := func(months int) string { return time.Now().UTC().AddDate(0, months, 0).Format(time.DateOnly) }
	const responsible = "<dt>Responsible notified body</dt>"

	// Any body decides about a subject that has no responsible body.
	if strings.Contains(b.do("History", "meter/road").body, responsible) {
		t.Error("an unassigned meter has a responsible body")
	}
	south.record(south.do("Review", "form/suspend", "meter=road"))
	b.record(b.portuguese("qualquer órgão pode decidir sobre o software", b.registration("a", "table=br").path))
	b.transfer(record.SubjectUnassigned, devnet.NotifiedBody)
	south.do(responsible+"<dd>notified-body<", "meter/road")
	south.portuguese("<dt>Órgão metrológico responsável</dt><dd>notified-body<", "meter/a")

	// South is warned about the other body's module and table, and cannot decide about its subjects.
	table, err := os.ReadFile("../../../examples/tables/br.json")
	check(t, err)
	publish := "table-file@br.json=" + string(table)
	b.record(b.portuguese("Órgão responsável: notified-body", "form/national-table", publish, "from="+day(2)))
	review := south.registration("b", "table=br")
	for _, used := range []string{"software speed", "national table br"} {
		if n := strings.Count(review.body, "would depend on that body, which decides about the "+used); n != 2 {
			t.Errorf("%d warnings about the %s, want one in the summary and one in the full text", n, used)
		}
	}
	south.record(south.portuguese("se o seu órgão não for notified-body", review.path))
	b.do(responsible+"<dd>south<", "meter/b")
	review = south.do("Responsible notified body: notified-body", "form/suspend", "meter=a")
	south.do("the responsible body, notified-body", review.path, "action=sign", "key=0")
	south.portuguese("do órgão responsável, notified-body", review.path, "action=sign", "key=0")
	if len(south.inboxFiles()) > 0 {
		t.Error("a refused signature is in the inbox")
	}
	review = b.do("Review", "form/spreadsheet", "change=decommission", "spreadsheet@a.csv=meter\na\nroad\n")
	if n := strings.Count(review.body, "1 missing"); n != 1 {
		t.Errorf("the body that signs for two meters is listed %d times", n)
	}

	// Planned decisions.
	b.portuguese("substitui a versão 1", "form/national-table", publish, "from="+day(1))
	b.portuguese("mais de cinco anos", "form/national-table", publish, "from="+day(70))
	b.portuguese("mais de cinco anos", "form/suspend", "meter=a", "at="+day(70))
	b.portuguese("seria recusada agora", "form/national-table", publish, "from="+day(-1))
	status := "module=" + hex.EncodeToString(module[:])
	b.portuguese("Atenção: esta declaração seria recusada agora", "form/module-status", status, "change=resume")
	b.record(b.do("Review", "form/module-status", status, "change=suspend", "at="+day(2)))
	b.portuguese("torna sem efeito a suspensão", "form/module-status", status, "change=suspend", "at="+day(1))

	// The organisations lift a doubt, and an authority suspends.
	south.record(south.do("Review", "form/doubt", "meter=a", "from=2020-01-01", "reason=x"))
	b.portuguese("3 das 4 chaves raiz", "form/doubt", "meter=a", "none=on", "reason=x")
	b.decide(&recordv1.Doubt{Header: b.header("doubt/meter/a"), About: "meter/a", Reason: "x"})
	market, keys := b.join("market")
	b.decide(&recordv1.Surveillance{Header: b.header("surveillance/market"), AuthorityId: "market", Keys: keys,
		Threshold: 1, NotifiedBodies: []string{devnet.NotifiedBody}}, "market")
	review = market.portuguese("autoridade de fiscalização market", "form/suspend", "meter=a")
	market.portuguese("Autoridade de fiscalização market", review.path, "action=sign", "key=0")
	market.portuguese("só pode suspender", market.do("Review", "form/resume", "meter=a").path, "action=sign", "key=0")
	market.portuguese("só fiscaliza", market.do("Review", "form/suspend", "meter=b").path, "action=sign", "key=0")
	b.portuguese("Autoridade de fiscalização market", "meter/a")
	b.portuguese("organização institute", "meter/a")

	// A transfer reverses the roles.
	b.transfer("meter/a", "south")
	b.do(responsible+"<dd>south<", "meter/a")
	b.do("the responsible body, south", b.do("Review", "form/resume", "meter=a").path, "action=sign", "key=0")
	south.record(south.do("Review", "form/resume", "meter=a"))

	// A body that has left stays responsible. The only body needs no mention.
	b.decide(&recordv1.Surveillance{Header: b.header("surveillance/market"), AuthorityId: "market", Keys: keys,
		Threshold: 1}, "market")
	b.configure(func(c *recordv1.NetworkConfig) { c.NotifiedBodies = c.NotifiedBodies[:1] })
	b.do(responsible+"<dd>south<", "meter/a")
	b.portuguese("saiu da rede", "form/decommission", "meter=a")
	market.record(market.portuguese("saiu da rede", "form/suspend", "meter=b"))
	b.transfer("body/south", devnet.NotifiedBody)
	if strings.Contains(b.do("History", "meter/a").body, responsible) {
		t.Error("the only body is named")
	}
}

func TestAChangeCarriesTheDoubtOfAnotherBody(t *testing.T) {
	testtier.Integration(t)
	b := startBodies(t)
	b.record(b.registration("a"))
	south := b.south
	south.Inbox = b.Inbox
	doubt := func(id string) {
		south.record(south.do("Review", "form/doubt", "meter="+id, "statement=1", "from=2020-01-01", "reason=tape"))
	}
	const form = "form/parameters"
	doubt("a")
	b.portuguese("assinar encerra a dúvida", form, "meter=a", "spacing=2500")
	b.portuguese("continua valendo", form, "meter=a", "spacing=2500", "carry-doubts=on")

	// Each body signs its own statement of the file.
	review := b.portuguese("precisa ser assinada pelo órgão south", form, "meter=a", "seal=2")
	b.do("Signed", review.path, "action=sign", "key=0")
	south.do("notified body south", south.firstInInbox().path)
	file, err := batch.Read(b.inboxFiles()[0])
	check(t, err)
	south.do(recorded, south.firstInInbox().path, "action=sign", "key=0", "fingerprint="+file.Digest().String())
	south.portuguese("abrange também a declaração 2", "form/doubt", "meter=a", "statement=1", "from=2021-01-01",
		"reason=x")
	south.record(south.do("Review", "form/doubt", "meter=a", "statement=1", "none=on", "reason=examined"))

	// A doubt overtakes a signed change.
	b.record(b.registration("b"))
	b.do("Signed", b.do("Review", form, "meter=b", "spacing=2500").path, "action=sign", "key=0", "hold=on")
	doubt("b")
	review = b.portuguese("encerrariam a dúvida", b.firstInInbox().path)
	b.do("continues under the new parameters", review.path, "action=redraft", "carry-doubts=on")
}
