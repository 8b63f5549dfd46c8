package service

import (
	"bytes"
	"crypto"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

const (
	isHeld      = "on are held"
	openTickets = "SELECT record FROM tickets WHERE withdrawn_by IS NULL ORDER BY 1"
	outcomes    = "SELECT outcome, use FROM measurements ORDER BY record"
	wholeFeed   = "SELECT cursor, kind FROM changes ORDER BY 1"
)

// A split is a ledger that has replaced its root keys, and a copy of it from before that change.
type split struct {
	backup               *ledgertest.Ledger
	kept, fined, pending uint64 // speeding vehicles; only kept is in the backup
}

// split records two vehicles around a change of the root keys, calls between, and records a third. The files in
// testdata hold mirrors of this ledger, so it must not change.
func (w *world) split(t *testing.T, between func()) (s split) {
	w.register("km 41", "a")
	s.kept = w.pass(1, 90, "a")[0]
	s.backup = w.Backup(t)
	s.fined = w.pass(1, 90, "a")[0]
	w.Do((*statetest.Network).ReplaceRootKeys)
	between()
	s.pending = w.pass(1, 90, "a")[0]
	return s
}

// recoverFrom replaces the ledger with a recovery of a backup. It returns the ledger that it replaces.
func (w *world) recoverFrom(t *testing.T, backup *ledgertest.Ledger) (own *ledgertest.Ledger) {
	own = w.Backup(t)
	backup.Do(func(n *statetest.Network) { n.Recover() })
	w.Become(t, backup)
	return own
}

// trustLedger gives the mirror the trust bundle of the ledger as it is now, as "lacre trust replace" does.
func (w *world) trustLedger() {
	stateless := w.config.Ledger
	stateless.State = ""
	f, err := follower.New(stateless, nil, slog.New(slog.DiscardHandler))
	w.must(err)
	listed, err := follower.Configurations(w.tb.Context(), f.Replicas()[0])
	w.must(err)
	w.must(f.Close())
	history, err := governance.VerifyFrom(listed, f.NetworkID())
	w.must(err)
	w.must(os.WriteFile(w.config.Trust, history.Trust.Bytes(), 0o600))
	if saved := w.config.Ledger.State; saved != "" {
		w.must(os.WriteFile(follower.SuppliedTrust(saved), history.Trust.Bytes(), 0o600))
	}
}

// releases waits until the database has no hold.
func (r *running) releases() {
	r.w.tb.Helper()
	testwait.Until(r.w.tb, "the hold has ended", func() error {
		from := r.w.db.Rows("SELECT held_from FROM mirror")[0]
		return r.want(from == "NULL", "the records from %s on are held, and the mirror reports %q", from, r.why())
	})
}

// awaitReview waits until the writer has begun and finished another review of the hold.
func (r *running) awaitReview() {
	r.w.tb.Helper()
	want := r.reviews.Load() + 2
	testwait.Until(r.w.tb, "the hold is reviewed", func() error {
		got := r.reviews.Load()
		return r.want(got >= want, "%d reviews, want %d", got, want)
	})
}

// withTicketJob runs a test on each kind of database, with the manual's ticket job.
func withTicketJob(t *testing.T, test func(t *testing.T, w *world, poll string)) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		test(t, newWorld(t, db, statetest.Options{}), recipes(t)["poll"])
	})
}

// mirrorSplit is like split. It leaves a database with all three vehicles, whose job has not read the last one.
func (w *world) mirrorSplit(t *testing.T, poll string) split {
	s := w.split(t, func() {
		w.start().sync().stop()
		w.db.Do(recipes(t)["setup"])
		w.db.Do(poll)
	})
	w.start().sync().stop()
	return s
}

// wantHeld runs a job, and checks that it neither issues nor withdraws a ticket for the dropped vehicles.
func (w *world) wantHeld(s split, poll string) {
	w.tb.Helper()
	w.db.Do(poll)
	w.db.Want(outcomes, "unchallenged|certified", "held|none", "held|none")
	w.db.Want(openTickets, lines(s.kept, s.fined)...)
	w.db.Want("SELECT reason FROM objections")
	w.db.Want(wholeFeed, fmt.Sprint(s.kept, "|measurement"))
}

