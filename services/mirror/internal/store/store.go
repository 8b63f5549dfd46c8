// Package store writes a verified ledger into SQLite or PostgreSQL.
//
// Invariants:
//   - Only the store that holds the lock writes. Each transaction also checks that the database is still at the
//     expected position. Rows are therefore committed in record order, which is also the order of the change feed.
//   - A block's rows, their entries in the change feed and the mirror's position are committed together.
//   - The change feed has no held record, so a consumer's cursor does not advance into a hold.
//   - A Store is unusable after an error, because its caches may be ahead of the database. Close it and open another.
package store

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/text/encoding/charmap"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/mirror"
)

//go:embed migrations/*.sql
var embedded embed.FS

// Options selects the database and the measurements to store in it.
type Options struct {
	Database     mirror.Database
	Network      digest.Digest
	Origin       string
	FromUnixNano int64    // earliest capture time to store
	Meters       []string // patterns of meter ids; empty selects all meters
	Codes        bool

	migrations fs.FS // tests override it
}

// RefusedError reports a problem that only the operator can solve. Retrying does not help.
type RefusedError struct{ error }

func (e *RefusedError) Unwrap() error { return e.error }

func refused(format string, args ...any) error { return &RefusedError{fmt.Errorf(format, args...)} }

// Position identifies the last block that the database contains.
type Position struct {
	Blocks       uint64 // the height of the next block
	Root         string // root of the ledger's tree after the last block
	AsOfUnixNano int64  // time of the last block
}

// Store is an open database. It is not safe for concurrent use.
type Store struct {
	Position
	// CompleteUnixNano is the time from which the data is complete: no measurement captured at or after it was
	// skipped or deleted because of its age.
	CompleteUnixNano int64
	// Reassessing is set from a migration until Reassess has succeeded. The caller must not append before then.
	Reassessing bool
	// Charset contains the characters that the database can store. It is nil if the database can store all.
	Charset *charmap.Charmap

	options Options
	dialect *dialect
	db      *sql.DB
	conn    *sql.Conn
	guard   *sql.Conn     // holds the lock behind a pooler; otherwise nil
	lock    *durable.Lock // nil for PostgreSQL

	hold           Hold
	droppedThrough int64 // newest record that Drop deleted
	upgradedFrom   int   // the schema version under which the rows were assessed, while Reassessing is set
	reveals        *objections.Index
	equivocations  *objections.Equivocations
	counted        map[string][]receipt.Range // a cache of countedRanges, by meter
	terms          terms
	pending        pending
}

