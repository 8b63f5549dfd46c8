package service

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

// eachPostgres runs a parallel subtest with a PostgreSQL server for each name, if the environment variable is set.
func eachPostgres(t *testing.T, variable string, names []string, test func(t *testing.T, w *world, name string)) {
	t.Parallel()
	if os.Getenv(variable) == "" {
		t.Skipf("%s is not set; run make mirror pgbouncer", variable) //nolint:forbidigo // those targets set it.
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) { test(t, newWorld(t, dbtest.New(t, "postgres"), statetest.Options{}), name) })
	}
}

// useEncoding moves the mirror and the consumer to a new database with an encoding.
func (w *world) useEncoding(encoding string) {
	w.db.Do("CREATE DATABASE legacy TEMPLATE template0 ENCODING '" + encoding + "'")
	w.config.Database.Postgres = strings.Replace(w.db.Config.Postgres, "/postgres?", "/legacy?", 1)
	consumer, err := sql.Open("pgx", w.config.Database.Postgres+"&client_encoding=UTF8")
	w.must(errors.Join(err, w.db.Close()))
	w.db.DB = consumer
}

// doubt contests all measurements of a meter, with an explanation.
func (w *world) doubt(id, why string) {
	w.Do(func(n *statetest.Network) {
		d := n.Doubt(record.SubjectMeter(id), &recordv1.CaptureSpan{FromUnixNano: statetest.GenesisUnix * second})
		d.Reason = why
		n.Accept(n.Sign(d, statetest.Body()))
	})
}

func TestEncodings(t *testing.T) {
	stored := map[string]string{
		"UTF8": "Łódź – 5 € 🚗", "SQL_ASCII": "Łódź – 5 € 🚗",
		"LATIN1":  "<U+0141>ód<U+017A> <U+2013> 5 <U+20AC> <U+1F697>",
		"LATIN9":  "<U+0141>ód<U+017A> <U+2013> 5 € <U+1F697>",
		"WIN1252": "<U+0141>ód<U+017A> – 5 € <U+1F697>",
	}
	names := []string{"UTF8", "SQL_ASCII", "LATIN1", "LATIN9", "WIN1252"}
	eachPostgres(t, "LACRE_POSTGRES", names, func(t *testing.T, w *world, encoding string) {
		w.useEncoding(encoding)
		// The last two are stored correctly, although they resemble what an earlier build garbled.
		for i, site := range []string{"São João", stored["UTF8"], "MARACANÃ", "SÃ£o"} {
			w.register(site, "abcd"[i:i+1])
		}
		ticket := w.pass(1, 80, "a", "b")[0]
		w.doubt("b", stored["UTF8"])
		w.start().sync().stop()
		w.db.Want("SELECT site FROM meters ORDER BY meter", "São João", stored[encoding], "MARACANÃ", "SÃ£o")
		w.db.Want("SELECT DISTINCT why FROM objections", stored[encoding])

		// The objection is compared with the stored one, and has not changed.
		w.Do(func(n *statetest.Network) {
			p := n.Parameters("b", (n.NowUnix+hour)*second)
			p.Parameters = n.MeterRegistration("b", w.meters["b"].Key).GetParameters()
			n.Accept(n.Sign(p, statetest.Body()))
		})
		w.start().sync()
		w.db.Want("SELECT count(*) FROM changes WHERE kind = 'statement'", "1")

		queries := recipes(t)
		w.db.Do(queries["setup"])
		w.db.Do("DELETE FROM limits; INSERT INTO limits VALUES ('São João', 60)")
		w.db.Do(queries["poll"])
		w.db.Want("SELECT record, site FROM tickets", fmt.Sprint(ticket, "|São João"))
	})
}

func TestRefusesOtherEncodings(t *testing.T) {
	eachPostgres(t, "LACRE_POSTGRES", []string{"KOI8R"}, func(_ *testing.T, w *world, encoding string) {
		w.useEncoding(encoding)
		w.start().refuses("the database has the encoding KOI8R")
		w.db.Want("SELECT count(*) FROM pg_tables WHERE tablename = 'mirror'", "0")
	})
}

