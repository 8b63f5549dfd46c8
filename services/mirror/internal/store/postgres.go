package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"golang.org/x/text/encoding/charmap"
)

// charsets lists the supported encodings of a database. An encoding that can store any text has no character map.
var charsets = map[string]*charmap.Charmap{"UTF8": nil, "SQL_ASCII": nil, "LATIN1": charmap.ISO8859_1,
	"LATIN9": charmap.ISO8859_15, "WIN1252": charmap.Windows1252}

func (s *Store) connectPostgres(ctx context.Context, address string) error {
	s.dialect = postgres
	c, err := pgx.ParseConfig(address)
	if err != nil {
		return &RefusedError{fmt.Errorf("database.postgres: %w", err)}
	}
	if c.ConnectTimeout == 0 {
		c.ConnectTimeout = 30 * time.Second
	}
	c.RuntimeParams["application_name"], c.RuntimeParams["client_encoding"] = "lacre-mirror", "UTF8"
	var announced, actual uint32 // process ids; a pooler announces an invented one
	s.db = stdlib.OpenDB(*c, stdlib.OptionBeforeConnect(func(_ context.Context, c *pgx.ConnConfig) error {
		if s.guard != nil { // a named statement would stay behind in one of the pool's sessions
			c.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
		}
		return nil
	}), stdlib.OptionAfterConnect(func(_ context.Context, c *pgx.Conn) error {
		announced = c.PgConn().PID()
		return nil
	}))
	if s.conn, err = s.db.Conn(ctx); err != nil {
		return err
	}
	var encoding string
	err = s.conn.QueryRowContext(ctx, "SELECT pg_backend_pid(), getdatabaseencoding()",
		pgx.QueryExecModeSimpleProtocol).Scan(&actual, &encoding)
	if err != nil {
		return err
	}
	var supported bool
	if s.Charset, supported = charsets[encoding]; !supported {
		return refused("the database has the encoding %s; use one with UTF8, LATIN1, LATIN9 or WIN1252", encoding)
	}
	if announced == actual {
		// If the mirror's machine disappears, the keep-alives make the server end the session and release the lock.
		return s.lockPostgres(ctx, "pg_try_advisory_lock",
			"SET tcp_keepalives_idle = 20; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 4")
	}
	// A pooler's sessions outlive their clients, but it ends a client's open transaction. The lock therefore belongs to
	// a transaction that stays open. That transaction has no snapshot while it is idle, so it does not delay VACUUM.
	err = s.lockPostgres(ctx, "pg_try_advisory_xact_lock",
		"BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = 0")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.ConnectTimeout)
	defer cancel()
	s.guard = s.conn
	if s.conn, err = s.db.Conn(ctx); err == nil {
		err = s.conn.PingContext(ctx)
	}
	if err != nil {
		return fmt.Errorf("behind a pooler, the mirror needs two server connections; check the pool's size: %w", err)
	}
	return nil
}

// lockPostgres runs the statements in setup, and then takes the writer's lock with the given SQL function.
func (s *Store) lockPostgres(ctx context.Context, function, setup string) error {
	if err := s.exec(ctx, setup); err != nil {
		return err
	}
	var got sql.NullBool
	err := s.conn.QueryRowContext(ctx, "SELECT "+function+"(hashtext('lacre-mirror'), hashtext(current_schema()))",
		pgx.QueryExecModeSimpleProtocol).Scan(&got)
	switch {
	case err != nil:
		return err
	case !got.Valid:
		return refused("none of the schemas in search_path exists; create the schema, or change the URL")
	case !got.Bool:
		return ErrLocked
	}
	return nil
}

// checkGuard returns an error if the store has lost the lock that a separate connection held.
func (s *Store) checkGuard(ctx context.Context) error {
	if s.guard != nil && s.guard.PingContext(ctx) != nil {
		return errors.New("the pooler or the server closed the connection that held the mirror's lock")
	}
	return nil
}

// checkText refuses a database in which an earlier build stored UTF-8 as if it were in the database's encoding. The
// stored bytes of such a text are those of its statement.
func (s *Store) checkText(ctx context.Context) error {
	if s.Charset == nil {
		return nil
	}
	return s.each(ctx, `SELECT bytes FROM (SELECT record, registered_site FROM parameters
		UNION ALL SELECT statement, why FROM objections UNION ALL SELECT statement, why FROM period_objections
		UNION ALL SELECT approval, name FROM fields UNION ALL SELECT approval, unit FROM fields) t (record, stored)
		JOIN statements USING (record), convert_to(stored, getdatabaseencoding()) bytes
		WHERE stored !~ '^[[:ascii:]]*$' AND position(bytes IN payload) > 0`, nil, func(rows *sql.Rows) error {
		var stored []byte
		if err := rows.Scan(&stored); err != nil || !utf8.Valid(stored) {
			return err
		}
		return refused("an earlier build garbled the text %q in this database; use a new schema or database", stored)
	})
}