// wantReleased runs a job, and checks that every vehicle has its ticket.
func (w *world) wantReleased(s split, poll string) {
	w.tb.Helper()
	w.db.Do(poll)
	w.db.Want("SELECT DISTINCT outcome, use FROM measurements", "unchallenged|certified")
	w.db.Want(openTickets, lines(s.kept, s.fined, s.pending)...)
	w.db.Want("SELECT cursor FROM changes ORDER BY 1", lines(s.kept, s.fined, s.pending)...)
}

func TestC8_AHoldEndsInWithdrawalsOnlyIfTheRecoveryIsConfirmed(t *testing.T) {
	withTicketJob(t, func(t *testing.T, w *world, poll string) {
		s := w.mirrorSplit(t, poll)
		w.recoverFrom(t, s.backup)
		for range 2 { // a restart keeps the hold, and logs it again
			var log bytes.Buffer
			m := w.start(func(s *Service) { s.log = slog.New(slog.NewTextHandler(&log, nil)) })
			m.says(isHeld)
			m.stop()
			w.wantHeld(s, poll)
			for _, want := range []string{"lacre trust replace", "forged_recoveries",
				w.db.Rows("SELECT held_by FROM mirror")[0]} {
				if !strings.Contains(log.String(), want) {
					t.Errorf("the log lacks %q:\n%s", want, &log)
				}
			}
		}

		w.trustLedger()
		w.start().refuses("a recovery dropped the records from")
		w.db.Do(poll)
		w.db.Want(outcomes, "unchallenged|certified", "contested|none", "contested|none")
		w.db.Want("SELECT record, reason FROM tickets ORDER BY 1", fmt.Sprint(s.kept, "|NULL"),
			fmt.Sprint(s.fined, "|droppedByRecovery"))
		w.db.Want("SELECT held_from FROM mirror", "NULL")
	})
}

func TestC8_TheOperatorReleasesTheHoldOfAForgedRecovery(t *testing.T) {
	withTicketJob(t, func(t *testing.T, w *world, poll string) {
		s := w.mirrorSplit(t, poll)
		w.recoverFrom(t, s.backup)
		w.config.ForgedRecoveries = []string{strings.Repeat("0", 63) + "1"} // another one
		m := w.start()
		m.says(isHeld)
		m.stop()
		w.wantHeld(s, poll)

		w.config.ForgedRecoveries = w.db.Rows("SELECT held_by FROM mirror")
		m = w.start()
		m.releases()
		m.says("lacks configuration")
		m.awaitReview()
		w.wantReleased(s, poll)
	})
}

// The follower has verified the dropped configuration, and stops. Later its own ledger returns.
func TestC8_ARunningMirrorHoldsAndReleasesByItself(t *testing.T) {
	testtier.Integration(t)
	withTicketJob(t, func(t *testing.T, w *world, poll string) {
		s := w.mirrorSplit(t, poll)
		m := w.start().sync()
		m.says("has not heard from a quorum") // it has read the ledger
		own := w.recoverFrom(t, s.backup)
		m.says(isHeld)
		w.wantHeld(s, poll)

		own.Do(untilTomorrow)
		w.Become(t, own)
		m.becomesReady()
		w.wantReleased(s, poll)
	})
}

func TestC8_AMirrorHoldsWithASavedStateOrANewerBundle(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	for name, prepare := range map[string]func(*world){
		"the saved state has the configuration": func(w *world) {
			w.config.Ledger.State = filepath.Join(w.tb.TempDir(), "ledger.state")
			m := w.start()
			m.says("has not heard from a quorum")
			m.stop()
		},
		"the trust bundle has the configuration": (*world).trustLedger,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
			poll := recipes(t)["poll"]
			s := w.mirrorSplit(t, poll)
			prepare(w)
			w.recoverFrom(t, s.backup)
			m := w.start()
			m.says(isHeld)
			m.stop()
			w.wantHeld(s, poll)

			w.trustLedger()
			if w.config.Ledger.State != "" {
				w.start().refuses("a recovery dropped block") // the program restarts by itself
			}
			w.start().refuses("a recovery dropped the records from")
		})
	}
}

