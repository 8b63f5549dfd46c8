package machinebackup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/system/safepath"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/mounted"
)

// The reasons for leaving something out.
const (
	whyOffline = `root, CA and other offline keys belong on the media of "lacre key backup"`
	whyRetired = "retired keys must not outlive their use"
	whyEnded   = "the replica has ended, and the others have its ledger"
	whyCold    = "cold storage is copied only with --with-cold"
	whyCache   = "a cache, which the service regenerates"
	whyMirror  = "the mirror regenerates its tables; back up your own tables with the database's tools"
	whyLog     = "the other replicas supply it again"
	whySpecial = "it is neither a file nor a directory"
	whySigner  = "an external signer holds it"
	whySystem  = "no configuration names them; add them with --also"
	unreported = "" // for what is saved in another way, or is not data
)

const recoverySuffix = ".before-recovery"

// A plan lists the paths that need special treatment. Everything else in the organisation's directory is saved as it
// is. The maps are indexed by the results of planned.
type plan struct {
	services []*service
	layout   *layout
	refused  []claim           // settings that overlap others
	excluded map[string]claim  // the settings that keep a path out of the backup
	required []string          // paths that must exist
	skipped  map[string]string // with the reason
	keys     map[string]entry
	stores   map[string]kind // directories whose files are named by their digests
}

func (p *plan) skip(path, why string) { p.skipped[planned(path)] = why }

func glob(dir, pattern string) []string {
	names := userdir.Glob(dir, pattern)
	for i, name := range names {
		names[i] = filepath.Join(dir, name)
	}
	return names
}

// makePlan reads the configurations.
func (s *saver) makePlan() {
	s.plan = plan{skipped: map[string]string{}, keys: map[string]entry{}, stores: map[string]kind{},
		excluded: map[string]claim{}}
	s.required = []string{s.Dir, filepath.Join(s.Dir, founding.GenesisFile), filepath.Join(s.Dir, founding.TrustFile)}
	s.skip(resolved(s.Out), unreported)
	s.keys[planned(filepath.Join(s.Dir, feederDir, "key.pem"))] = entry{Kind: kindKey}
	s.omit("root and CA keys", whyOffline)
	s.omit("systemd drop-ins, Compose files and stores' credentials", whySystem)
	for _, pattern := range []string{"keys/*.pem*", "keys/*.age*", "ca/*.pem*"} {
		for _, path := range glob(s.Dir, pattern) {
			s.skip(path, whyOffline)
		}
	}
	s.refuseUnconfiguredLedgers()
	for _, file := range configFiles(s.Dir) {
		service, err := readService(s.Dir, file)
		if err != nil {
			s.fail(file, err)
			s.skip(filepath.Dir(file), unreported)
			continue
		}
		s.services = append(s.services, service)
		if id := service.nodeID(); id != "" {
			s.next.Nodes = append(s.next.Nodes, id)
		}
	}

	s.layout = newLayout(s.Dir, s.Out, s.services, s.Facts)
	s.checkClaims()
	for _, service := range s.services {
		for _, one := range service.settings {
			if !s.isRefused(service, one.Name) {
				s.planSetting(service, one.Name, one.Value)
			}
		}
	}
}

// checkClaims refuses the settings whose paths overlap others.
func (s *saver) checkClaims() {
	for _, c := range s.layout.claims {
		if c.setting == "" {
			continue
		}
		err := s.layout.check(c)
		if err == nil && c.excludes() {
			err = s.checkExclusion(c)
		}
		if err == nil {
			if c.excludes() || strings.HasSuffix(c.setting, "key") && s.Facts.ended(c.service.nodeID()) {
				s.excluded[c.target] = c
			}
			continue
		}

		s.next.Problems = append(s.next.Problems, err.Error())
		s.refused = append(s.refused, c)
		if c.setting == "data_dir" && exists(filepath.Join(c.path, "store", "store.db")) {
			s.skip(c.path, unreported) // a ledger is never saved as plain files
		}
	}
	s.layout.claims = slices.DeleteFunc(s.layout.claims, func(c claim) bool { return slices.Contains(s.refused, c) })
}

