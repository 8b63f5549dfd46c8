package ledger

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/owner"
)

// contents are the files of a directory, but for who holds its lock.
func contents(t *testing.T, dir string) map[string]digest.Digest {
	t.Helper()
	files := make(map[string]digest.Digest)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == durable.LockName {
			return err
		}
		text, err := os.ReadFile(path)
		files[path] = digest.Plain(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// A replica refuses the directory of another one, of its network or of another, and
// leaves it as it is; so it does when an earlier build made it, which named nobody.
// That directory's own replica has it named from its next start on.
func TestADirectoryBelongsToOneReplica(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testADirectoryBelongsToOneReplica)
}

func testADirectoryBelongsToOneReplica(t *testing.T) {
	c, _ := running(t)
	c.same(four...)
	c.halt(four...)
	other := newCluster(t, statetest.Options{Organisations: 7})
	own := c.nodes[four[0]].config
	named := filepath.Join(own.DataDir, durable.ClaimName)
	for _, nameless := range []bool{false, true} {
		if nameless {
			c.must(os.Remove(named))
		}
		before := contents(t, own.DataDir)
		for name, stranger := range map[string]Config{"another replica": c.nodes[four[1]].config,
			"another network's": other.nodes[four[0]].config} {
			stranger.DataDir = own.DataDir
			service, err := open(stranger, c.nodes[four[1]].clock, logger())
			if err == nil {
				t.Errorf("%s, nameless %v: it starts", name, nameless)
				c.must(service.Close())
				continue
			}
			if !errors.As(err, new(*durable.ForeignError)) || !strings.Contains(err.Error(), "data_dir") {
				t.Errorf("%s, nameless %v: %v", name, nameless, err)
			}
			after := contents(t, own.DataDir)
			for path, sum := range before {
				if after[path] != sum {
					t.Errorf("%s, nameless %v: %s was changed", name, nameless, path)
				}
			}
			if len(after) != len(before) {
				t.Errorf("%s, nameless %v: %d files, were %d", name, nameless, len(after), len(before))
			}
		}
	}
	c.start(four...)
	c.same(four...)
	if text, err := os.ReadFile(named); err != nil || string(text) != owner.Name(&own, c.mirror.ID)+"\n" {
		t.Errorf("its own replica has it named %q: %v", text, err)
	}
}
