package machinebackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/internal/settings/lastbackup"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/safepath"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
)

// A Job describes a backup to make. Its paths are absolute.
type Job struct {
	Dir       string // the organisation's directory
	Out       string
	Also      []string // further files and directories
	WithCold  bool
	NetworkID string
	Facts     Facts
	// OpenLedger begins the stream of a ledger, from an admin port or a data directory.
	OpenLedger func(ctx context.Context, from string, held *backup.Manifest) (io.ReadCloser, error)
}

type saver struct {
	Job
	plan
	previous *generation
	next     *generation
	owners   owners
	visited  map[string]bool
	notes    []string
}

// Save makes a backup. If a part of the source cannot be saved, Save saves the rest and lists that part in the report.
func Save(ctx context.Context, job Job) (_ *Report, err error) {
	if err := safepath.Check(job.Dir); err != nil {
		return nil, err
	}
	if err := prepareOut(job.Dir, job.Out); err != nil {
		return nil, err
	}
	lock, err := durable.LockDir(job.Out, "lacre network backup")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Unlock()) }()
	s := &saver{Job: job, owners: owners{}, visited: map[string]bool{}}
	if err := s.begin(); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(filepath.Join(job.Out, unfinishedName))) }()
	s.makePlan()
	if err := s.checkSameMachine(); err != nil {
		return nil, err
	}
	// Ledgers come first, so that the backup has the evidence and the modules that their records name.
	for _, service := range s.services {
		refused := s.isRefused(service, "data_dir")
		if service.program == "ledger" && !s.Facts.ended(service.nodeID()) && !refused {
			s.fail("the ledger of "+service.nodeID(), s.saveLedger(ctx, service))
		}
	}
	for _, path := range slices.Concat(s.required, s.Also) {
		s.walk(ctx, path, kindFile, nil)
		s.addParents(path)
	}
	for _, service := range s.services {
		s.fail("the evidence of "+service.nodeID(), s.saveStore(ctx, service))
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.reportLosses()
	s.decideOnPrevious()
	if err := s.keepEarlierCopies(); err != nil {
		return nil, err
	}
	return s.finish()
}

// prepareOut creates a private backup directory. It refuses a directory with other content.
func prepareOut(dir, out string) error {
	if within(resolved(dir), resolved(out)) || within(dir, out) {
		return remedy.With(fmt.Errorf("%s is inside %s, and would be lost with it", out, dir),
			"give --out a directory on another disk")
	}
	if err := os.MkdirAll(out, 0o700); err != nil {
		return err
	}
	children, err := userdir.ReadDir(out)
	if err != nil {
		return err
	}
	used := exists(filepath.Join(out, durable.LockName))
	for _, child := range children {
		name := child.Name()
		numbered, _ := filepath.Match(numberPattern, strings.TrimPrefix(name, keptPrefix)) // the pattern is valid
		if !numbered && name != durable.LockName && (name != unfinishedName || !used) {
			return remedy.With(fmt.Errorf("%s contains %s, which is not part of a machine's backup", out, name),
				"give --out a new or empty directory")
		}
	}
	chmodErr := os.Chmod(out, 0o700) //nolint:gosec // a directory.
	info, err := os.Stat(out)
	if err != nil {
		return err
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		exposed := fmt.Errorf("%s keeps mode %04o, so other users could read the keys", out, mode)
		return remedy.With(errors.Join(exposed, chmodErr), "use a directory that you own, on a file system with modes")
	}
	return durable.SyncDir(filepath.Dir(out))
}

func (s *saver) begin() (err error) {
	if s.previous, err = newestGeneration(s.Out); err != nil {
		return err
	}
	if err := s.previous.setPreviousAside(); err != nil { // the last run may have been interrupted before this step
		return err
	}
	if s.Facts.Keys == nil { // the ledger did not answer
		s.Facts.Ended = s.previous.Ended
	}
	s.next = &generation{dir: filepath.Join(s.Out, unfinishedName), manifest: manifest{
		Version: manifestVersion, NetworkID: s.NetworkID, Began: time.Now().UTC().Truncate(time.Second),
		Ended: s.Facts.Ended, Entries: map[string]entry{},
	}}
	if err := os.RemoveAll(s.next.dir); err != nil {
		return err
	}
	return os.Mkdir(s.next.dir, 0o700)
}

// missingNodes returns the nodes of the previous backup that have neither ended nor a readable configuration.
func (s *saver) missingNodes() []string {
	return slices.DeleteFunc(slices.Clone(s.previous.Nodes), func(id string) bool {
		return s.Facts.ended(id) || slices.Contains(s.next.Nodes, id)
	})
}