// checkExclusion returns an error if a setting would keep files out of the backup that no other claim protects.
func (s *saver) checkExclusion(c claim) error {
	if slices.ContainsFunc(s.Also, func(path string) bool { return planned(path) == c.target }) {
		return overlapError(c, claim{path: "a path of --also"})
	}
	contains := func(dir string) bool { return within(planned(dir), c.target) }
	if contains(c.service.home()) || !contains(s.Dir) && !slices.ContainsFunc(s.Also, contains) {
		return nil
	}

	home, homeErr := os.Stat(c.service.home())
	excluded, excludedErr := os.Stat(c.target)
	if homeErr != nil || excludedErr != nil {
		return nil //nolint:nilerr // nothing is there to exclude.
	}
	serviceUID, _ := safepath.Owner(home)
	excludedUID, _ := safepath.Owner(excluded)
	if serviceUID != 0 && serviceUID != excludedUID {
		return fmt.Errorf("%s overlaps the files of another user; give the setting a path that the service owns", c)
	}
	return nil
}

func (p *plan) isRefused(service *service, setting string) bool {
	return slices.ContainsFunc(p.refused, func(c claim) bool { return c.service == service && c.setting == setting })
}

// refuseUnconfiguredLedgers keeps a ledger from being saved as plain files, whose restore would bypass rule C7.
func (s *saver) refuseUnconfiguredLedgers() {
	for _, store := range glob(s.Dir, "nodes/*/data/store") {
		data := filepath.Dir(store)
		node := filepath.Dir(data)
		switch {
		case exists(filepath.Join(node, "config.yaml")):
		case s.Facts.ended(filepath.Base(node)):
			s.skip(node, whyEnded)
		default:
			s.skip(data, unreported)
			s.fail(data, errors.New("the replica's directory has no config.yaml; put it there, or a link to it"))
		}
	}
}

func (s *saver) planSetting(service *service, name, value string) {
	ended := s.Facts.ended(service.nodeID())
	switch {
	case name == "database.postgres":
		s.omit("the mirror's PostgreSQL database", whyMirror)
	case name == "cold.store":
		s.skip(value, unreported)
		if ended || !s.copiesCold(service) {
			s.omit(bucket.Shown(value), whyCold)
		}
	case name == "witnesses.signer":
		s.omit("the feeder's key", whySigner)
	case !filepath.IsAbs(value):
	case name == "database.sqlite":
		s.skip(value, whyMirror)
		for _, suffix := range []string{"-wal", "-shm", "-journal"} {
			s.skip(planned(value)+suffix, unreported)
		}
	case name == "ledger.state":
		s.skip(value, whyCache)
	case name == "data_dir":
		s.skip(value, unreported)
		s.required = append(s.required, glob(value, "*"+recoverySuffix+"*")...)
		if ended {
			s.omit(value, whyEnded)
		}
	case name == "evidence.store":
		s.stores[planned(value)] = kindEvidence
		s.addIfPresent(string(mounted.Beside(service.get("signing_key"))))
		s.addIfPresent(value)
	case name == "modules":
		s.stores[planned(value)] = kindModule
		s.addIfPresent(value)
	case strings.HasSuffix(name, "key"):
		s.planKey(value, entry{Kind: kindKey, Node: service.nodeID(), Setting: name})
	case ended, name == "daily", name == "witnesses" && service.program == "public": // another service creates these
		s.addIfPresent(value)
	default:
		s.required = append(s.required, value)
	}
}

func (s *saver) planKey(path string, key entry) {
	for _, replaced := range glob(filepath.Dir(path), filepath.Base(path)+recoverySuffix+"*") {
		s.skip(replaced, whyRetired)
	}
	ended := s.Facts.ended(key.Node)
	if !ended {
		s.required = append(s.required, path)
	}
	// If a node has taken over the key of one that has ended, the key belongs to the successor.
	if known, shared := s.keys[planned(path)]; !shared || !ended && (known.Node == "" || s.Facts.ended(known.Node)) {
		s.keys[planned(path)] = key
	}
}

func (p *plan) addIfPresent(path string) {
	if exists(path) {
		p.required = append(p.required, path)
	}
}
