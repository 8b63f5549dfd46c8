// Package dbtest gives tests an empty database of each kind.
//
// PostgreSQL is used only if LACRE_POSTGRES is set, and is then required. Each test starts a server in a temporary
// directory, which listens on a socket there and on no port.
package dbtest

import (
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // registers the driver
	_ "modernc.org/sqlite"             // registers the driver

	"github.com/lacre-metrology/lacre/services/mirror"
)

// Database is a database with a consumer's connections to it.
type Database struct {
	*sql.DB
	Config mirror.Database
	// Crash ends the server without a checkpoint, calls down, and starts it again. It is nil for SQLite.
	Crash func(down func())

	tb testing.TB
}

// Kinds returns the names of the databases to test.
func Kinds() []string {
	if os.Getenv("LACRE_POSTGRES") == "" {
		return []string{"sqlite"}
	}
	return []string{"sqlite", "postgres"}
}

// Each runs a parallel subtest for each kind of database.
func Each(t *testing.T, test func(t *testing.T, db *Database)) {
	t.Parallel()
	for _, kind := range Kinds() {
		t.Run(kind, func(t *testing.T) { test(t, New(t, kind)) })
	}
}

// New returns an empty database of a kind.
func New(tb testing.TB, kind string) *Database {
	tb.Helper()
	d := &Database{tb: tb}
	var err error
	if kind == "postgres" {
		d.startPostgres()
		d.DB, err = sql.Open("pgx", d.Config.Postgres)
	} else {
		d.Config.SQLite = filepath.Join(tb.TempDir(), "it's a #mirror?.db")
		d.DB, err = sql.Open("sqlite", (&url.URL{Scheme: "file", Path: d.Config.SQLite,
			RawQuery: "_pragma=busy_timeout(300000)"}).String())
	}
	d.must(err)
	d.SetMaxIdleConns(0) // none outlives a crash, or a transaction that a test leaves open
	tb.Cleanup(func() { d.must(d.Close()) })
	return d
}

func (d *Database) must(err error) {
	d.tb.Helper()
	if err != nil {
		d.tb.Fatal(err)
	}
}

func (d *Database) startPostgres() {
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	d.must(err)
	if path, err := exec.LookPath("initdb"); err == nil {
		found = append(found, path)
	}
	if len(found) == 0 {
		d.tb.Fatal("PostgreSQL's initdb is neither in PATH nor below /usr/lib/postgresql; install the package postgresql")
	}
	dir, err := os.MkdirTemp("", "lacre-pg") // a socket's path must be short
	d.must(err)
	d.tb.Cleanup(func() { d.must(os.RemoveAll(dir)) })
	attributes := new(syscall.SysProcAttr)
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		nobody, err := user.Lookup("nobody")
		d.must(err)
		uid, err := strconv.Atoi(nobody.Uid)
		d.must(err)
		d.must(os.Chown(dir, uid, uid))
		attributes.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(uid)}
	}
	run := func(program string, args ...string) {
		//nolint:gosec // PostgreSQL's own programs.
		c := exec.Command(filepath.Join(filepath.Dir(found[len(found)-1]), program), append(args, "-D", "data")...)
		c.Dir, c.SysProcAttr = dir, attributes
		if out, err := c.CombinedOutput(); err != nil {
			d.tb.Fatalf("%s %v: %v\n%s", program, args, err, out)
		}
	}
	run("initdb", "--no-sync", "--auth=trust", "--username=mirror", "--encoding=UTF8", "--locale=C")
	start := func() {
		// The time zone is not UTC, so that a query which depends on it fails.
		run("pg_ctl", "start", "-w", "-t", "300", "-l", "log", "-o",
			"-c listen_addresses= -c timezone=Asia/Kolkata -p 5432 -k "+dir)
	}
	stop := func() { run("pg_ctl", "stop", "-w", "-t", "300", "-m", "immediate") }
	start()
	d.tb.Cleanup(stop)
	d.Crash = func(down func()) {
		stop()
		defer start()
		down()
	}
	d.Config.Postgres = "postgres://mirror@/postgres?port=5432&host=" + dir
}

// Do runs statements.
func (d *Database) Do(query string, args ...any) {
	d.tb.Helper()
	if _, err := d.Exec(query, args...); err != nil {
		d.tb.Fatalf("%v\n%s", err, query)
	}
}

// Rows returns each row of a query as its values separated by "|". Booleans are 0 and 1.
func (d *Database) Rows(query string, args ...any) (lines []string) {
	d.tb.Helper()
	rows, err := d.Query(query, args...)
	if err != nil {
		d.tb.Fatalf("%v\n%s", err, query)
	}
	defer func() { d.must(rows.Close()) }()
	columns, err := rows.Columns()
	d.must(err)
	for rows.Next() {
		values, cells := make([]any, len(columns)), make([]string, len(columns))
		for i := range values {
			values[i] = &values[i]
		}
		d.must(rows.Scan(values...))
		for i, v := range values {
			switch v := v.(type) {
			case nil:
				cells[i] = "NULL"
			case bool:
				cells[i] = map[bool]string{false: "0", true: "1"}[v]
			case float64:
				d.tb.Fatalf("column %s is a floating-point number: %s", columns[i], query)
			default:
				cells[i] = fmt.Sprint(v)
			}
		}
		lines = append(lines, strings.Join(cells, "|"))
	}
	d.must(rows.Err())
	return lines
}

// Want fails the test unless a query returns exactly these rows.
func (d *Database) Want(query string, want ...string) {
	d.tb.Helper()
	if got, want := strings.Join(d.Rows(query), "\n"), strings.Join(want, "\n"); got != want {
		d.tb.Errorf("%s\nreturned\n%s\nwant\n%s", query, got, want)
	}
}
