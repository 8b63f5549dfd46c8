package metering_test

import (
	"flag"
	"maps"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

var wantedFiles = flag.Int("files", 0, "number of utilities' files to generate from a fresh seed")

// What a run of at least defaultFiles must reach. The shares are percentages of the households with truthful users.
const (
	defaultFiles      = 3000
	quirkCount        = 116
	leastPerQuirk     = 10
	leastRead         = 95
	leastReadPerQuirk = 80
)

// Without -files, the seeds are fixed. Each household has its own seed, so a failure can be repeated alone.
func TestBillsAgreeWithTheFiles(t *testing.T) {
	testshort.Slow(t)
	seed := uint64(1)
	files := testtier.Sample(t, 300, defaultFiles)
	if *wantedFiles > 0 {
		seed = testseed.New(t)
		files = *wantedFiles
	}
	sum := tally{byQuirk: map[string]share{}, faults: map[string]int{}, shortest: map[string]*trial{}}
	for sum.files < files {
		batch := runTrials(seed, min(200, files-sum.files))
		seed += uint64(len(batch))
		for _, one := range batch {
			sum.add(one)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(sum.faults)) {
		one := sum.shortest[kind]
		t.Errorf("%s, in %d households; repeat the shortest with %s=%d and -files 1:\n%s%s", kind, sum.faults[kind],
			testseed.Variable, one.seed, &one.transcript, one.fault.detail)
	}
	if files >= defaultFiles {
		sum.checkCoverage(t)
	}
}

// runTrials runs n trials with consecutive seeds, on all processors.
func runTrials(seed uint64, n int) []*trial {
	trials := make([]*trial, n)
	workers := runtime.GOMAXPROCS(0)
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			for i := worker; i < n; i += workers {
				trials[i] = runTrial(seed + uint64(i))
			}
		})
	}
	group.Wait()
	return trials
}

// A share counts households, and those among them whose measured intervals are all billed.
type share struct{ households, read int }

func (s *share) add(one *trial) {
	s.households++
	if one.readInFull && one.fault == nil {
		s.read++
	}
}

func (s *share) percent() float64 { return 100 * float64(s.read) / float64(s.households) }

// attempts counts the files that are sent to a meter, and how many of them the command accepts.
type attempts struct{ files, readAsGiven, readAfterAnswers int }

func (a *attempts) addRead(answered bool) {
	if answered {
		a.readAfterAnswers++
	} else {
		a.readAsGiven++
	}
}

func (a *attempts) add(other attempts) {
	a.files += other.files
	a.readAsGiven += other.readAsGiven
	a.readAfterAnswers += other.readAfterAnswers
}

func (a *attempts) percent(n int) float64 { return 100 * float64(n) / float64(a.files) }

// A tally sums up trials.
type tally struct {
	files, readAtOnce, completeBills int
	mustBeRead                       int // households that have no excuse
	truthful, contradicting          share
	attempts                         attempts         // of the truthful users
	byQuirk                          map[string]share // of the truthful users
	faults                           map[string]int   // by kind
	shortest                         map[string]*trial
}

func (s *tally) add(one *trial) {
	s.files += one.files
	s.readAtOnce += one.readAtOnce
	s.completeBills += one.completeBills
	if one.fault != nil {
		kind := one.fault.kind
		s.faults[kind]++
		if other := s.shortest[kind]; other == nil || one.transcript.Len() < other.transcript.Len() {
			s.shortest[kind] = one
		}
	}
	if one.user == contradictsFile {
		s.contradicting.add(one)
		return
	}
	s.truthful.add(one)
	s.attempts.add(one.attempts)
	if one.mustBeRead {
		s.mustBeRead++
	}
	for name, chosen := range one.quirks {
		count := s.byQuirk[name]
		if chosen {
			count.add(one)
		}
		s.byQuirk[name] = count
	}
}

// checkCoverage fails if the properties pass only because too little is generated, read or billed.
func (s *tally) checkCoverage(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(s.byQuirk)) {
		count := s.byQuirk[name]
		t.Logf("%6d households, %5.1f %% read: %s", count.households, count.percent(), name)
		if count.households < leastPerQuirk || count.percent() < leastReadPerQuirk {
			t.Errorf("%s: want at least %d households, and %d %% read", name, leastPerQuirk, leastReadPerQuirk)
		}
	}
	if len(s.byQuirk) != quirkCount {
		t.Errorf("got %d quirks, want %d", len(s.byQuirk), quirkCount)
	}
	t.Logf("%d files, %d of them read without flags; %d complete bills", s.files, s.readAtOnce, s.completeBills)
	t.Logf("%d truthful users, %.1f %% read; %d users contradict the file, %.1f %% read correctly nevertheless",
		s.truthful.households, s.truthful.percent(), s.contradicting.households, s.contradicting.percent())
	sent := s.attempts
	t.Logf("%d files of truthful users: %.1f %% read without an added flag, %.1f %% after following the named flags",
		sent.files, sent.percent(sent.readAsGiven), sent.percent(sent.readAsGiven+sent.readAfterAnswers))
	t.Logf("%d of the truthful users have only sound files, which must be read", s.mustBeRead)
	if s.truthful.percent() < leastRead {
		t.Errorf("want at least %d %% read for truthful users", leastRead)
	}
	if s.readAtOnce == 0 || s.completeBills < s.files {
		t.Error("want some files read without flags, and as many complete bills as files")
	}
}