// Earlier builds sent UTF-8, which the server took for text in its own encoding.
func TestRefusesGarbledText(t *testing.T) {
	eachPostgres(t, "LACRE_POSTGRES", []string{"LATIN1", "WIN1252"}, func(_ *testing.T, w *world, encoding string) {
		w.useEncoding(encoding)
		w.register("São João", "a")
		w.pass(1, 80, "a")
		w.doubt("a", "Água")
		w.start().sync().stop()
		const garble = "UPDATE %s SET %s = convert_from(convert_to(%[2]s, 'UTF8'), 'SQL_ASCII')"
		w.db.Do(fmt.Sprintf(garble, "objections", "why"))
		w.start().refuses(`garbled the text "Água"`)
		w.db.Do("DELETE FROM objections")
		w.db.Do(fmt.Sprintf(garble, "parameters", "registered_site"))
		w.start().refuses(`garbled the text "São João"`)
	})
}

// usePooler starts PgBouncer on a socket in a temporary directory, and makes the mirror connect through it.
func (w *world) usePooler(mode string, size int) {
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program = "/usr/sbin/pgbouncer"
	}
	dir, err := os.MkdirTemp("", "lacre-pool") // a socket's path must be short
	w.must(err)
	w.tb.Cleanup(func() { w.must(os.RemoveAll(dir)) })
	address, server, _ := strings.Cut(w.config.Database.Postgres, "&host=")
	w.must(os.WriteFile(filepath.Join(dir, "users"), []byte(`"mirror" ""`+"\n"), 0o644))
	w.must(os.WriteFile(filepath.Join(dir, "ini"), fmt.Appendf(nil, `[databases]
* = host=%s port=5432
[pgbouncer]
unix_socket_dir = %s
listen_port = 5432
auth_type = trust
auth_file = %[2]s/users
pool_mode = %s
default_pool_size = %d
server_round_robin = 1
`, server, dir, mode, size), 0o644))
	c := exec.CommandContext(w.tb.Context(), program, filepath.Join(dir, "ini"))
	if c.Stderr = w.tb.Output(); os.Getuid() == 0 { // PgBouncer refuses to run as root
		info, err := os.Stat(server)
		w.must(err)
		owner := info.Sys().(*syscall.Stat_t)
		w.must(os.Chown(dir, int(owner.Uid), int(owner.Gid)))
		c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}}
	}
	w.must(c.Start())
	w.tb.Cleanup(func() { _ = c.Wait() }) // the end of the test kills it
	w.config.Database.Postgres = address + "&host=" + dir
}

func TestPgBouncer(t *testing.T) {
	eachPostgres(t, "LACRE_PGBOUNCER", []string{"session", "transaction"}, func(t *testing.T, w *world, mode string) {
		w.useEncoding("LATIN1")
		w.usePooler(mode, 5)
		w.register("São João", "a")
		const holder = " FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE locktype = 'advisory'"
		unlocked := func() {
			testwait.Until(t, "the lock is released", func() error {
				got := w.db.Rows("SELECT pid" + holder)
				return testwait.Want(len(got) == 0, "process %v holds it", got)
			})
		}
		for range 3 {
			w.pass(1, 80, "a")
			w.start().sync().stop()
			unlocked()
		}
		child, before := w.spawn(), w.blocks()
		w.pass(1, 80, "a")
		child.stores(before)
		w.db.Want("SELECT backend_xmin, backend_xid"+holder, "NULL|NULL") // the lock does not delay VACUUM

		standby := w.start()
		standby.says("another lacre-mirror")
		before = w.blocks()
		w.pass(1, 80, "a")
		child.stores(before)
		child.kill()
		w.pass(1, 80, "a")
		if got := standby.sync().stored.Load(); got != 1 {
			t.Errorf("the standby stored %d measurements, want 1", got)
		}

		// A mirror that has lost its lock to another must not commit.
		rival, err := w.db.Begin()
		w.must(err)
		_, err = rival.Exec("SELECT pg_terminate_backend(pid)" + holder +
			"; SELECT pg_advisory_xact_lock(hashtext('lacre-mirror'), hashtext('public'))")
		w.must(err)
		before = w.blocks()
		w.pass(1, 80, "a")
		standby.says("another lacre-mirror")
		w.db.Want("SELECT blocks FROM mirror", lines(before)...)
		w.must(rival.Rollback())
		standby.sync().stop()
		w.wantAll()
		w.db.Want("SELECT DISTINCT site FROM measurements", "São João")

		// The pool's next client inherits none of the mirror's settings.
		client, err := sql.Open("pgx", w.config.Database.Postgres+"&default_query_exec_mode=exec")
		w.must(err)
		defer client.Close()
		for range 5 {
			var settings string
			w.must(client.QueryRow("SELECT current_setting('jit') || current_setting('lock_timeout')").Scan(&settings))
			if settings != "on0" {
				t.Errorf("jit and lock_timeout are %q, want on and 0", settings)
			}
		}
	})
}