// checkSameMachine refuses to replace the backup of another network or machine.
func (s *saver) checkSameMachine() error {
	const advice = "check that the directory's disk is mounted, and give each machine a separate --out"
	if s.previous.dir != "" && s.previous.NetworkID != s.NetworkID {
		return remedy.With(fmt.Errorf("%s holds a backup of network %s, and %s belongs to %s", s.Out,
			s.previous.NetworkID, s.Dir, s.NetworkID), advice)
	}
	shared := slices.ContainsFunc(s.previous.Nodes, func(id string) bool { return slices.Contains(s.next.Nodes, id) })
	if missing := s.missingNodes(); len(missing) > 0 && !shared {
		return remedy.With(fmt.Errorf("%s holds a backup of %v, and %s has no valid configuration of these nodes",
			s.Out, missing, s.Dir), advice)
	}
	if len(configFiles(s.Dir)) == 0 && !exists(filepath.Join(s.Dir, feederDir)) {
		return remedy.With(fmt.Errorf("%s has no node and no feeder", s.Dir), `give the directory of "lacre init"`)
	}
	return nil
}

// fail records that something could not be saved, unless err is nil.
func (s *saver) fail(what string, err error) {
	if err != nil {
		s.next.Problems = append(s.next.Problems, fmt.Sprintf("%s was not saved: %v", what, err))
	}
}

func (s *saver) omit(what, why string) {
	if why != unreported {
		s.next.LeftOut = append(s.next.LeftOut, Omission{what, why})
	}
}

// reportLosses records a problem for the nodes, the feeder's key and the stamps that have vanished from the source.
func (s *saver) reportLosses() {
	lostErr := errors.New("it is missing; restore it, or start a new backup directory if it was removed on purpose")
	for _, id := range s.missingNodes() {
		s.fail("node "+id, lostErr)
		s.next.Nodes = append(s.next.Nodes, id)
	}
	for name, e := range s.previous.Entries {
		feederKey := name == filepath.Join(insideArea, feederDir, "key.pem")
		firstStamp := e.Kind == kindStamp && filepath.Base(name) == "000000.txt"
		if path := pathOf(s.Dir, name); (feederKey || firstStamp) && !exists(path) {
			s.fail(path, lostErr)
		}
	}
}

// keepEarlierCopies takes evidence, modules and stamps that the source has lost from the previous generation. After a
// problem, it takes all that the new generation lacks.
func (s *saver) keepEarlierCopies() error {
	damaged := len(s.next.Problems) > 0
	stored := map[string]bool{}  // digests, because a store may have moved
	ledgers := map[string]bool{} // by node, because two copies of a ledger must not be mixed
	for _, e := range s.next.Entries {
		stored[e.SHA256] = true
		if e.Kind == kindData {
			ledgers[e.Node] = true
		}
	}
	kept := 0
	for _, name := range s.previous.names() {
		e := s.previous.Entries[name]
		_, saved := s.next.Entries[name]
		unique := e.Kind == kindStamp || (e.Kind == kindEvidence || e.Kind == kindModule) && !stored[e.SHA256]
		switch {
		case saved, e.isDir(), !damaged && !unique:
		case e.Kind == kindLedger && ledgers[e.Node]:
		case e.Kind == kindKey && s.Facts.ended(e.Node):
		case e.Kind == kindEvidence && s.Facts.erased(s.previous.path(name)):
		default:
			if err := s.keep(name); err != nil {
				return err
			}
			kept++
		}
	}
	if kept > 0 {
		s.notes = append(s.notes, "kept the earlier copy of "+plural.Count(kept, "file")+
			` that the source no longer supplies; "lacre network restore" puts missing files back`)
	}
	return nil
}

// keep takes a file, and the directories above it, from the previous generation.
func (s *saver) keep(name string) error {
	s.fail(pathOf(s.Dir, name), s.previous.checkFile(name))
	if exists(s.previous.path(name)) {
		if err := linkOrCopy(s.previous.path(name), s.next.path(name)); err != nil {
			return err
		}
	}
	for ; name != "."; name = filepath.Dir(name) {
		_, saved := s.next.Entries[name]
		if e, known := s.previous.Entries[name]; known && !saved {
			s.next.Entries[name] = e
		}
	}
	return nil
}

// finish commits the generation and, if it has no problem, records its time and configurations for the nodes.
func (s *saver) finish() (*Report, error) {
	slices.SortFunc(s.next.LeftOut, func(a, b Omission) int {
		return cmp.Or(cmp.Compare(a.Why, b.Why), cmp.Compare(a.What, b.What))
	})
	if err := s.next.commit(filepath.Join(s.Out, generationName(s.previous.number()+1))); err != nil {
		return nil, err
	}
	report := s.next.report()
	report.Notes = s.notes
	source, sourceErr := portable.Stat(s.Dir)
	target, targetErr := portable.Stat(s.Out)
	if sourceErr == nil && targetErr == nil && source.Device == target.Device {
		report.Notes = append(report.Notes, "the backup is on the same file system as its source; copy it elsewhere")
	}
	for _, service := range s.services {
		if id := service.nodeID(); id == "" || s.Facts.ended(id) || len(report.Problems) > 0 {
			continue
		}
		if err := lastbackup.Record(service.get("tls_key"), s.next.Began); err != nil {
			report.Notes = append(report.Notes, "the alert on the backup's age will fire: "+err.Error())
		}
		if configuration, isReplica := report.Configurations[service.nodeID()]; isReplica {
			if err := lastbackup.RecordConfiguration(service.get("tls_key"), configuration); err != nil {
				report.Notes = append(report.Notes, "the backup will count as outdated: "+err.Error())
			}
		}
	}
	return report, nil
}