// Open connects to a database, creates or migrates its schema, and checks that it matches the options.
func Open(ctx context.Context, o Options) (_ *Store, err error) {
	s := &Store{options: o, terms: newTerms()}
	if o.migrations == nil {
		s.options.migrations = embedded
	}
	defer func() {
		if err != nil {
			_ = s.Close() // the original error is more useful
		}
	}()
	if err := s.connect(ctx, o.Database); err != nil {
		return nil, err
	}
	err = s.transact(ctx, func() error {
		before, err := s.migrate(ctx)
		if err != nil {
			return err
		}
		if err := s.load(ctx); err != nil {
			return err
		}
		if before < versionOfViews {
			return s.upgradeViews(ctx)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Close rolls back an open transaction and releases the lock.
func (s *Store) Close() error {
	var failures []error
	for _, conn := range []*sql.Conn{s.conn, s.guard} {
		if conn != nil {
			_ = conn.Close() // fails only for a broken connection, which is already closed
		}
	}
	if s.db != nil {
		failures = append(failures, s.db.Close())
	}
	if s.lock != nil {
		failures = append(failures, s.lock.Unlock())
	}
	return errors.Join(failures...)
}

// migrate applies the pending migrations, and returns the schema version before them. It refuses a database that
// belongs to another network.
func (s *Store) migrate(ctx context.Context) (version int, err error) {
	names, err := fs.Glob(s.options.migrations, "migrations/*.sql")
	if err != nil {
		return 0, err
	}
	var tables int
	if err := s.conn.QueryRowContext(ctx, s.dialect.exists).Scan(&tables); err != nil {
		return 0, err
	}
	if tables > 0 {
		var network string
		err := s.conn.QueryRowContext(ctx, "SELECT schema_version, network_id FROM mirror").Scan(&version, &network)
		if err != nil {
			return 0, fmt.Errorf("read the table mirror: %w", err)
		}
		if want := s.options.Network.String(); network != want {
			return 0, refused("the database mirrors network %s, but ledger.network_id is %s; use another database",
				network, want)
		}
	}
	if version > len(names) {
		return 0, &RefusedError{reason.New(reason.UnsupportedVersion,
			"the database has schema version %d, but this build supports only versions up to %d", version, len(names))}
	}
	for _, name := range names[version:] {
		script, err := fs.ReadFile(s.options.migrations, name)
		if err == nil {
			err = s.exec(ctx, s.dialect.words.Replace(string(script)))
		}
		if err != nil {
			return 0, fmt.Errorf("%s: %w", name, err)
		}
	}
	if o := s.options; tables == 0 {
		return version, s.exec(ctx, `INSERT INTO mirror (schema_version, network_id, origin, development, blocks,
			ledger_blocks, root, as_of_ns, from_ns, complete_from, complete_ns, dropped_through)
			VALUES ($1, $2, $3, $4, 0, 0, '', 0, $5, $6, $5, 0)`, len(names), o.Network.String(), o.Origin,
			tlog.Development(o.Origin) != "", o.FromUnixNano, s.dialect.time(o.FromUnixNano))
	}
	return version, s.exec(ctx, "UPDATE mirror SET schema_version = $1", len(names))
}

// load reads the position, and refuses options that would leave a gap in the stored measurements.
func (s *Store) load(ctx context.Context) error {
	var from int64
	err := s.conn.QueryRowContext(ctx, `SELECT blocks, root, as_of_ns, from_ns, complete_ns, dropped_through, reassessing,
		upgraded_from, COALESCE(held_from, 0), COALESCE(held_by, '') FROM mirror`).Scan(&s.Blocks, &s.Root,
		&s.AsOfUnixNano, &from, &s.CompleteUnixNano, &s.droppedThrough, &s.Reassessing, &s.upgradedFrom, &s.hold.From,
		&s.hold.Recovery)
	if err != nil {
		return err
	}
	if err := s.checkNotAbandoned(ctx); err != nil {
		return err
	}
	if err := s.checkText(ctx); err != nil {
		return err
	}
	reveals, err := s.life(ctx, "payload_type", record.TypeCanaryReveal)
	if err != nil {
		return err
	}
	if s.reveals, err = objections.Of(reveals); err != nil {
		return &RefusedError{err}
	}
	if err := s.loadEquivocations(ctx); err != nil {
		return err
	}
	if from != s.options.FromUnixNano {
		return refused("the database was created with from: %s, but the configuration has from: %s; restore that "+
			"setting, or use a new database", fromText(from), fromText(s.options.FromUnixNano))
	}
	var added []string
	err = s.each(ctx, "SELECT meter FROM meters WHERE filtered ORDER BY meter", nil, func(rows *sql.Rows) error {
		var id string
		if err := rows.Scan(&id); err != nil {
			return err
		}
		s.terms.filtered.Put(id, true)
		if s.wanted(id) {
			added = append(added, id)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(added) > 0 {
		return refused("the meters setting now includes %d meters whose earlier measurements were left out, such as "+
			"%s; restore the previous setting, or use a new database",
			len(added), strings.Join(added[:min(3, len(added))], ", "))
	}
	if !s.options.Codes {
		return s.exec(ctx, "UPDATE mirror SET codes_from = NULL")
	}
	return s.exec(ctx, `UPDATE mirror SET codes_from = (SELECT COALESCE(max(record) + 1, 0) FROM measurement_rows)
		WHERE codes_from IS NULL`)
}

// Confirm stores that the database has every block that the ledger had at a time.
func (s *Store) Confirm(ctx context.Context, atUnixNano int64) error {
	return s.transact(ctx, func() error { return s.exec(ctx, "UPDATE mirror SET confirmed_ns = $1", atUnixNano) })
}

func fromText(unixNano int64) string {
	if unixNano == 0 {
		return `""`
	}
	return notation.Moment(unixNano)
}

// LacksCodes reports whether notice codes are enabled but some stored measurements have no code.
func (s *Store) LacksCodes(ctx context.Context) (lacks bool, err error) {
	err = s.conn.QueryRowContext(ctx, `SELECT COALESCE((SELECT min(record) FROM measurement_rows) < codes_from, FALSE)
		FROM mirror`).Scan(&lacks)
	return lacks, err
}

// wanted reports whether the options include a meter.
func (s *Store) wanted(meter string) bool {
	return len(s.options.Meters) == 0 || slices.ContainsFunc(s.options.Meters, func(pattern string) bool {
		ok, err := path.Match(pattern, meter)
		return ok && err == nil
	})
}

// transact runs write in a transaction. After an error the transaction stays open until Close.
func (s *Store) transact(ctx context.Context, write func() error) error {
	if err := s.exec(ctx, s.dialect.begin); err != nil {
		return err
	}
	err := s.restoreCorrections(ctx)
	if err == nil {
		err = write()
	}
	if err == nil {
		err = s.holdChanges(ctx)
	}
	if err != nil {
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "55P03" { // lock_not_available
			return fmt.Errorf("%w; look for a session of another program that is idle in transaction", err)
		}
		return err
	}
	// A transaction that writes has locked the row of the table mirror, and Open waits for that row. A successor
	// therefore sees this commit, even if it takes the writer's lock just after this check.
	if err := s.checkGuard(ctx); err != nil {
		return err
	}
	return s.exec(ctx, "COMMIT")
}

func (s *Store) exec(ctx context.Context, query string, args ...any) error {
	_, err := s.conn.ExecContext(ctx, query, args...)
	return err
}

// each calls visit for every row of a query. visit must not use the connection.
func (s *Store) each(ctx context.Context, query string, args []any, visit func(*sql.Rows) error) error {
	rows, err := s.conn.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports it.
	for rows.Next() {
		if err := visit(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// texts returns the rows of a query that has one column.
func (s *Store) texts(ctx context.Context, query string, args ...any) (list []string, err error) {
	err = s.each(ctx, query, args, func(rows *sql.Rows) error {
		var text string
		err := rows.Scan(&text)
		list = append(list, text)
		return err
	})
	return list, err
}

// text replaces what PostgreSQL cannot store in a string. A character that the database's encoding lacks becomes its
// code point, such as <U+20AC>, because an error would stop the mirror at that record permanently.
func (s *Store) text(t string) string {
	t = strings.ReplaceAll(strings.ToValidUTF8(t, "\uFFFD"), "\x00", "\uFFFD")
	if s.Charset == nil {
		return t
	}
	var escaped strings.Builder
	for _, r := range t {
		if _, ok := s.Charset.EncodeRune(r); ok {
			escaped.WriteRune(r)
		} else {
			fmt.Fprintf(&escaped, "<%U>", r)
		}
	}
	return escaped.String()
}

// optional returns NULL for an empty string.
func (s *Store) optional(t string) any {
	if t == "" {
		return nil
	}
	return s.text(t)
}
