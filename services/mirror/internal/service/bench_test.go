package service

import (
	"flag"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

var (
	benchLedger = flag.Int("ledger", 100_000, "measurements on the ledger of BenchmarkCatchUp")
	benchRows   = flag.Int("rows", 10_000_000, "rows in the database of BenchmarkSiteAndDay")
)

// fleet is the number of meters. Each site has four of them.
const fleet = 200

// newFleet registers meters whose module has the values of the built-in one for speed.
func newFleet(tb testing.TB, db *dbtest.Database) *world {
	w := newWorld(tb, db, statetest.Options{})
	w.Do(func(n *statetest.Network) { *n = *another(n, "speed", approval.SchemaOf(speed.Schema()).Values) })
	for i := range fleet {
		w.register(fmt.Sprint("km ", i/4), fmt.Sprint("sp-", i))
	}
	return w
}

// traffic records a block in which a vehicle passes each meter. One in ten has a picture.
func (w *world) traffic() {
	w.Do(func(n *statetest.Network) {
		n.NowUnix++
		var passages []passage
		for i := range int64(fleet) {
			c := w.meters[fmt.Sprint("sp-", i)].Capture(func(h *sample.Header) {
				if i%10 == 0 {
					h.Evidence = []sample.Evidence{{Digest: digest.Plain(h.Previous[:]), Size: 50_000,
						MediaType: "image/jpeg"}}
				}
			})
			passages = append(passages, passage{c, abi.CodeValid,
				[]int64{60_000 + 97*i, 812, 60_100, 59_900, 60_020, 371_000, 371_900, 4200, 150, 1, 21_000, 998,
					9000, 9100}})
		}
		submit(n, passages...)
	})
}

// BenchmarkCatchUp measures a mirror process from its start until an empty database has the whole ledger, which this
// process serves over TLS. CPU time and memory are the mirror's; they do not include the server of PostgreSQL.
func BenchmarkCatchUp(b *testing.B) {
	w := newFleet(b, dbtest.New(b, "sqlite"))
	for range *benchLedger / fleet {
		w.traffic()
	}
	for _, kind := range dbtest.Kinds() {
		b.Run(kind, func(b *testing.B) {
			var cpu time.Duration
			var peakKB int
			for b.Loop() {
				b.StopTimer()
				run := *w
				run.tb, run.db = b, dbtest.New(b, kind)
				run.config.Database = run.db.Config
				b.StartTimer()
				child := run.spawn()
				child.stores(w.Height())
				status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", child.Process.Pid))
				run.must(err)
				kB, err := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
				run.must(err)
				child.kill()
				cpu, peakKB = cpu+child.ProcessState.UserTime()+child.ProcessState.SystemTime(), max(peakKB, kB)
				run.db.Want("SELECT count(*) FROM changes", fmt.Sprint(*benchLedger/fleet*fleet))
			}
			all := float64(b.N * *benchLedger)
			b.ReportMetric(all/b.Elapsed().Seconds(), "measurements/s")
			b.ReportMetric(float64(cpu.Microseconds())/all, "cpu-us/measurement")
			b.ReportMetric(float64(peakKB)/1000, "peak-MB")
		})
	}
}

// BenchmarkLag measures the time from a block's certificate until a consumer sees its rows. A real replica may hold
// back its newest head for up to 250 ms more.
func BenchmarkLag(b *testing.B) {
	for _, kind := range dbtest.Kinds() {
		b.Run(kind, func(b *testing.B) {
			w := newFleet(b, dbtest.New(b, kind))
			m := w.start().sync()
			w.db.SetMaxIdleConns(1)
			var lags []time.Duration
			for b.Loop() {
				w.traffic()
				certified := time.Now()
				testwait.Until(b, "the block is stored", func() error {
					got, height := w.blocks(), w.Height()
					return m.want(got > height, "the database has %d blocks, want %d", got, height+1)
				})
				lags = append(lags, time.Since(certified))
			}
			slices.Sort(lags)
			b.ReportMetric(lags[len(lags)/2].Seconds()*1000, "median-ms")
			b.ReportMetric(lags[len(lags)-1].Seconds()*1000, "max-ms")
		})
	}
}

// generate copies stored measurements, so that each meter has one a minute from 2 January. The meters take turns, as
// on a ledger. Each has five objections, and the module has one.
func generate(w *world, rows int) {
	w.traffic()
	w.start().sync().stop()
	seconds := fmt.Sprintf("(%d + 60 * minute)", statetest.GenesisUnix+day)
	at, order, statistics := "to_timestamp("+seconds+")", "ORDER BY 1", "ANALYSE" // as autovacuum does
	if w.db.Config.SQLite != "" {
		at = "strftime('%Y-%m-%d %H:%M:%S.000000', " + seconds + ", 'unixepoch')"
		order, statistics = "", "PRAGMA optimize = 0x10002" //nolint:misspell // SQL, as the mirror runs it.
	}
	w.db.Do("CREATE TABLE example AS SELECT * FROM measurement_rows")
	const atOnce = 2500 // minutes
	for first := 0; first < rows/fleet; first += atOnce {
		w.db.Do(fmt.Sprintf(`WITH RECURSIVE minutes (minute) AS (
				SELECT CAST(%d AS BIGINT) UNION ALL SELECT minute + 1 FROM minutes WHERE minute + 1 < %d)
			INSERT INTO measurement_rows SELECT 1000 * (minute + 1) + record, parameters, approval, minute + 2, %[3]s,
				%[4]s * 1000000000, %[3]s, late, refusal, caveats, numbers, unit, scale, considered, considered_text,
				measured_text, period_from_ns, period_until_ns, nothing_to_deduct
			FROM minutes CROSS JOIN example %[5]s`, first, min(first+atOnce, rows/fleet), at, seconds, order))
	}
	for i := range int64(5) {
		from := (statetest.GenesisUnix + (1+6*i)*day + 12*hour) * second
		w.db.Do(`INSERT INTO objections SELECT record, meter, NULL, 'meterDoubted', 'contested', '', 0, $1, $2, $3
			FROM parameters`, int64(math.MaxInt64), from, from+hour*second)
	}
	w.db.Do(`INSERT INTO objections SELECT 1, NULL, max(module), 'moduleSuspended', 'contested', '', 0, 9, 0, 9
		FROM parameters`)
	w.db.Do(statistics)
}

func siteAndDay(site, dayOfMonth int) string {
	return fmt.Sprintf(`SELECT meter, counter, captured_at, considered_milli, outcome FROM speed_measurements
		WHERE site = 'km %d' AND captured_at >= '2026-01-%02d 00:00:00+00' AND captured_at < '2026-01-%02d 00:00:00+00'`,
		site, dayOfMonth, dayOfMonth+1)
}

// wantIndex fails unless a query searches the index of capture times. In SQLite, that index must also cover the query.
func wantIndex(w *world, query string) {
	w.tb.Helper()
	explain := "EXPLAIN "
	if w.db.Config.SQLite != "" {
		explain += "QUERY PLAN "
	}
	plan := strings.Join(w.db.Rows(explain+query), "\n")
	w.tb.Log(plan)
	if !regexp.MustCompile(`measurement_rows_captured.*\n?.*parameters ?=.*captured_at ?>`).MatchString(plan) {
		w.tb.Error("the query does not search the index of capture times")
	}
	if w.db.Config.SQLite != "" && !strings.Contains(plan, "COVERING INDEX measurement_rows_captured") {
		w.tb.Error("the query reads the table as well as the index")
	}
}

func TestSiteAndDayUsesAnIndex(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newFleet(t, db)
		generate(w, 100*fleet)
		wantIndex(w, siteAndDay(7, 2))
		db.Want("SELECT count(*) FROM ("+siteAndDay(7, 2)+") q", "400")
	})
}

