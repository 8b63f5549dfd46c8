package service

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

// consume polls the change feed as a user's program does. The returned function waits for n rows, and returns
// all the rows that were read.
func consume(t *testing.T, db *dbtest.Database) func(n int) []string {
	var mu sync.Mutex
	var seen []string
	ctx, stop := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	t.Cleanup(func() { stop(); polling.Wait() })
	polling.Go(func() {
		for cursor := int64(0); ctx.Err() == nil; _ = sleep.For(ctx, 2*time.Millisecond) {
			rows, err := db.Query(`SELECT c.cursor, m.record IS NOT NULL FROM changes c
				LEFT JOIN measurements m ON m.record = c.cursor WHERE c.cursor > $1 ORDER BY c.cursor LIMIT 50`,
				cursor)
			if err != nil {
				continue // the database is not there yet, or is down
			}
			for present := false; rows.Next() && rows.Scan(&cursor, &present) == nil; {
				if !present {
					t.Errorf("the feed lists record %d before it is stored", cursor)
				}
				mu.Lock()
				seen = append(seen, fmt.Sprint(cursor))
				mu.Unlock()
			}
			rows.Close()
		}
	})
	return func(n int) (all []string) {
		testwait.Until(t, "the consumer has read everything", func() error {
			mu.Lock()
			defer mu.Unlock()
			all = slices.Clone(seen)
			return testwait.Want(len(all) >= n, "it has read %d rows, want %d", len(all), n)
		})
		return all
	}
}

func (w *world) wantConsumed(seen func(int) []string) {
	w.tb.Helper()
	w.wantAll()
	if want := w.recorded(w.Height() + 1); !slices.Equal(seen(len(want)), want) {
		w.tb.Errorf("the consumer saw %v, want %v", seen(0), want)
	}
}

func TestKilled(t *testing.T) {
	testshort.StartsProcesses(t)
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a", "b")
		w.start().sync().stop()
		random, seen := rand.New(rand.NewPCG(testseed.New(t), 0)), consume(t, db)
		fleet := slices.Repeat([]string{"a", "b"}, 20)
		for range 6 {
			child, before := w.spawn(), w.blocks()
			w.pass(1, 80, fleet...)
			child.stores(before)
			for range 1 + random.IntN(3) { // it dies while it handles these
				w.pass(1, 80, fleet...)
			}
			<-time.After(time.Duration(random.IntN(5000)) * time.Microsecond)
			child.kill()
			// One query, because a commit that the process had sent may still complete.
			var blocks, rows, changes uint64
			w.must(db.QueryRow(`SELECT blocks, (SELECT count(*) FROM measurements), (SELECT count(*) FROM changes)
				FROM mirror`).Scan(&blocks, &rows, &changes))
			if want := uint64(len(w.recorded(blocks))); rows != want || changes != want {
				t.Fatalf("%d rows and %d changes after %d blocks, want %d", rows, changes, blocks, want)
			}
		}
		w.start().sync()
		w.wantConsumed(seen)
	})
}

// PostgreSQL crashes under traffic. SQLite has no server, so there a transaction fails after it has written its rows.
func TestDatabaseFails(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		m, seen := w.start().sync(), consume(t, db)
		crash := db.Crash
		if crash == nil {
			crash = func(down func()) {
				db.Do("CREATE TRIGGER broken BEFORE INSERT ON changes BEGIN SELECT RAISE(FAIL, 'disk is full'); END")
				down()
				db.Do("DROP TRIGGER broken")
			}
		}
		for round := range 2 {
			w.pass(1, 80, "a", "a", "a")
			crash(func() {
				id, failures := fmt.Sprint("new-", round), m.database.failures.Load()
				w.register("km 42", id)
				w.pass(1, 80, "a", id)
				testwait.Until(t, "the mirror has failed twice", func() error {
					got := m.database.failures.Load() - failures
					return m.want(got >= 2, "it has failed %d times", got)
				})
				m.says("database: ")
			})
			m.sync()
		}
		w.Do(untilTomorrow)
		m.becomesReady()
		w.wantConsumed(seen)
	})
}

