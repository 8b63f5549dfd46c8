package operator

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// wantShown fails if s is shown as good, or lacks one of the texts.
func wantShown(t *testing.T, s base.Summary, texts ...string) {
	t.Helper()
	shown := s.Format(screen.Screen{Columns: 1000})
	if s.Tone == screen.Good {
		t.Errorf("the summary is green:\n%s", shown)
	}
	for _, text := range texts {
		if !strings.Contains(shown, text) {
			t.Errorf("the summary lacks %q:\n%s", text, shown)
		}
	}
}

func TestDoctorAndStatusHideNoFinding(t *testing.T) {
	for _, level := range []doctor.Level{doctor.Fail, doctor.Warn, doctor.Skipped} {
		r := &doctor.Report{Verdict: doctor.Sound, Answer: health.Answer{Verdict: health.Yes}, Items: []doctor.Item{
			{Node: "n1", Check: "disk", Level: level, Found: "n1 is full", Remedy: "free space"},
			{Node: "n2", Check: "disk", Level: level, Found: "n2 is read-only", Remedy: "remount"},
			{Node: "n3", Check: "disk", Level: level, Found: "n3 is full", Remedy: "free space"},
		}}
		want := []string{"n1, n3: disk", "NODE is full. Remedy: free space", "n2 is read-only. Remedy: remount"}
		wantShown(t, summariseDoctor(r), want...)
		wantShown(t, summariseStatus(r, time.Now()), want...)
	}
}

func TestDoctorAndStatusHideNoCause(t *testing.T) {
	for _, verdict := range []health.Verdict{health.Yes, health.Fragile, health.Partly, health.No, health.Unknown} {
		causes := []health.Cause{
			{Found: "n1 is silent", Needed: []string{"n2", "n3"}, Remedy: "start it"},
			{Found: "no gateway", Stops: true},
		}
		r := &doctor.Report{Verdict: doctor.Sound, Answer: health.Answer{Verdict: verdict, Causes: causes}}
		want := []string{"n1 is silent", "loss of n2 or n3", "start it", "no gateway"}
		wantShown(t, summariseDoctor(r), want...)
		wantShown(t, summariseStatus(r, time.Now()), want...)
	}
}

func TestArchiveSummaryHidesNothing(t *testing.T) {
	r := &datadir.ArchiveReport{Skipped: 1, SkippedRecords: 2}
	wantShown(t, summariseArchive(r), "Partly checked", "1 raw vector in cold", "2 records in cold")
	r.Problems = []string{"block 3 differs"}
	wantShown(t, summariseArchive(r), "Damaged: 1 problem\n", "block 3 differs", "not checked")
}

func TestWitnessSummaryHidesNothing(t *testing.T) {
	w := &witnessed{Report: &witness.Report{Verdict: receipt.Verified}}
	wantShown(t, summariseWitnessed(w, os.ErrDeadlineExceeded), "Undecidable")
	w.Unconfirmed = "Not confirmed"
	wantShown(t, summariseWitnessed(w, nil), "Not confirmed")
	w.Unconfirmed = ""
	w.Judgement = &witness.Judgement{Witnesses: []witness.Seen{{Name: "w1"}, {Name: "w2", Problem: "bad signature"}}}
	wantShown(t, summariseWitnessed(w, nil), "w1 did not cosign", "w2: bad signature")
}

func TestConfigSummaryHidesNothing(t *testing.T) {
	judged := judgedConfig{Valid: true}
	wantShown(t, summariseConfig(judged, false), "--text-only")
	judged.Problems = []serviceconfig.Problem{{Line: 3, Text: "the store", Unchecked: true}}
	wantShown(t, summariseConfig(judged, true), "not checked: line 3: the store")
}

func TestNodeSummaryHidesNothing(t *testing.T) {
	list := new(history.Nodes)
	wantShown(t, summariseNode(list, history.Node{Ended: "was revoked"}), ": ended", "was revoked")
	wantShown(t, summariseNode(list, history.Node{InForce: true, RootKeyReplacedAt: "2027"}), "replaced on 2027")
}

func TestStatusDescribesReplicas(t *testing.T) {
	r := &doctor.Report{
		Answer: health.Answer{Rests: []string{"2 of 3 replicas are signing"}},
		Replicas: []doctor.Replica{
			{ID: "r1", Signs: true},
			{ID: "r2", Answers: true},
			{ID: "r3", Answers: true, Signs: true, HistoryFrom: 5},
		},
	}
	wantShown(t, summariseStatus(r, time.Now()), "2 of 3 replicas answer; 2 of 3 signed recently",
		"r1: SILENT", "r2: OUT", "r3: PARTIAL")
}

func TestDoctorShowsEachProblemOnce(t *testing.T) {
	needed := digest.Plain([]byte("needed"))
	other := digest.Plain([]byte("other"))
	cause := health.Cause{Stops: true, Found: "no results of m 1, which need 2", Remedy: "install FILE.wasm"}
	r := &doctor.Report{
		Verdict:   doctor.Unsound,
		Answer:    health.Answer{Verdict: health.No, Causes: []health.Cause{cause}},
		Approvals: []health.Approval{{Module: "m 1", Algorithm: needed.String()}},
		Items: []doctor.Item{
			{Node: "n1", Check: "disk", Level: doctor.Fail, Found: "full"},
			{Node: "n1", Check: "ready", Level: doctor.Warn, Found: "too few endorsers", Remedy: "run `lacre status`"},
			{Node: "network", Check: "modules", Level: doctor.Warn, Found: needed.Short()},
			{Node: "network", Check: "modules", Level: doctor.Warn, Found: other.Short()},
		},
	}
	s := summariseDoctor(r)
	wantShown(t, s, "Unsound: 2 problems; the network cannot measure now", "FILE.wasm", other.Short())
	if len(s.Warnings) != 1 {
		t.Errorf("the warnings are %q, want only the other module", s.Warnings)
	}
}

func TestAnObstacleIsShownOnce(t *testing.T) {
	cause := health.Cause{Stops: true, Found: "g1 is ill; meters wait", Remedy: "for g1, cure it"}
	r := &doctor.Report{
		Answer: health.Answer{Verdict: health.No, Causes: []health.Cause{cause}},
		Items: []doctor.Item{
			{Node: "g1", Check: "consistency", Level: doctor.Fail, Found: "it is ill", Remedy: "cure it"},
			{Node: "g2", Check: "consistency", Level: doctor.Fail, Found: "it is ill", Remedy: "cure it"},
		},
	}
	if got := summariseDoctor(r).Problems; len(got) != 2 || !strings.HasPrefix(got[1], "g2: ") {
		t.Errorf("the problems are %q, want the cause and g2", got)
	}
}
