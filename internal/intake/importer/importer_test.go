package importer

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/meter"
)

const card = "04A2B6C1"

// bothWays runs a test with and without a driver's identifier.
func bothWays(t *testing.T, test func(t *testing.T, driver string)) {
	t.Run("anonymous", func(t *testing.T) { test(t, "") })
	t.Run("named", func(t *testing.T) { test(t, card) })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func station(t *testing.T, id string, key *curve.Simulated) *Station {
	t.Helper()
	public, err := charging.KeyOf(key.Parameters())
	must(t, err)
	return &Station{ID: id, Key: public, Registration: &meter.Registration{Parameters: key.Parameters()}}
}

// line returns a record of a whole session that claims a serial number.
func line(key *curve.Simulated, serial string, page int64, driver string) string {
	at := time.Unix(1_800_000_000+3600*page, 0).UTC()
	s := sim.Session{Station: serial, Page: page, Begin: 1000 * page, End: 1000 * (page + 1), BegunAt: at,
		EndedAt: at.Add(time.Minute), Driver: driver}
	return sim.SignWith(key, s.Payloads()[0]) + "\n"
}

func TestTheRegisteredKeyDecides(t *testing.T) {
	a, b := sim.KeyOn(curve.P256, "a"), sim.KeyOn(curve.ByName("brainpoolP256r1"), "b")
	stranger := sim.KeyOn(curve.P256, "c")
	shared, paused := sim.KeyOn(curve.P256, "shared"), sim.KeyOn(curve.P256, "paused")
	halted := station(t, "paused", paused)
	halted.Halted = "suspended"
	beside := func(record string, key *curve.Simulated) string {
		return fmt.Sprintf("%s publicKey %X", strings.TrimSpace(record), key.Info())
	}
	bothWays(t, func(t *testing.T, driver string) {
		ro := newRouter()
		ro.use(newFleet([]*Station{station(t, "cs-a", a), station(t, "depot", b), station(t, "cs-left", shared),
			station(t, "cs-right", shared), halted}, func(*Station) int64 { return 0 }))
		for name, c := range map[string]struct{ text, want string }{
			"by its key":               {beside(line(a, "X", 1, driver), a), "cs-a"},
			"by its serial number":     {line(a, "A", 1, driver), "cs-a"},
			"by its signature alone":   {line(b, "B", 1, driver), "depot"},
			"without a serial number":  {line(b, "", 1, driver), "depot"},
			"a wrong key beside it":    {beside(line(b, "B", 1, driver), a), "depot"},
			"another's serial number":  {line(b, "A", 1, driver), "depot"},
			"a shared key":             {line(shared, "Right", 1, driver), "cs-right"},
			"a shared key, unnamed":    {line(shared, "Middle", 1, driver), leftOut},
			"a suspended meter":        {line(paused, "P", 1, driver), leftOut},
			"an unknown station":       {beside(line(stranger, "C", 1, driver), stranger), unknownStation},
			"a forger's key":           {beside(line(stranger, "A", 1, driver), stranger), notGenuine},
			"a registered key claimed": {beside(line(stranger, "D", 1, driver), a), notGenuine},
			"a damaged signature":      {strings.Replace(line(a, "A", 1, driver), `"SD":"30`, `"SD":"`, 1), uncheckable},
			"a changed record":         {strings.Replace(line(a, "A", 1, driver), `"T1"`, `"T2"`, 1), notGenuine},
		} {
			for range 2 { // the second time from the cache
				records, err := charging.Read([]byte(c.text))
				must(t, err)
				var got string
				if s, e := ro.route(records[0]); s != nil {
					got = s.ID
				} else {
					got = e.Status
				}
				if got != c.want {
					t.Errorf("%s: %s, want %s", name, got, c.want)
				}
			}
		}
	})
}

// intake is an importer that only reads. It reopens its state for each pass, as after a restart.
type intake struct {
	*testing.T

	state, dir string
	stations   []*Station
}

func newIntake(t *testing.T, stations ...*Station) *intake {
	return &intake{t, t.TempDir(), t.TempDir(), stations}
}

func (in *intake) path(name string) string { return filepath.Join(in.dir, name) }

func (in *intake) add(name, text string) {
	f, err := os.OpenFile(in.path(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	must(in.T, err)
	_, err = f.WriteString(text)
	must(in.T, err)
	must(in.T, f.Close())
}

// pass reads root and compares the numbers of queued and listed records. It returns the list, and whether it read any.
func (in *intake) pass(root string, queue, listed int) (list string, read bool) {
	in.Helper()
	im := &importer{Config: Config{Dir: in.state, Follow: true}, router: newRouter()}
	im.router.use(newFleet(in.stations, nil))
	var err error
	im.history, err = openHistory(in.state)
	must(in.T, err)
	defer im.history.Close()
	im.inbox, err = openInbox(in.state, false)
	must(in.T, err)
	defer im.inbox.close()
	must(in.T, im.readFiles(in.Context(), []string{in.path(root)}))
	n := 0
	must(in.T, each(im.inbox.database, queueBucket, nil, func(keys [][]byte, _ []*queued) error {
		n += len(keys)
		return nil
	}))
	s, err := im.report()
	must(in.T, err)
	text, err := os.ReadFile(s.List)
	must(in.T, err)
	if n != queue || s.Left != listed {
		in.Fatalf("%d records are queued and %d listed, want %d and %d:\n%s", n, s.Left, queue, listed, text)
	}
	return string(text), im.found.Load()
}

func TestALogGrowsAndRotates(t *testing.T) {
	key := sim.KeyOn(curve.P256, "a")
	bothWays(t, func(t *testing.T, driver string) {
		for _, root := range []string{".", "ocpp.log"} {
			in := newIntake(t, station(t, "a", key))
			record := func(page int64) string { return line(key, "A", page, driver) }
			in.add("ocpp.log", record(1)+record(2)[:200])
			in.pass(root, 1, 1)
			in.add("ocpp.log", record(2)[200:]+record(1))
			in.pass(root, 2, 0)
			in.add("ocpp.log", "heartbeat\n")
			if _, read := in.pass(root, 2, 0); read {
				t.Error("old lines are read again")
			}
			in.add("ocpp.log", record(3))
			must(t, os.Rename(in.path("ocpp.log"), in.path("ocpp.log.1")))
			in.add("ocpp.log", record(4))
			in.pass(root, 4, 0)
			must(t, os.Truncate(in.path("ocpp.log"), 0))
			in.add("ocpp.log", record(5)+record(6))
			in.pass(root, 6, 0)
			in.add("ocpp.log", strings.Repeat("a line without a record\n", 3*quietBytes/24)+"OCMF|{")
			in.pass(root, 6, 1)
		}
	})
}

func TestAQuietLogIsSkipped(t *testing.T) {
	const quiet = "nothing\n"
	text := strings.Repeat(quiet, 3*quietBytes/len(quiet))
	c := cursor{Size: int64(len(text))}
	c.skipQuietLines(strings.NewReader(text), 0)
	if want := (charging.Position{Offset: 2 * quietBytes, Lines: int64(2 * quietBytes / len(quiet))}); c.Resume != want {
		t.Errorf("%+v, want %+v", c.Resume, want)
	}
}

func TestTheListIsSafe(t *testing.T) {
	key := sim.KeyOn(curve.P256, "a")
	bothWays(t, func(t *testing.T, driver string) {
		in := newIntake(t, station(t, "a", key))
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err := w.Write([]byte(line(key, "A", 1, driver)))
		must(t, err)
		must(t, w.Close())
		in.add("old.log.gz", packed.String())
		in.add("of-"+strings.ToLower(driver)+".txt", line(sim.KeyOn(curve.P256, "b"), "=1+1", 1, driver))
		in.add("cut.txt", line(key, "A", 2, driver)[:300]+"\n"+line(key, "A", 3, driver))
		in.add("invoice.pdf", "%PDF-1.7")
		list, _ := in.pass(".", 2, 3)
		if strings.Contains(strings.ToUpper(list), card) || !strings.Contains(list, "unknown station,,'=1+1,T1,") ||
			!strings.Contains(list, "PDF document") {
			t.Error(list)
		}
		for _, name := range []string{inboxName, historyName, listName} {
			if info, err := os.Stat(filepath.Join(in.state, name)); err != nil || info.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s: %v, %v", name, info, err)
			}
		}
	})
}

func TestASurveyGivesDigestsAndNoKeys(t *testing.T) {
	a, b, forger := sim.KeyOn(curve.P256, "a"), sim.KeyOn(curve.ByName("secp192k1"), "b"), sim.KeyOn(curve.P256, "c")
	bothWays(t, func(t *testing.T, driver string) {
		var warnings []string
		s := Survey{Registered: []*Station{station(t, "a", a)}, Taken: func(string) bool { return false },
			Warn: func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) },
			Stdin: strings.NewReader(line(a, "A", 1, driver) + line(forger, "B", 1, driver) + line(b, "B", 1, driver) +
				line(b, "B", 2, driver) + line(b, "B", 3, driver))}
		claims, err := s.Read(t.Context(), []string{"-"})
		must(t, err)
		if len(claims) != 2 || claims[0].Meter != "cs-b" || claims[0].Records != 3 || len(claims[0].Keys) != 1 ||
			len(warnings) != 2 {
			t.Fatalf("%+v, %q", claims, warnings)
		}
		if text := string(Table(claims)); !strings.Contains(text, fmt.Sprintf(",sha256:%x,", b.Digest())) ||
			strings.Contains(strings.ToLower(text), fmt.Sprintf("%x", b.Bytes()[1:9])) || strings.Contains(text, card) {
			t.Error(text)
		}
	})
}

func FuzzStoredRecord(f *testing.F) {
	records, err := charging.Read([]byte(line(sim.KeyOn(curve.P256, "a"), "A", 1, card)))
	if err != nil {
		f.Fatal(err)
	}
	seed, _ := records[0].MarshalBinary()
	f.Add(seed)
	f.Fuzz(func(t *testing.T, stored []byte) {
		var first, second charging.Record
		if first.UnmarshalBinary(stored) != nil {
			return
		}
		again, err := first.MarshalBinary()
		must(t, err)
		must(t, second.UnmarshalBinary(again))
		if second.Payload != first.Payload {
			t.Errorf("%q became %q", first.Payload, second.Payload)
		}
		for _, key := range first.Signers(charging.P256) {
			if !second.SignedBy(key) {
				t.Error("a recovered key does not verify")
			}
		}
	})
}