// BenchmarkSiteAndDay measures a query that returns the 5,760 measurements of one site and day, with their outcomes.
// Each query is for another site and day.
func BenchmarkSiteAndDay(b *testing.B) {
	for _, kind := range dbtest.Kinds() {
		b.Run(kind, func(b *testing.B) {
			w := newFleet(b, dbtest.New(b, kind))
			generate(w, *benchRows)
			wantIndex(w, siteAndDay(7, 2))
			w.db.SetMaxIdleConns(1)
			var took []time.Duration
			before := cpuTime(w)
			for days := min(29, *benchRows/fleet/1440); b.Loop(); {
				began := time.Now()
				rows, err := w.db.Query(siteAndDay(len(took)*7%(fleet/4), 2+len(took)%days))
				w.must(err)
				n := 0
				for rows.Next() { // the driver decodes each row
					n++
				}
				if w.must(rows.Err()); n != 4*1440 {
					b.Fatalf("%d rows", n)
				}
				took = append(took, time.Since(began))
			}
			b.ReportMetric((cpuTime(w)-before).Seconds()*1000/float64(b.N), "cpu-ms")
			slices.Sort(took)
			b.ReportMetric(took[0].Seconds()*1000, "min-ms")
			b.ReportMetric(took[len(took)/2].Seconds()*1000, "median-ms")
			b.ReportMetric(took[len(took)-1].Seconds()*1000, "max-ms")
			b.ReportMetric(pollOnce(w).Seconds()*1000, "poll-ms")
			size := "SELECT pg_total_relation_size('measurement_rows')"
			if kind == "sqlite" {
				size = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
			}
			bytes, err := strconv.ParseFloat(w.db.Rows(size)[0], 64)
			w.must(err)
			b.ReportMetric(bytes/float64(*benchRows), "bytes/row")
		})
	}
}

