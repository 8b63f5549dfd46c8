package command

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
	"github.com/lacre-metrology/lacre/testbed/stranger"
)

// A drafter drafts on a running network through the program's three front ends.
type drafter struct {
	*devnet.Network
	name    string
	begun   time.Time // the earliest date of a draft
	inbox   string
	session *url.URL // of the office
	csrf    string
}

// An outcome is what a front end makes of an entry.
type outcome struct {
	statements []string
	remarks    []string // questions and warnings
	refusal    string
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDrafter(t *testing.T) *drafter {
	created := time.Now()
	n, err := devnet.Create(filepath.Join(t.TempDir(), "network"), devnet.DefaultShape(), created)
	noError(t, err)
	stop, err := n.Start(context.Background(), slog.New(slog.DiscardHandler))
	noError(t, err)
	t.Cleanup(func() { noError(t, stop()) })
	t.Setenv(base.NetworkVariable, n.Dir)
	// Package drafting dates parameters two seconds before the newest certificate, whose times are whole seconds.
	begun := created.Truncate(time.Second).Add(-2 * time.Second)
	return &drafter{Network: n, name: devnet.NetworkName, begun: begun}
}

// rename changes the network's name in its directory.
func (w *drafter) rename(t *testing.T, name string) {
	path := filepath.Join(w.Dir, founding.BookFile)
	book, err := os.ReadFile(path)
	noError(t, err)
	noError(t, os.WriteFile(path, bytes.Replace(book, []byte(`"`+w.name+`"`), []byte(`"`+name+`"`), 1), 0o600))
	w.name = name
}

// approveAll approves every built-in module and one other, and returns an empty entry for each.
func (w *drafter) approveAll(t *testing.T) (models []entry) {
	for _, of := range instrument.All() {
		for i := range of.Modules {
			models = append(models, entry{of: of, module: &of.Modules[i]})
		}
	}
	of, module := instrument.For(stranger.Versions("pump")[0])
	module.Digest = digest.Plain([]byte("pump"))
	module.Typical = []int64{10, 25, 80}
	module.FuelLimit = 1000
	models = append(models, entry{of: of, module: module})

	for _, e := range models {
		w.atApprover(t, func(ctx context.Context, c approvalv1.ApprovalServiceClient) error {
			terms, err := w.Terms(ctx, c, e.module, 2, e.module.Digest)
			if err == nil {
				_, _, err = w.Approve(ctx, c, terms)
			}
			return err
		})
	}
	return models
}

func (w *drafter) atApprover(t *testing.T, f func(context.Context, approvalv1.ApprovalServiceClient) error) {
	target := base.Target{Dir: w.Dir, Patience: base.Patience{Wait: 10 * time.Minute}}
	noError(t, target.Approver(t.Context(), f))
	w.awaitReplicas(t)
}

// awaitReplicas waits until the next draft sees what was recorded, whichever replica it reads.
func (w *drafter) awaitReplicas(t *testing.T) {
	_, err := w.WaitCaughtUp(t.Context())
	noError(t, err)
}

// registerUnchecked registers a simulated meter without any front end.
func (w *drafter) registerUnchecked(t *testing.T, id string, of *instrument.Instrument,
	change func(*recordv1.MeterRegistration)) {
	tls, err := devnet.NewIdentity()
	noError(t, err)
	key, err := statement.GenerateKey(filepath.Join(t.TempDir(), "key.pem"), statement.Ed25519)
	noError(t, err)
	w.atApprover(t, func(ctx context.Context, c approvalv1.ApprovalServiceClient) error {
		_, err := w.Register(ctx, c, devnet.SimulatedAs(of, id, key.Public(), tls), change)
		return err
	})
}

// enact drafts a statement with a command, signs it and submits it.
func (w *drafter) enact(t *testing.T, args ...string) {
	draft, signed := filepath.Join(t.TempDir(), "draft"), filepath.Join(t.TempDir(), "signed")
	must(t, append(args, "--out", draft)...)
	_, sum, _ := lacre("statement", "show", draft, "--digest")
	must(t, "statement", "sign", draft, "--digest", strings.TrimSpace(sum), "--key", w.KeyPath(devnet.NotifiedBody),
		"--out", signed)
	must(t, "statement", "submit", signed)
	w.awaitReplicas(t)
}

// meterFor returns a meter to which the entry's kind applies.
func meterFor(e *entry) string {
	switch e.kind {
	case batch.Register:
		return "new"
	case batch.Resealed:
		return "barred"
	case "resume":
		return "suspended"
	}
	return fmt.Sprintf("%s-%s", e.module.Name, e.module.Version)
}

// registerMeters records the table "br" and the meters of meterFor, and one with the certificate "C/other".
func (w *drafter) registerMeters(t *testing.T, models []entry, random *rand.Rand) {
	w.enact(t, "table", "draft", "../../../examples/tables/br.json", "--from", day(1))
	register := func(id string, e entry) {
		e.kind = batch.Register
		e.meter = id
		e.fill(random, 0)
		e.fields["certificate"] = "C/" + id
		e.fields["from"] = day(-1)
		must(t, "meter", "keygen", id)
		must(t, append(e.command(), "--key", w.KeyPath(devnet.NotifiedBody))...)
	}
	for _, e := range models {
		register(meterFor(&e), e)
	}
	for _, id := range []string{"barred", "suspended", "other"} {
		register(id, models[0])
	}
	w.enact(t, "meter", "status", "seal-broken", "barred")
	w.enact(t, "meter", "status", "suspend", "suspended")
	must(t, "meter", "keygen", "new")
}

// typed returns the entry's parameters as an examiner types them. Four decimals cannot be mistaken for thousands.
func (e *entry) typed() map[approval.Field]string {
	texts := make(map[approval.Field]string)
	for _, f := range e.schema().Parameters {
		if number, given := e.parameters[f.Name]; given {
			texts[f] = threeDecimals.ReplaceAllString(f.Value(number).Readable(), "${0}0")
		}
	}
	return texts
}

var threeDecimals = regexp.MustCompile(`\.\d{3}\b`)

// cells returns the entry as a table or a form has it. The function names the column or the field of a parameter.
func (e *entry) cells(t *testing.T, nameOf func(approval.Field) string) map[string]string {
	cells := map[string]string{"meter": e.meter}
	maps.Copy(cells, e.fields)
	if e.of.Session != nil && len(e.parameters) > 0 {
		key, err := curve.FromParameters(e.module.Typical)
		noError(t, err)
		cells["station-key"] = fmt.Sprintf("%x", key.Info())
		return cells
	}
	for f, text := range e.typed() {
		if e.module.OnRoad() && f.Name == statement.Spacing {
			cells["spacing"] = text
		} else {
			cells[nameOf(f)] = text
		}
	}
	return cells
}

// command returns the entry's command line, without its output.
func (e *entry) command() []string {
	args := []string{"meter", "status", e.kind, e.meter}
	switch e.kind {
	case batch.Register, batch.Parameters, correctVerification, doubt:
		args = []string{"meter", e.kind, e.meter}
	case correctParameters:
		args = []string{"meter", "correct", e.meter}
	}
	for name, value := range e.fields {
		args = append(args, "--"+name+"="+value)
	}
	for f, text := range e.typed() {
		args = append(args, "--parameter="+f.Name+"="+text)
	}
	return args
}

func (w *drafter) byCommand(t *testing.T, e *entry) outcome {
	if e.kind == batch.Register {
		return w.run(t, e.command(), "--draft")
	}
	return w.run(t, e.command(), "--out")
}

func (w *drafter) byTable(t *testing.T, e *entry) outcome {
	cells := e.cells(t, func(f approval.Field) string { return f.Name })
	var headings, values []string
	for _, name := range slices.Sorted(maps.Keys(cells)) {
		headings = append(headings, name)
		values = append(values, cells[name])
	}
	table := filepath.Join(w.Dir, "meters.csv")
	noError(t, os.WriteFile(table, []byte(strings.Join(headings, ";")+"\n"+strings.Join(values, ";")+"\n"), 0o600))
	return w.run(t, []string{"meter", "batch", e.kind, table}, "--out")
}

// run runs a command that writes a draft. It answers all questions in advance.
func (w *drafter) run(t *testing.T, args []string, outFlag string) outcome {
	c, _, err := newRoot(new(base.App)).Find(args)
	noError(t, err)
	for _, answer := range []string{"odd-dates", "odd-delay", "odd-numbers", "odd-table", "shared-certificate",
		"unseen"} {
		if c.Flags().Lookup(answer) != nil {
			args = append(args, "--"+answer)
		}
	}
	draft := filepath.Join(t.TempDir(), "draft")
	code, _, stderr := lacre(append(args, outFlag, draft)...)
	if code != base.ExitOK {
		return outcome{refusal: stderr}
	}
	warnings := regexp.MustCompile(`(?m)^(warning:|confirmed by) .*`).FindAllString(stderr, -1)
	return outcome{statements: w.statementsIn(t, draft), remarks: warnings}
}

// statementsIn returns the statements of a file as text, without the fields that depend on the clock.
func (w *drafter) statementsIn(t *testing.T, path string) (texts []string) {
	file, err := os.ReadFile(path)
	noError(t, err)
	b, err := batch.Parse(file)
	noError(t, err)
	for i, m := range b.Messages() {
		w.stopClock(m.ProtoReflect(), i > 0)
		texts = append(texts, prototext.MarshalOptions{}.Format(m))
	}
	return texts
}

// stopClock clears the times at which the test ran. In a statement that follows another of its file, it also clears
// the digests that may cover such a time.
func (w *drafter) stopClock(m protoreflect.Message, follows bool) {
	for f, v := range m.Range {
		switch name := string(f.Name()); {
		case f.IsList():
		case f.Message() != nil:
			w.stopClock(v.Message(), follows)
		case strings.HasSuffix(name, "_unix_nano") && v.Int() >= w.begun.UnixNano() && v.Int() <= time.Now().UnixNano():
			m.Clear(f)
		case follows && (name == "predecessor" || name == "parameters"):
			m.Clear(f)
		}
	}
}

// openOffice runs "lacre office" until the test ends, and follows its link.
func (w *drafter) openOffice(t *testing.T) {
	w.inbox = t.TempDir()
	output, stdout := io.Pipe()
	root := newRoot(&base.App{In: strings.NewReader(""), Out: stdout, Err: io.Discard})
	root.SetArgs([]string{"office", "--json", "--zone", "UTC", "--inbox", w.inbox})
	ended := make(chan error, 1)
	go func() {
		err := root.ExecuteContext(t.Context())
		stdout.CloseWithError(err)
		ended <- err
	}()
	t.Cleanup(func() { noError(t, <-ended) })

	var opened struct{ Link string }
	noError(t, json.NewDecoder(output).Decode(&opened))
	var err error
	w.session, err = url.Parse(opened.Link)
	noError(t, err)
	_, page := w.browse(t, opened.Link, nil)
	w.session.Path = regexp.MustCompile(`class="brand" href="([^"]+)"`).FindStringSubmatch(page)[1]
	_, page = w.browse(t, "form/suspend", nil)
	w.csrf = regexp.MustCompile(`name="csrf" value="([^"]+)"`).FindStringSubmatch(page)[1]
}

// browse gets a page of the office, or posts values to it. It returns the page that follows, and its address.
func (w *drafter) browse(t *testing.T, link string, values map[string]string) (address, page string) {
	target, err := w.session.Parse(link)
	noError(t, err)
	var body bytes.Buffer
	method, form := http.MethodGet, multipart.NewWriter(&body)
	if values != nil {
		method = http.MethodPost
		for name, value := range values {
			noError(t, form.WriteField(name, value))
		}
		noError(t, form.WriteField("csrf", w.csrf))
		noError(t, form.Close())
	}

	r, err := http.NewRequestWithContext(t.Context(), method, target.String(), &body)
	noError(t, err)
	r.Header.Set("Origin", "http://"+w.session.Host)
	r.Header.Set("Content-Type", form.FormDataContentType())
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
	noError(t, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	noError(t, err)
	return response.Request.URL.String(), string(content)
}

// itemsUnder returns the text of each list item in the section of a page that has the given heading.
func itemsUnder(page, heading string) (items []string) {
	_, section, _ := strings.Cut(page, ">"+heading+"</h2>")
	section, _, _ = strings.Cut(section, "</section>")
	for _, item := range regexp.MustCompile(`(?s)<li.*?</li>`).FindAllString(section, -1) {
		items = append(items, html.UnescapeString(regexp.MustCompile(`<.*?>`).ReplaceAllString(item, "")))
	}
	return items
}

func (w *drafter) byForm(t *testing.T, e *entry) outcome {
	review, page := w.browse(t, "form/"+e.kind, e.cells(t, func(f approval.Field) string {
		return "parameter-" + digest.Plain([]byte(f.Name+"\x00"+f.Unit)).String()
	}))
	if !strings.Contains(review, "/review/") {
		return outcome{refusal: fmt.Sprint(itemsUnder(page, "There is a problem"))}
	}
	warnings := slices.DeleteFunc(itemsUnder(page, "Notes"), func(note string) bool {
		return !strings.HasPrefix(strings.ToLower(note), "warning: ")
	})
	remarks := slices.Concat(warnings, itemsUnder(page, "Possible mistakes"))
	if len(remarks) > 0 {
		w.checkPortuguese(t, review, remarks)
	}

	w.browse(t, review, map[string]string{"action": "save"})
	files, err := filepath.Glob(filepath.Join(w.inbox, "*.*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("the inbox has the files %q: %v", files, err)
	}
	statements := w.statementsIn(t, files[0])
	noError(t, os.Remove(files[0]))
	return outcome{statements: statements, remarks: remarks}
}

// checkPortuguese checks that a review page translates its questions and warnings.
func (w *drafter) checkPortuguese(t *testing.T, review string, remarks []string) {
	_, page := w.browse(t, review+"?lang=pt-BR", nil)
	w.browse(t, "tasks?lang=en", nil)
	for _, text := range remarks {
		if strings.Contains(html.UnescapeString(page), topics.FindString(text)) {
			t.Errorf("the office does not translate %q", text)
		}
	}
}