func TestSecondMirrorTakesOver(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		first := w.start().sync()
		standby, seen := w.start(), consume(t, db)
		standby.says("another lacre-mirror")
		testwait.Until(t, "the standby waits", func() error {
			return standby.want(standby.waiting(), "it reports %q", standby.why())
		})
		if first.waiting() {
			t.Error("the mirror that writes reports that it waits")
		}
		w.pass(1, 80, "a", "a")
		first.sync().stop()
		w.pass(1, 80, "a")
		standby.sync()
		if first.stored.Load() != 2 || standby.stored.Load() != 1 {
			t.Errorf("they stored %d and %d measurements, want 2 and 1", first.stored.Load(), standby.stored.Load())
		}
		w.wantConsumed(seen)
	})
}

// Two copies of the page's ticket job run while the mirror writes.
func TestConcurrentJobs(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w, queries := newWorld(t, db, statetest.Options{}), recipes(t)
		w.register("km 41", "a", "b")
		m := w.start().sync()
		db.Do(queries["setup"])
		ctx, stop := context.WithCancel(t.Context())
		var jobs sync.WaitGroup
		for range 2 {
			jobs.Go(func() {
				for ; ctx.Err() == nil; _ = sleep.For(ctx, 10*time.Millisecond) {
					if _, err := db.Exec(queries["poll"]); err != nil { // a second ticket would violate the key
						t.Error(err)
					}
				}
			})
		}
		for range 20 {
			w.pass(1, 80, "a", "b")
			m.sync()
		}
		stop()
		jobs.Wait()
		db.Do(queries["poll"])
		db.Want("SELECT record FROM tickets ORDER BY record", w.recorded(w.Height()+1)...)
	})
}

// hasMeasurement reports whether a block was requested with its records, and has a measurement.
func hasMeasurement(b *ledgerv1.StreamBlocksResponse) bool {
	return slices.ContainsFunc(b.GetLeaves(), func(l *ledgerv1.Leaf) bool {
		return record.Kind(l.GetRecord()) == record.KindMeasurement
	})
}

func TestLyingReplicas(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		w.pass(1, 80, "a", "a")
		w.pass(1, 90, "a")
		lies := []func(*ledgerv1.StreamBlocksResponse) error{
			func(*ledgerv1.StreamBlocksResponse) error { return errors.New("out of order") },
			func(*ledgerv1.StreamBlocksResponse) error { <-t.Context().Done(); return nil }, // it stalls
		}
		for _, name := range []string{"a record is withheld", "a record is altered",
			"a record is replaced by its hash",
			"records are reordered"} {
			lies = append(lies, func(b *ledgerv1.StreamBlocksResponse) error { blockstest.Lies[name](b); return nil })
		}
		told := make([]atomic.Bool, len(lies))
		for i, lie := range lies {
			w.serve(fmt.Sprint("liar-", i), func(r *ledgertest.Replica) {
				r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
					if !hasMeasurement(b) {
						return nil
					}
					told[i].Store(true)
					return lie(b)
				}
			})
		}
		m := w.start(func(s *Service) { s.patience = time.Second }).sync()
		for i := range told {
			if !told[i].Load() && m.ledger.failures.Load() < uint64(len(lies)) {
				t.Errorf("liar %d was never asked", i)
			}
		}
		w.wantAll()
		db.Want("SELECT measured_text FROM measurements ORDER BY record", "80.000", "80.000", "90.000")
	})
}

// The first three replicas are unreachable, behind, and without their cold store.
func TestAnotherReplicaIsTried(t *testing.T) {
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	w.pass(1, 80, "a")
	for _, why := range []reason.Reason{reason.NotReady, reason.NotCertified} {
		w.serve(string(why), func(r *ledgertest.Replica) {
			r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
				if hasMeasurement(b) {
					return reason.New(why, "block %d is not available", b.GetHeight())
				}
				return nil
			}
		})
	}
	w.serve("unreachable").Stop()
	if m := w.start().sync(); m.ledger.failures.Load() < 3 {
		t.Errorf("%d replicas failed, want 3", m.ledger.failures.Load())
	}
	w.wantAll()
}