// A replica that missed the recovery serves the database's history, and even more of it.
func TestC8_AStaleReplicaReleasesNoHold(t *testing.T) {
	testtier.Integration(t)
	withTicketJob(t, func(t *testing.T, w *world, poll string) {
		s := w.mirrorSplit(t, poll)
		later := w.pass(1, 90, "a")[0]
		w.register("km 41", "b")
		w.pass(60, 50, "b")
		w.breakSeal("b", 30) // its row in the feed would move the cursor past the held vehicles
		own := w.recoverFrom(t, s.backup)
		m := w.start()
		m.says(isHeld)
		m.stop()

		w.Become(t, own)
		m = w.start().sync()
		m.says("has not heard from a quorum")
		m.awaitReview()
		w.db.Do(poll)
		w.db.Want(wholeFeed, fmt.Sprint(s.kept, "|measurement"))
		w.db.Want(openTickets, lines(s.kept, s.fined)...)

		w.Do(untilTomorrow)
		m.releases()
		w.db.Do(poll)
		w.db.Want(openTickets, lines(s.kept, s.fined, s.pending, later)...)
	})
}

func TestC8_AMinorityCausesNoHold(t *testing.T) {
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.config.Ledger.State = filepath.Join(t.TempDir(), "ledger.state")
	w.serve("second")
	s := w.mirrorSplit(t, recipes(t)["poll"])
	s.backup.Do(func(n *statetest.Network) { n.Recover() })
	w.askFirst(s.backup)
	w.pass(1, 90, "a")
	w.start().sync().awaitReview()
	w.db.Want("SELECT DISTINCT outcome FROM measurements", "unchallenged")
}