func TestPgBouncerThatCannotServe(t *testing.T) {
	modes := []string{"session", "transaction", "statement"}
	eachPostgres(t, "LACRE_PGBOUNCER", modes, func(_ *testing.T, w *world, mode string) {
		w.usePooler(mode, 1)
		w.config.Database.Postgres += "&connect_timeout=2"
		if mode == "statement" {
			w.start().says("statement pooling")
		} else {
			w.start().says("needs two server connections")
		}
	})
}

func TestReaderIdleInATransaction(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		w.pass(1, 80, "a")
		m := w.start().sync()
		reader, err := db.Begin()
		w.must(err)
		defer reader.Rollback()
		w.must(reader.QueryRow("SELECT count(*) FROM speed_measurements").Scan(new(int)))

		w.Do(func(n *statetest.Network) { approve(n, "speed", nil) })
		w.pass(1, 90, "a")
		m.sync()
		db.Want("SELECT speed_milli, considered_milli FROM speed_measurements ORDER BY record", "80000|73000",
			"90000|83000")

		// A new column needs the lock. Other readers continue while the mirror cannot get it.
		w.Do(func(n *statetest.Network) {
			newer := another(n, "speed", []approval.Field{{Name: "speed", Unit: "km/h", Scale: -3},
				{Name: "axles", Unit: "1"}})
			submit(newer, passage{register(newer, "b", "km 41", "").Capture(), abi.CodeValid, []int64{70_000, 2}})
		})
		if db.Config.Postgres != "" {
			m.says("speed_measurements")
			m.says("idle in transaction")
			db.Want("SELECT count(*) FROM speed_measurements", "2")
		}
		w.must(reader.Rollback())
		m.sync()
		db.Want("SELECT axles FROM speed_measurements ORDER BY record", "NULL", "NULL", "2")
	})
}

// The views of earlier builds name each approval, so they must be replaced at the next renewal.
func TestRenewalAfterAnUpgrade(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w, kind := newWorld(t, db, statetest.Options{RecordVersion: dumpedVersion}), "sqlite"
		if db.Config.Postgres != "" {
			kind = "postgres"
		}
		w.misjudged()
		dump, err := os.ReadFile("testdata/version1." + kind + ".sql")
		w.must(err)
		db.Do(string(dump))
		w.Do(func(n *statetest.Network) { approve(n, "speed", nil) })
		last := w.pass(60, 50, "plain")[0]
		w.start().sync()
		db.Want(fmt.Sprint("SELECT speed_milli FROM speed_measurements WHERE record = ", last), "50000")
	})
}

// The manual names the comparisons with a time that select the same rows in both databases, and uses no others.
func TestTimeComparisons(t *testing.T) {
	page, err := os.ReadFile(docs + "operate/mirror.md")
	if err != nil {
		t.Fatal(err)
	}
	safe := regexp.MustCompile("Compare times only with `(.+?)` and `(.+?)`").FindStringSubmatch(string(page))
	if safe == nil {
		t.Fatal("the page does not say which comparisons are safe")
	}
	for _, used := range regexp.MustCompile(`_at (\S+) '`).FindAllStringSubmatch(string(page), -1) {
		if !slices.Contains(safe[1:], used[1]) {
			t.Errorf("the page compares times with %s", used[1])
		}
	}
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		const boundary = (statetest.GenesisUnix + 120) * second
		w.Do(func(n *statetest.Network) {
			n.NowUnix += 61
			var passages []passage
			for _, offset := range []int64{-1000, -1, 0, 1, 1000} {
				passages = append(passages, passage{w.meters["a"].Capture(capturedAt(boundary + offset)), 2, nil})
			}
			submit(n, passages...)
		})
		w.start().sync()
		db.Want("SELECT count(*) FROM measurements", "5")
		for _, operator := range safe[1:] {
			const query = "SELECT counter FROM measurements WHERE %s %s %v ORDER BY 1"
			db.Want(fmt.Sprintf(query, "captured_at", operator, "'2026-01-01 00:02:00+00'"),
				db.Rows(fmt.Sprintf(query, "captured_ns", operator, boundary))...)
		}
	})
}
