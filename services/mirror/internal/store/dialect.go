package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite" // registers the driver

	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/mirror"
)

// ErrLocked reports that another mirror writes the database.
var ErrLocked = errors.New("another lacre-mirror writes this database")

// dialect contains everything that differs between SQLite and PostgreSQL.
type dialect struct {
	words   *strings.Replacer // replaces the {placeholders} in the migrations
	begin   string
	exists  string                    // counts the tables named mirror
	element string                    // format that selects element %[2]s, counted from 1, of the list %[1]s
	view    string                    // format that starts the definition of the view %[1]s
	columns string                    // lists the columns of the view $1 in order, if it exists
	tune    string                    // updates the planner's statistics; empty if the server does so itself
	time    func(unixNano int64) any  // rounds down to microseconds
	list    func(numbers []int64) any // encodes a list; the result is never NULL
	insert  func(ctx context.Context, conn *sql.Conn, table string, columns []string, rows [][]any) error
}

var sqlite = &dialect{
	words: strings.NewReplacer("{key}", "INTEGER PRIMARY KEY", "{time}", "TEXT", "{blob}", "BLOB", "{list}", "TEXT",
		"{clustered}", "WITHOUT ROWID", "{number}", "json_extract(m.numbers, '$[' || (f.place - 1) || ']')",
		"{sqlite only}", "", "{or replace}", "", "{now}", "CAST(strftime('%s', 'now') AS INTEGER)",
		// The table is in ledger order, so one meter's rows are scattered over many pages. With these columns in the
		// index of capture times, a query gets the outcome and the considered value without reading those pages.
		"{covered}", ", captured_ns, record, counter, approval, late, refusal, scale, considered"),
	begin:   "BEGIN IMMEDIATE",
	exists:  "SELECT count(*) FROM sqlite_schema WHERE name = 'mirror'",
	element: "json_extract(%[1]s, '$[' || (%[2]s - 1) || ']')",
	view:    "DROP VIEW IF EXISTS %[1]s; CREATE VIEW %[1]s AS ",
	columns: "SELECT name FROM pragma_table_info($1) ORDER BY cid",
	tune:    "PRAGMA optimize = 0x10002", //nolint:misspell // SQL.
	time: func(unixNano int64) any {
		// Go formats RFC 3339 much faster than other layouts.
		t := time.Unix(0, unixNano).UTC()
		text := t.AppendFormat(make([]byte, 0, 32), time.RFC3339)
		text[10], text[19] = ' ', '.'
		for digit := 100_000_000; digit >= 1000; digit /= 10 {
			text = append(text, "0123456789"[t.Nanosecond()/digit%10])
		}
		return string(text)
	},
	list: func(numbers []int64) any {
		text, _ := json.Marshal(append([]int64{}, numbers...)) // integers always encode.
		return string(text)
	},
	insert: func(ctx context.Context, conn *sql.Conn, table string, columns []string, rows [][]any) error {
		//nolint:gosec // table and columns are constants.
		statement, err := conn.PrepareContext(ctx, "INSERT INTO "+table+" ("+strings.Join(columns, ",")+") VALUES (?"+
			strings.Repeat(",?", len(columns)-1)+")")
		if err != nil {
			return err
		}
		defer statement.Close()          //nolint:errcheck // each insert has reported its result.
		ctx = context.WithoutCancel(ctx) // the driver would start a goroutine for each row
		for _, row := range rows {
			if _, err := statement.ExecContext(ctx, row...); err != nil {
				return err
			}
		}
		return nil
	},
}

var postgres = &dialect{
	words: strings.NewReplacer("{key}", "BIGINT PRIMARY KEY", "{time}", "TIMESTAMPTZ", "{blob}", "BYTEA",
		"{list}", "BIGINT[]", "{clustered}", "", "{number}", "m.numbers[f.place]",
		"{sqlite only}", "--", "{or replace}", "OR REPLACE",
		"{now}", "CAST(extract(epoch FROM clock_timestamp()) AS BIGINT)",
		"{covered}", ""), // in PostgreSQL, a covering index costs much space and saves little time
	// Readers queue behind a statement that waits for a lock. The limit exceeds the second after which autovacuum
	// yields its locks. The settings are local, because a pooler gives the session to other clients.
	begin:   "BEGIN; SET LOCAL jit = off; SET LOCAL lock_timeout = '2s'",
	exists:  "SELECT count(*) FROM pg_tables WHERE tablename = 'mirror' AND schemaname = current_schema()",
	element: "%[1]s[%[2]s]",
	view:    "CREATE OR REPLACE VIEW %[1]s AS ", // preserves grants and dependent views
	columns: "SELECT attname FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 ORDER BY attnum",
	time:    func(unixNano int64) any { return time.Unix(0, unixNano).Truncate(time.Microsecond) },
	list:    func(numbers []int64) any { return append([]int64{}, numbers...) },
	insert: func(ctx context.Context, conn *sql.Conn, table string, columns []string, rows [][]any) error {
		return conn.Raw(func(driver any) error {
			c, ok := driver.(*stdlib.Conn)
			if !ok {
				return fmt.Errorf("the connection has type %T, want a pgx connection", driver)
			}
			_, err := c.Conn().CopyFrom(ctx, pgx.Identifier{table}, columns, pgx.CopyFromRows(rows))
			return err
		})
	},
}

// connect opens the connection that writes, and takes the lock that makes the store the only writer.
func (s *Store) connect(ctx context.Context, d mirror.Database) error {
	if d.Postgres != "" {
		return s.connectPostgres(ctx, d.Postgres)
	}
	return s.connectSQLite(ctx, d.SQLite)
}

func (s *Store) connectSQLite(ctx context.Context, path string) (err error) {
	s.dialect = sqlite
	if path, err = filepath.Abs(path); err != nil {
		return &RefusedError{err}
	}
	if err := os.MkdirAll(path+".lock", 0o700); err != nil {
		return &RefusedError{fmt.Errorf("database.sqlite: %w", err)}
	}
	s.lock, err = durable.LockDir(path+".lock", "lacre-mirror")
	if locked := (*durable.LockedError)(nil); errors.As(err, &locked) {
		return fmt.Errorf("%w: %s", ErrLocked, locked.Holder)
	} else if err != nil {
		return err
	}
	// Create the file first, because SQLite would make it world-readable. The WAL files inherit its mode.
	if file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o660); err == nil { //nolint:gosec // consumers write too.
		if err := file.Close(); err != nil {
			return err
		}
	}
	if s.db, err = sql.Open("sqlite", (&url.URL{Scheme: "file", Path: path}).String()); err != nil {
		return err
	}
	if s.conn, err = s.db.Conn(ctx); err != nil {
		return err
	}
	return s.exec(ctx, `PRAGMA busy_timeout = 10000; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
		PRAGMA cache_size = -32000; PRAGMA wal_autocheckpoint = 10000; PRAGMA journal_size_limit = 67108864;
		PRAGMA temp_store = MEMORY`)
}
