package standing

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	_ "modernc.org/sqlite" // registers the driver

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

var programs string // directory of the programs that the tests build

func TestMain(m *testing.M) {
	var err error
	if programs, err = os.MkdirTemp("", "standing"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(programs)
	m.Run()
}

var buildMirror = sync.OnceValue(func() error {
	//nolint:noctx // it runs once for all tests.
	build := exec.Command("go", "build", "-ldflags=-s", "-o", programs, "../../../services/mirror/cmd/lacre-mirror")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
})

// prepare builds the mirror, and gives the commands an empty cache.
func prepare(t *testing.T) {
	t.Helper()
	testshort.StartsProcesses(t)
	if err := buildMirror(); err != nil {
		t.Fatal(err)
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir()) // after the build, which has its cache there too
}

// limits are the speed limits of the sites, in km/h.
var limits = map[string]int64{"km 7": 60, "km 9": 60, "km 70": 110}

// A job is lacre-mirror with the ticket job of docs/operate/mirror.md, and the model of that job.
type job struct {
	*served
	db      *sql.DB
	recipes map[string]string
	read    uint64                  // the records before this one were handled
	tickets map[*measurement]string // the site of an open ticket, or "withdrawn"
}

func (s *served) startMirror() *job {
	config := s.write("mirror.yaml", fmt.Appendf(nil, "database: {sqlite: %q}\ntrust: %q\nledger:\n  network_id: %q\n"+
		"  replicas: [{address: %q, spki: %q}]\n", s.path("mirror.db"), s.write("first-trust", s.read("trust")),
		s.ID.String(), s.endpoint.Address, s.endpoint.SPKI))
	mirror := exec.CommandContext(s.ctx, filepath.Join(programs, "lacre-mirror"), "-config", config)
	var log strings.Builder
	mirror.Stderr = &log
	s.must(mirror.Start())
	ended := make(chan struct{})
	go func() {
		_ = mirror.Wait() // the log has the cause
		close(ended)
	}()
	j := &job{served: s, recipes: map[string]string{}, tickets: map[*measurement]string{}}
	s.TB.Cleanup(func() {
		_ = mirror.Process.Kill() // it may have ended
		<-ended
	})
	testwait.Until(s.TB, "the database", func() error {
		select {
		case <-ended:
			return testwait.Final(fmt.Errorf("the mirror ended: %s", log.String()))
		default:
		}
		_, err := os.Stat(s.path("mirror.db-wal"))
		return err
	})
	var err error
	j.db, err = sql.Open("sqlite", "file:"+s.path("mirror.db")+"?_pragma=busy_timeout(60000)")
	s.must(err)
	j.db.SetMaxOpenConns(1)
	s.TB.Cleanup(func() { s.must(j.db.Close()) })
	manual, err := os.ReadFile("../../../docs/operate/mirror.md")
	s.must(err)
	for _, m := range regexp.MustCompile("(?s)<!-- query: (\\w+) -->\n```sql\n(.*?)```").FindAllSubmatch(manual, -1) {
		j.recipes[string(m[1])] = string(m[2])
	}
	j.recipes["poll"] = strings.ReplaceAll(j.recipes["poll"], "age_seconds >= 600", "FALSE") // the world is in the past
	j.catchUp()
	j.do(j.recipes["setup"])
	for site, kmh := range limits {
		j.do(fmt.Sprintf("INSERT INTO limits VALUES ('%s', %d)", site, kmh))
	}
	return j
}

func (j *job) do(query string) {
	_, err := j.db.ExecContext(j.ctx, query)
	j.must(err)
}

// column returns the first column of a query's rows, sorted.
func (j *job) column(query string, args ...any) (list []string) {
	rows, err := j.db.QueryContext(j.ctx, query, args...)
	j.must(err)
	defer rows.Close()
	for rows.Next() {
		var text string
		j.must(rows.Scan(&text))
		list = append(list, text)
	}
	j.must(rows.Err())
	slices.Sort(list)
	return list
}

func (j *job) catchUp() {
	testwait.Until(j.TB, "the mirror to catch up", func() error {
		var blocks int
		if err := j.db.QueryRowContext(j.ctx, "SELECT blocks FROM mirror").Scan(&blocks); err != nil {
			return err
		}
		return testwait.Want(blocks == len(j.Store.Blocks), "the mirror has %d of %d blocks", blocks, len(j.Store.Blocks))
	})
}

// poll runs the ticket job once, and compares its tickets with the model's.
func (j *job) poll() {
	j.catchUp()
	if j.instrument.Name != "speed" {
		return
	}
	j.do(j.recipes["poll"])
	var want []string
	for _, m := range j.measurements {
		a := j.want(m)
		// A measurement is judged when it is new, and again when its site is corrected.
		judged := m.index >= j.read || a.site != j.upTo(j.read).judge(m, true).site
		switch ticket, violation := j.tickets[m], a.outcome == "unchallenged" && a.considered > 1000*limits[a.site]; {
		case ticket == "withdrawn":
		case violation && (ticket != "" || judged):
			j.tickets[m] = a.site
		case ticket != "":
			j.tickets[m] = "withdrawn"
		}
		if j.tickets[m] != "" {
			want = append(want, fmt.Sprint(m.index, " ", j.tickets[m]))
		}
	}
	j.read = j.Store.Head().Size
	j.log("sqlite3 mirror.db <poll.sql")
	slices.Sort(want)
	j.agree("tickets", nil, j.column(`SELECT record || ' ' || CASE WHEN withdrawn_by IS NULL THEN site
		ELSE 'withdrawn' END FROM tickets`), want)

	reissued := j.column("SELECT meter || ' ' || counter FROM (" + strings.TrimRight(j.recipes["reissue"], ";\n") + ")")
	for _, m := range j.measurements {
		if j.want(m).outcome == "corrected" {
			j.agree("whether the job recalculates", m, slices.Contains(reissued, fmt.Sprint(m.meter, " ", m.counter)), true)
		}
	}
}

// check compares the mirror's views and its change feed.
func (j *job) check() {
	for _, m := range j.measurements {
		want := j.want(m)
		got := j.column(`SELECT outcome || ' ' || site || ' ' || (COALESCE(caveats, '') LIKE '%periodUnknown%')
			FROM measurements WHERE record = ?`, m.index)
		j.agree("the view measurements", m, got, []any{want.outcome, want.site, map[bool]int{true: 1}[m.unusable]})
		j.agree("the view measurement_objections", m, j.column(`SELECT reason || '@' || statement
			FROM measurement_objections WHERE record = ? AND effect <> 'caveat'`, m.index), want.objections)
		j.agree("whether the mirror calls the result invalid", m,
			j.column("SELECT refusal IS 'INVALID_RESULT' FROM measurements WHERE record = ?", m.index)[0] == "1",
			m.certified().defect() != "")
		listed := want.listed()
		for _, view := range []string{"measurements", j.instrument.Name + "_measurements", "measurement_values"} {
			for _, got := range j.column("SELECT outcome || ' ' || use FROM "+view+" WHERE record = ?", m.index) {
				j.agree("the view "+view, m, got, listed.outcome+" "+listed.use)
			}
		}
		if listed.use == "none" {
			got := j.column("SELECT 1 FROM measurements WHERE record = ? AND (considered NOTNULL OR considered_text NOTNULL)",
				m.index)
			j.agree("the considered value", m, got, []string{})
		}
		if want.outcome == "unchallenged" {
			got := j.column("SELECT 1 FROM measurements WHERE record = ? AND caveats LIKE '%tooUncertain%'", m.index)
			j.agree("whether the mirror calls the value too uncertain", m, len(got) > 0, want.uncertain)
		}
		if want.use == "certified" && want.considered != 0 {
			got := j.column("SELECT considered || ' ' || unit || ' ' || scale FROM measurements WHERE record = ?", m.index)
			measured := j.instrument.Current().Values[0]
			j.agree("the considered value", m, got, []any{want.considered, measured.Unit, measured.Scale})
		}
	}
	feed := j.column("SELECT cursor FROM changes WHERE kind = 'statement'")
	for _, s := range j.history {
		changes, concerns := false, false
		for _, m := range j.measurements {
			if m.index < s.index {
				before, after := j.upTo(s.index).judge(m, false), j.upTo(s.index+1).judge(m, false)
				changes = changes || fmt.Sprint(before) != fmt.Sprint(after)
				concerns = concerns || s.kind == correction && slices.Contains(after.caveats, "registrationCorrected") ||
					m.period != span{} && len(after.objections) > 0
			}
		}
		// The feed also lists a second correction of a description, which adds no new caveat, and a statement that
		// changes which part of a period is contested.
		if listed := slices.Contains(feed, fmt.Sprint(s.index)); listed != changes && (!listed || !concerns) {
			j.agree(fmt.Sprint("whether the change feed lists record ", s.index), nil, listed, changes)
		}
	}
}
