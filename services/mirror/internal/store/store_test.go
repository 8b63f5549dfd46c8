package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

func TestMigrations(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		released, err := fs.Glob(embedded, "migrations/*")
		if err != nil {
			t.Fatal(err)
		}
		next := fmt.Sprintf("migrations/%04d.sql", len(released)+1)
		open := func(later string) (err error) {
			files := fstest.MapFS{}
			for _, name := range released {
				files[name] = new(fstest.MapFile)
				if files[name].Data, err = embedded.ReadFile(name); err != nil {
					t.Fatal(err)
				}
			}
			if later != "" {
				files[next] = &fstest.MapFile{Data: []byte(later)}
			}
			var s *Store
			// PostgreSQL ends a closed session in its own time.
			testwait.Until(t, "the database is unlocked", func() error {
				s, err = Open(t.Context(), Options{Database: db.Config, Network: digest.Plain(nil), migrations: files})
				if errors.Is(err, ErrLocked) {
					return err
				}
				return nil
			})
			if err != nil {
				return err
			}
			return s.Close()
		}
		if err := open(""); err != nil {
			t.Fatal(err)
		}
		const later = "CREATE TABLE later (record {key})"
		if err := open(later + "; nonsense"); err == nil || !strings.Contains(err.Error(), path.Base(next)) {
			t.Errorf("a migration that fails: %v", err)
		}
		db.Want("SELECT schema_version FROM mirror", fmt.Sprint(len(released)))
		for range 2 {
			if err := open(later); err != nil {
				t.Fatal(err)
			}
		}
		db.Want("SELECT schema_version, (SELECT count(*) FROM later) FROM mirror", fmt.Sprint(len(released)+1, "|0"))
		if err := open(""); reason.Of(err) != reason.UnsupportedVersion {
			t.Errorf("an older build: %v", err)
		}
	})
}

// A database that was restored from a backup under a running mirror must not get a gap.
func TestAppendChecksThePosition(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		s, err := Open(t.Context(), Options{Database: db.Config})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if _, err := s.Append(t.Context(), []Block{{BlockRef: state.BlockRef{Height: 4}}}, 5); err != nil {
			t.Fatal(err)
		}
		db.Do("UPDATE mirror SET blocks = 2")
		if _, err := s.Append(t.Context(), []Block{{BlockRef: state.BlockRef{Height: 5}}}, 6); err == nil {
			t.Error("block 5 was appended to two blocks")
		}
		db.Want("SELECT blocks FROM mirror", "2")
	})
}

func FuzzIdentifier(f *testing.F) {
	for _, name := range []string{"", "speed", "SQLite_master", `"; --`, "9", "_", "é\x00", strings.Repeat("a", 128)} {
		f.Add(name, int8(-18))
	}
	valid := regexp.MustCompile(`^[a-z][a-z0-9_]{0,57}$`)
	f.Fuzz(func(t *testing.T, name string, scale int8) {
		got := identifier(name) + suffix(int(scale)%19)
		if !valid.MatchString(got) || strings.HasPrefix(got, "sqlite") {
			t.Errorf("%q becomes %q", name, got)
		}
	})
}

// The server accepts every character that the store does not replace, and returns it unchanged.
func TestCharsets(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		var all strings.Builder
		for r := range rune(0x10100) {
			all.WriteRune(r)
		}
		for name, charset := range charsets {
			if db.Config.Postgres == "" || charset == nil {
				continue
			}
			text := (&Store{Charset: charset}).text(all.String())
			if got := db.Rows("SELECT convert_from(convert_to($1, $2), $2)", text, name); got[0] != text {
				t.Errorf("%s changes the text", name)
			}
		}
	})
}
