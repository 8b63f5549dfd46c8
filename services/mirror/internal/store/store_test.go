package store

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testwait"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

func TestMigrations(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		open := func(second string) error {
			first, err := embedded.ReadFile("migrations/0001.sql")
			if err != nil {
				t.Fatal(err)
			}
			files := fstest.MapFS{"migrations/0001.sql": {Data: first}}
			if second != "" {
				files["migrations/0002.sql"] = &fstest.MapFile{Data: []byte(second)}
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
		const second = "CREATE TABLE later (record {key})"
		if err := open(second + "; nonsense"); err == nil || !strings.Contains(err.Error(), "0002.sql") {
			t.Errorf("a migration that fails: %v", err)
		}
		db.Want("SELECT schema_version FROM mirror", "1")
		for range 2 {
			if err := open(second); err != nil {
				t.Fatal(err)
			}
		}
		db.Want("SELECT schema_version, (SELECT count(*) FROM later) FROM mirror", "2|0")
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