// cpuTime returns the CPU time of this process, and of the PostgreSQL process that serves its idle connection.
func cpuTime(w *world) time.Duration {
	var usage syscall.Rusage
	w.must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	var server int64
	if w.db.Config.Postgres != "" {
		stat, err := os.ReadFile("/proc/" + w.db.Rows("SELECT pg_backend_pid()")[0] + "/schedstat")
		w.must(err)
		_, err = fmt.Sscan(string(stat), &server)
		w.must(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano() + server)
}

// pollOnce returns how long the manual's ticket job takes for the newest 1,000 changes, one of which is a statement.
func pollOnce(w *world) time.Duration {
	queries := recipes(w.tb)
	w.db.Do(queries["setup"])
	w.db.Do("DELETE FROM changes")
	w.db.Do("INSERT INTO changes SELECT record, 'measurement' FROM measurement_rows ORDER BY record DESC LIMIT 999")
	w.db.Do("INSERT INTO changes SELECT max(cursor) + 1, 'statement' FROM changes")
	began := time.Now()
	w.db.Do(queries["poll"])
	return time.Since(began)
}

// BenchmarkStatement measures what one more statement costs on a meter with a troubled history of ten years.
func BenchmarkStatement(b *testing.B) {
	w := newWorld(b, dbtest.New(b, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	for range 10 {
		for _, action := range []recordv1.MeterAction{recordv1.MeterAction_METER_ACTION_SUSPEND,
			recordv1.MeterAction_METER_ACTION_RESUME} {
			w.Do(func(n *statetest.Network) {
				n.NowUnix += day
				n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter("a")), MeterId: "a",
					Action: action, EffectiveAtUnixNano: n.NowUnix * second}, statetest.Body()))
			})
		}
		w.pass(day, 80, "a")
		w.breakSeal("a", hour)
		w.Do(func(n *statetest.Network) { n.Accept(n.Sign(n.Reverification("a", nil), statetest.Body())) })
		w.pass(day, 80, "a")
	}
	m := w.start().sync()
	for b.Loop() {
		w.Do(func(n *statetest.Network) { n.Accept(n.Sign(n.Doubt(record.SubjectMeter("a")), statetest.Body())) })
		m.sync()
	}
}
