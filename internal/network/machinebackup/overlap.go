package machinebackup

import (
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// networkPatterns match what no service may claim in the organisation's directory. Keys are listed one by one too,
// because a key may be a link.
var networkPatterns = []string{"keys", "keys/*", "ca", "ca/*", "meters", "configurations", "*.member", dailyDir,
	founding.GenesisFile, founding.TrustFile, founding.BookFile}

const dailyDir = "daily"

// A claim is a path that belongs to a service or to the network. A service can edit its own configuration, so a claim
// that comes from a setting is not trusted until it has been compared with all others.
type claim struct {
	service *service // nil for the network's files, and for a directory without a valid configuration
	setting string   // empty if the layout fixes the path
	path    string
	target  string // the result of planned
}

func (c claim) String() string {
	switch {
	case c.setting != "":
		return fmt.Sprintf("%s (%s in %s)", c.path, c.setting, c.service.file)
	case c.service != nil:
		return fmt.Sprintf("%s (of %s)", c.path, c.service.unit())
	}
	return c.path
}

// excludes reports whether the setting keeps the files at its path out of a backup.
func (c claim) excludes() bool {
	return slices.Contains([]string{"data_dir", "cold.store", "ledger.state", "database.sqlite"}, c.setting)
}

// isInput reports whether the service only reads the path, which holds no key.
func (c claim) isInput() bool {
	written := c.excludes() || slices.Contains([]string{"evidence.store", "modules", "dir"}, c.setting)
	return c.setting != "" && !written && !strings.HasSuffix(c.setting, "key")
}

// storePrefix returns the prefix with which a store shares its directory, if it has one.
func (c claim) storePrefix() string {
	location, err := url.Parse(c.service.get(c.setting + ".url"))
	if err != nil {
		return ""
	}
	return location.Query().Get("prefix")
}

func (c claim) overlaps(other claim) bool {
	return within(c.target, other.target) || within(other.target, c.target)
}

// A layout holds the claims on one machine.
type layout struct {
	facts  Facts
	claims []claim
}

// newLayout collects the claims in the organisation's directory root. backupDir is reserved too.
func newLayout(root, backupDir string, services []*service, facts Facts) *layout {
	l := &layout{facts: facts}
	l.add(nil, "", backupDir)
	for _, pattern := range networkPatterns {
		for _, path := range glob(root, pattern) {
			l.add(nil, "", path)
		}
	}
	for _, home := range append(glob(root, "nodes/*"), filepath.Join(root, feederDir)) {
		if !slices.ContainsFunc(services, func(s *service) bool { return s.home() == home }) {
			l.add(nil, "", home)
		}
	}

	published := publishedPaths(root, services)
	for _, s := range services {
		l.add(s, "", s.home())
		l.add(s, "", s.file)
		for _, one := range s.settings {
			c := claim{service: s, setting: one.Name}
			if filepath.IsAbs(one.Value) && (!c.isInput() || !slices.Contains(published, planned(one.Value))) {
				l.add(s, one.Name, one.Value)
			}
		}
		if s.program == feederDir {
			l.add(s, "", s.publicDir())
		}
	}
	return l
}

// publishedPaths returns the targets that every service may read.
func publishedPaths(root string, services []*service) []string {
	paths := glob(root, "ca/*.crt")
	for _, name := range []string{founding.GenesisFile, founding.TrustFile, dailyDir} {
		paths = append(paths, filepath.Join(root, name))
	}
	paths = append(paths, filepath.Join(root, feederDir, feeder.PublicDir))
	for _, s := range services {
		if s.program == feederDir {
			paths = append(paths, s.publicDir())
		}
	}
	for i, path := range paths {
		paths[i] = planned(path)
	}
	return paths
}

func (l *layout) add(s *service, setting, path string) {
	l.claims = append(l.claims, claim{service: s, setting: setting, path: path, target: planned(path)})
}

// check returns an error if a setting's path overlaps another claim. In a service's own directory, the error is the
// other service's.
func (l *layout) check(c claim) error {
	atHome := within(planned(c.service.home()), c.target)
	for _, other := range l.claims {
		if c.hidesOwn(other) || !atHome && c.overlaps(other) && l.isForeign(c, other) {
			return overlapError(c, other)
		}
	}
	return nil
}

// hidesOwn reports whether c excludes something that the backup needs from the same service.
func (c claim) hidesOwn(other claim) bool {
	if other.service != c.service || !c.excludes() || other.excludes() {
		return false
	}
	if other.path == c.service.home() || other.setting == "dir" { // these contain the service's caches
		return within(c.target, other.target)
	}
	return c.overlaps(other)
}

// isForeign reports whether other belongs to the network or to another service, and may not be shared with c.
func (l *layout) isForeign(c, other claim) bool {
	if other.service == nil || other.service == c.service {
		return other.service == nil
	}
	if c.target == other.target && c.isInput() && other.isInput() {
		return false
	}
	twin := slices.IndexFunc(l.claims, func(t claim) bool {
		return t.service == other.service && t.setting == c.setting && t.target == c.target
	})
	if twin < 0 {
		return true
	}
	succeeds := l.facts.ended(c.service.nodeID()) || l.facts.ended(other.service.nodeID())
	return !succeeds && c.storePrefix() == l.claims[twin].storePrefix()
}

// checkReached returns an error if c excludes path, which leads to c's target through a link among foreign files.
func (l *layout) checkReached(c claim, path string) error {
	for _, other := range l.claims {
		if within(other.path, path) && l.isForeign(c, other) && !within(c.service.home(), path) {
			return overlapError(c, other)
		}
	}
	return nil
}

// checkContents returns an error if a directory that a service names contains foreign files.
func (l *layout) checkContents(s *service, setting string) error {
	c := claim{service: s, setting: setting, path: s.get(setting), target: planned(s.get(setting))}
	for _, other := range l.claims {
		if within(c.target, other.target) && exists(other.target) && l.isForeign(c, other) {
			return overlapError(c, other)
		}
	}
	return nil
}

func overlapError(c, other claim) error {
	return fmt.Errorf("%s overlaps %s; give each setting a separate path", c, other)
}