func TestSlowLink(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	w.pass(1, 80, "a")
	w.config.Ledger.Replicas = nil
	w.serve("slow", func(r *ledgertest.Replica) {
		r.OnBlock = func(*ledgerv1.StreamBlocksResponse) error { <-time.After(30 * time.Millisecond); return nil }
	})
	if m := w.start(func(s *Service) { s.patience = 10 * time.Millisecond }).sync(); m.ledger.failures.Load() == 0 {
		t.Error("the link was never too slow")
	}
	w.wantAll()
}

func TestClosedNetwork(t *testing.T) {
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.config.Ledger.Replicas = nil
	var shown atomic.Pointer[identity.SPKI]
	w.serve("closed", func(r *ledgertest.Replica) {
		r.Closed = true
		r.OnStatus = func(ctx context.Context) error {
			shown.Store(new(rpcserver.PeerFrom(ctx).SPKI))
			return nil
		}
	})
	m := w.start()
	m.says("set tls_key to the key of an observer")
	m.stop()

	w.config.TLSKey = filepath.Join(t.TempDir(), "observer.pem")
	key, err := x509.MarshalPKCS8PrivateKey(ledgertest.TLSKey("observer"))
	w.must(err)
	w.must(os.WriteFile(w.config.TLSKey, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
	observer, err := identity.Load(w.config.TLSKey)
	w.must(err)
	m = w.start()
	testwait.Until(t, "the replica is shown the observer's key", func() error {
		got := *shown.Load()
		return m.want(got == observer.SPKI(), "it was shown %v, want %v", got, observer.SPKI())
	})
}

// Three of the four replicas are replaced, one while the mirror runs and two while it does not. It has only the
// founding trust bundle.
func TestConfigurationChanges(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		replace := func(i int) {
			joining := statetest.NewReplica(fmt.Sprint("replica-1", i), statetest.OrganisationID(i))
			w.Do(func(n *statetest.Network) {
				n.Accept(n.Sign(n.Registration(joining.Node, 1, digest.Zero), statetest.Root(joining.Organisation),
					joining.Key))
			})
			w.Do(func(n *statetest.Network) {
				config, err := state.GetConfig(n.Store)
				w.must(err)
				next := config.Message
				next.Header = n.Header(record.SubjectNetwork)
				next.Replicas = append(next.Replicas[1:], joining.Message())
				n.Accept(n.Sign(next, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"),
					joining.Cosigner, joining.Log))
				n.Replicas = append(slices.Clone(n.Replicas[1:]), joining, n.Replicas[0]) // both quorums certify it
			})
			w.Do(func(n *statetest.Network) { n.Replicas = n.Replicas[:4] })
			w.pass(1, 80, "a")
		}
		m := w.start().sync()
		replace(0)
		m.sync().stop()
		replace(1)
		replace(2)
		w.start().sync()
		w.wantAll()
		db.Want("SELECT count(*) FROM statements WHERE kind = 'network_config'", "4")
	})
}

func TestRefusesAnotherLedger(t *testing.T) {
	dbtest.Each(t, func(t *testing.T, db *dbtest.Database) {
		w := newWorld(t, db, statetest.Options{})
		w.register("km 41", "a")
		w.pass(1, 80, "a")
		w.start().sync().stop()

		other := newWorld(t, db, statetest.Options{Organisations: 5})
		other.start().refuses("the database mirrors network " + w.config.Ledger.NetworkID)
		other.config.Trust = w.config.Trust
		if _, err := New(other.config, nil); err == nil {
			t.Error("the trust bundle of another network is accepted")
		}

		fork := newWorld(t, db, statetest.Options{})
		fork.register("km 41", "a")
		fork.pass(1, 70, "a")
		fork.pass(1, 70, "a")
		fork.start().refuses("two histories")
		w.wantAll()
	})
}

// A bundle that pins a later configuration excludes a ledger that the founding replicas continued without it.
func TestTrustBundlePinsTheHistory(t *testing.T) {
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.Do(func(n *statetest.Network) {
		policy, err := state.PolicyOf(n.Config, n.ID)
		w.must(err)
		later, err := trust.New(trust.Epoch{Policy: policy, LastSize: n.Store.Head().Size},
			trust.Epoch{Policy: policy})
		w.must(err)
		w.must(os.WriteFile(w.config.Trust, later.Bytes(), 0o600))
	})
	w.start().says("older than the pinned trust bundle")
	w.db.Want("SELECT blocks FROM mirror", "0")
}