// The database follows one recovery. A second one continues from blocks that the first had dropped.
func TestC8_ASecondRecoveryDropsEverythingAfterTheFirst(t *testing.T) {
	t.Parallel()
	for name, recoverOther := range map[string]func(*ledgertest.Ledger){
		"blocks": func(l *ledgertest.Ledger) { l.Do(func(n *statetest.Network) { n.Recover() }) },
		"a configuration": func(l *ledgertest.Ledger) {
			l.Do((*statetest.Network).ReplaceRootKeys)
			l.Do(func(n *statetest.Network) {
				var roots []crypto.Signer
				for _, o := range n.Config.GetOrganisations() {
					roots = append(roots, statetest.Root("new/"+o.GetId()))
				}
				n.Recover(roots...)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
			w.register("km 41", "a")
			w.pass(1, 90, "a")
			other := w.Backup(t)
			other.Do(func(n *statetest.Network) {
				for i := range 10 {
					register(n, fmt.Sprint("other-", i), "km 1", "br")
				}
			})
			w.Do(func(n *statetest.Network) { n.Recover() })
			w.pass(1, 90, "a")
			w.start().sync().stop()

			recoverOther(other)
			w.Become(t, other)
			m := w.start()
			m.says(isHeld)
			m.stop()
			w.db.Want(outcomes, "unchallenged|certified", "held|none")
			w.trustLedger()
			w.start().refuses("a recovery dropped the records from")
			w.db.Want(outcomes, "unchallenged|certified", "contested|none")
		})
	}
}

// The job has read the feed, but not the outcomes, when the mirror meets the recovery.
func TestAHoldWaitsForARunningJob(t *testing.T) {
	testtier.Integration(t)
	withTicketJob(t, func(t *testing.T, w *world, poll string) {
		if w.kind() == "sqlite" {
			return // it has one writer at a time
		}
		s := w.mirrorSplit(t, poll)
		m := w.start().sync()
		m.says("has not heard from a quorum")
		job, err := w.db.Conn(t.Context())
		w.must(err)
		defer job.Close()
		begin, rest, _ := strings.Cut(poll, "-- Issue a ticket")
		_, err = job.ExecContext(t.Context(), begin)
		w.must(err)

		w.recoverFrom(t, s.backup)
		m.says("lock timeout")
		_, err = job.ExecContext(t.Context(), "--"+rest)
		w.must(err)
		m.says(isHeld)
		w.db.Want(openTickets, lines(s.kept, s.fined, s.pending)...)
	})
}

// correctSite corrects the site of a meter's registration.
func (w *world) correctSite(id, site string) {
	w.Do(func(n *statetest.Network) {
		meter, err := state.GetMeter(n.Store, id)
		w.must(err)
		p := n.Parameters(id, (n.NowUnix+60)*second)
		p.Site = &recordv1.Site{Name: site}
		p.NationalTable = "br"
		p.Parameters = n.MeterRegistration(id, w.meters[id].Key).GetParameters()
		right := envelopeAt(n, n.Accept(n.Sign(p, statetest.Body())))
		c := n.Correction(id, meter.GetRegistrationIndex())
		c.Parameters = right.Digest().Bytes()
		n.Accept(n.Sign(c, statetest.Body()))
	})
}

// holdSiteCorrection lets the job read two vehicles within the limit, of which the backup has one. A correction then
// moves them to a site with a lower limit, and a recovery drops that correction. It must cause no ticket.
func (w *world) holdSiteCorrection(t *testing.T, poll string) (kept, held uint64) {
	w.register("km 41", "a")
	kept = w.pass(1, 60, "a")[0]
	backup := w.Backup(t)
	w.Do((*statetest.Network).ReplaceRootKeys)
	held = w.pass(1, 60, "a")[0]
	w.start().sync().stop()
	w.db.Do(recipes(t)["setup"])
	w.db.Do("INSERT INTO limits VALUES ('school', 30)")
	w.db.Do(poll)
	w.correctSite("a", "school")
	w.start().sync().stop()

	w.recoverFrom(t, backup)
	m := w.start()
	m.says(isHeld)
	m.stop()
	w.db.Do(poll)
	w.db.Want(openTickets)
	w.db.Want("SELECT DISTINCT reason FROM objections", "correctionHeld")
	return kept, held
}

func TestAHeldSiteCorrectionAppliesAfterTheRelease(t *testing.T) {
	withTicketJob(t, func(t *testing.T, w *world, poll string) {
		kept, held := w.holdSiteCorrection(t, poll)
		w.config.ForgedRecoveries = w.db.Rows("SELECT held_by FROM mirror")
		w.start().releases()
		w.db.Do(poll)
		w.db.Want(openTickets, lines(kept, held)...)
		w.db.Want("SELECT DISTINCT reason FROM objections", "parametersCorrected")
	})
}

func TestADroppedSiteCorrectionCausesNoTicket(t *testing.T) {
	withTicketJob(t, func(t *testing.T, w *world, poll string) {
		w.holdSiteCorrection(t, poll)
		w.trustLedger()
		w.start().refuses("a recovery dropped the records from")
		w.db.Do(poll)
		w.db.Want(openTickets)
	})
}

// The files in testdata are dumps of databases that commit 04529bb8 wrote. Their job has not read the last vehicle.
func TestUpgradeFromVersion4(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{RecordVersion: dumpedVersion})
		poll := recipes(t)["poll"]
		s := w.split(t, func() {})
		w.restore("version4")
		w.db.Do("CREATE VIEW mine AS SELECT record, outcome FROM speed_measurements")
		const all = "SELECT record, outcome, use, measured_text FROM measurements ORDER BY record"
		before := w.db.Rows(all)

		// A migration that fails after its first statements changes nothing, and the next start repeats it.
		w.db.Do("CREATE TABLE held_changes (other INTEGER)")
		m := w.start()
		m.says("0005.sql")
		m.stop()
		w.db.Want("SELECT schema_version FROM mirror", "4")
		w.db.Do("DROP TABLE held_changes")
		w.start().sync().stop()
		w.db.Want("SELECT schema_version, reassessing FROM mirror", "6|0")
		w.db.Want(all, before...)

		own := w.recoverFrom(t, s.backup)
		m = w.start()
		m.says(isHeld)
		m.stop()
		w.wantHeld(s, poll)
		w.db.Want("SELECT record FROM mine WHERE outcome = 'held' ORDER BY 1", lines(s.fined, s.pending)...)
		own.Do(untilTomorrow)
		w.Become(t, own)
		w.start().becomesReady()
		w.wantReleased(s, poll)
	})
}
