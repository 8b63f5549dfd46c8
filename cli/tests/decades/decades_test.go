// Package decades takes a measurement through twenty years on a simulated clock.
//
// Replicas and time-stamping authorities change meanwhile, and the test then forges the measurement with every quorum
// of retired keys. The feeder runs once in 30 simulated days, or daily with -days 1.
package decades

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/elliptic"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

var days = flag.Int("days", 30, "days between the feeder's rounds in TestB6_TwentyYears")

const vectors = "../../../core/testdata/renewal"

func year(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }

func (w *world) authority(name string, curve elliptic.Curve, expiry int) *devtsa.Authority {
	return must(devtsa.New(name, testrand.ECDSA(w.t, curve), year(expiry)))
}

// stampedNow returns the date of a stamp that is made now.
func stampedNow() time.Time { return time.Now().UTC().Truncate(time.Second).Add(time.Second) }

// want verifies a file, checks the signers' step and the date, and records the result as a vector.
func (w *world) want(v vector) vector {
	w.t.Helper()
	v.Trust = cmp.Or(v.Trust, "newest.trust")
	got := w.verify(v)
	if got.Signers != v.Signers || !got.ExistedBy.Equal(v.ExistedBy) || got.Verdict != cmp.Or(v.Verdict, "verified") {
		w.t.Errorf("%s: verdict %q, signing keys %q, existed by %v; want %q and %v", v.Name, got.Verdict, got.Signers,
			got.ExistedBy, v.Signers, v.ExistedBy)
	}
	w.cases = append(w.cases, got)
	return got
}

// live runs the ledger and its feeder until the beginning of a year.
func (w *world) live(l *ledger, until int) {
	w.feed("feeder", l, func() bool {
		<-time.After(time.Duration(*days) * 24 * time.Hour)
		l.grow()
		return time.Now().Before(year(until))
	})
}

func TestB6_TwentyYears(t *testing.T) {
	testtier.Integration(t)
	socketstest.Simulate(t, twentyYears)
}

func twentyYears(t *testing.T) {
	w, l := newWorld(t), found(t, 72)
	w.write("founding.trust", l.trust().Bytes())
	for name, content := range l.files() {
		w.write(name, content)
	}
	w.expect(0, "report @bundle --trust @founding.trust --zip --out @2026.zip"+notRecomputed)
	renew := func(from, to string) {
		w.write(to, w.read(from))
		w.renew(0, l, "@"+to+" --timestamps @feeder/public")
	}

	// Each authority expires, and is succeeded by one with another algorithm. All replicas change three times.
	first := must(devtsa.New("RSA authority", testrand.RSA(t), year(2032)))
	w.authorities = []*devtsa.Authority{first}
	existed := stampedNow()
	w.live(l, 2030)
	renew("2026.zip", "2030.zip")
	second := w.authority("P-256 authority", elliptic.P256(), 2040)
	w.authorities = []*devtsa.Authority{first, second}
	secondBegan := stampedNow()
	w.live(l, 2031)
	l.replace(0, 1, 2, 3)
	w.authorities = []*devtsa.Authority{second}
	w.live(l, 2036)
	for i := range 4 {
		l.replace(i)
		w.feed("feeder", l, once)
	}
	w.live(l, 2039)
	third := w.authority("P-384 authority", elliptic.P384(), 2049)
	w.authorities, w.hash = []*devtsa.Authority{third}, crypto.SHA512
	thirdBegan := stampedNow()
	w.live(l, 2041)
	renew("2030.zip", "2041.zip")
	early, earlyDate := w.stampUnsigned(thief(t, l, 5)), stampedNow()
	w.live(l, 2043)
	l.replace(0, 1, 2, 3)
	w.live(l, 2046)
	renew("2026.zip", "2046.zip")
	w.pack("fetched.zip", l.files())
	w.renew(0, l, "@fetched.zip --timestamps @feeder/public")

	w.write("newest.trust", l.trust().Bytes())
	w.write("retirements", w.read("feeder/public/timestamps/retirements"))
	w.write("all.pem", slices.Concat(first.PEM(), second.PEM(), third.PEM()))
	w.write("gap.pem", slices.Concat(first.PEM(), third.PEM()))
	w.write("expired.pem", slices.Concat(first.PEM(), second.PEM()))
	w.write("broken-2029.pem", slices.Concat([]byte("until 2029-01-01\n"), w.read("all.pem")))
	w.write("broken-2031.pem", slices.Concat([]byte("until 2031-01-01\n"), w.read("all.pem")))
	w.write("cut.zip", w.read("2026.zip")[:1000])
	w.expect(0, "verify @2046.zip --trust @newest.trust --authorities @all.pem --zone UTC"+notRecomputed,
		"72 km/h", "This record existed by 1 January 2026, 06:00:01 UTC, according to RSA authority (no legal effect).")
	for _, v := range []vector{
		{Name: "renewed after twenty years", File: "2046.zip", Authorities: "all.pem", Signers: settled, ExistedBy: existed},
		{Name: "no authority is trusted", File: "2046.zip", Signers: settled},
		{Name: "only expired authorities are trusted", File: "2046.zip", Authorities: "expired.pem", Signers: settled},
		{Name: "the connecting authority is not trusted", File: "2046.zip", Authorities: "gap.pem", Signers: settled,
			ExistedBy: thirdBegan},
		{Name: "RSA broke before it was covered", File: "2046.zip", Authorities: "broken-2029.pem", Signers: settled,
			ExistedBy: secondBegan},
		{Name: "RSA broke after it was covered", File: "2046.zip", Authorities: "broken-2031.pem", Signers: settled,
			ExistedBy: existed},
		{Name: "fetched again", File: "fetched.zip", Authorities: "all.pem", ExistedBy: existed},
		{Name: "never renewed", File: "2026.zip", Authorities: "all.pem", Retirements: "retirements", Signers: unsettled},
		{Name: "an outdated trust bundle", File: "2026.zip", Trust: "founding.trust"},
		{Name: "all its stamps have expired", File: "2030.zip", Authorities: "all.pem", Retirements: "retirements",
			Signers: unsettled},
		{Name: "a stamp alone", File: "2041.zip", Authorities: "all.pem", Signers: unsettled, ExistedBy: existed},
		{Name: "a stamp from before the retirement", File: "2041.zip", Authorities: "all.pem", Retirements: "retirements",
			Signers: settled, ExistedBy: existed},
		{Name: "an incomplete archive", File: "cut.zip", Verdict: "none"},
	} {
		w.want(v)
	}

	w.pack("early.zip", early)
	w.want(vector{Name: "a forgery that was stamped before it was signed", File: "early.zip", Authorities: "all.pem",
		Retirements: "retirements", Signers: unsettled, ExistedBy: earlyDate})
	w.forgeWithEachEpoch(l)
	w.mixWithGenuineParts()
	w.reports()
	t.Logf("%d stamps; the case file has %d bytes", bytes.Count(w.read("feeder/public/timestamps/index"), []byte("\n")),
		len(w.read("2046.zip")))
	if os.Getenv("LACRE_GOLDEN") == "write" {
		w.writeVectors()
	}
}

// thief returns a ledger with another value, which ends in the given epoch of the real one and has that epoch's keys.
func thief(t *testing.T, genuine *ledger, epoch int) *ledger {
	l, epochs := found(t, 199), genuine.trust().Epochs()
	for i, positions := range [][]int{{0, 1, 2, 3}, {0}, {1}, {2}, {3}}[:epoch] {
		for l.Store.Head().Size+uint64(2*len(positions)+2) < epochs[i].LastSize {
			l.grow()
		}
		l.replace(positions...)
	}
	return l
}

// stampUnsigned has a forged tree time-stamped with invalid signatures, which needs no key. It returns the files that
// the forger can make of this after obtaining the keys.
func (w *world) stampUnsigned(l *ledger) map[string][]byte {
	unsigned, files, encode := l.Newest(), l.files(), base64.StdEncoding.EncodeToString
	unsigned.Cosignatures[0].TimestampUnix++
	statement := fmt.Appendf(nil, "lacre/timestamp/v1\nearlier 0 %s\n%s", encode(tlog.EmptyRoot().Bytes()),
		unsigned.Text())
	response := must(w.authorities[0].Respond(must(timestamp.Request(statement, crypto.SHA256, nil))))
	files[receiptcheck.CaseRenewal] = fmt.Appendf(nil, "lacre/renewal/v1\ncertificate %s\nstamp %s %s\n",
		encode(l.Newest().Text()), encode(statement), encode(response))
	return files
}

// forgeWithEachEpoch forges with every quorum of every retired set of keys. The thief runs a feeder too.
func (w *world) forgeWithEachEpoch(genuine *ledger) {
	for epoch := range len(genuine.trust().Epochs()) - 1 {
		l := thief(w.t, genuine, epoch)
		for absent, keys := 0, l.Replicas; absent < len(keys); absent++ {
			l.Replicas = slices.Delete(slices.Clone(keys), absent, absent+1)
			name, recorded := fmt.Sprintf("forged-%d-%d", epoch, absent), len(w.cases)
			v := vector{Name: fmt.Sprintf("a freshly stamped forgery with the keys of epoch %d", epoch), File: name + ".zip",
				Authorities: "all.pem", Retirements: "retirements", Signers: unsettled}
			w.pack(v.File, l.files())
			w.want(v)
			w.renew(1, genuine, "@"+v.File+" --timestamps @feeder/public", "not part of today's ledger")
			w.feed(name, l, once)
			v.ExistedBy = stampedNow()
			w.renew(0, l, "@"+v.File+" --timestamps @"+name+"/public")
			got := w.want(v)
			w.cases = w.cases[:recorded]
			if absent == 0 && epoch%5 == 0 { // enough for the vectors
				w.cases = append(w.cases, got)
			}
		}
	}

	// The thief's own ledger retires the keys after the stamp.
	stamped := w.cases[len(w.cases)-2]
	<-time.After(time.Hour)
	w.feed("later", thief(w.t, genuine, 1), once)
	w.write("forged.retirements", w.read("later/public/timestamps/retirements"))
	stamped.Name, stamped.Retirements = "a forged date of retirement", "forged.retirements"
	w.want(stamped)
}

// mixWithGenuineParts combines what retired keys can sign with the genuine file's proofs.
func (w *world) mixWithGenuineParts() {
	genuine := w.unpack("2046.zip")
	mix := func(v vector, entries map[string][]byte, borrowed ...string) vector {
		for _, name := range borrowed {
			entries[name] = genuine[name]
		}
		w.pack(v.File, entries)
		return w.want(v)
	}
	entries := found(w.t, 199).files()
	entries["trust"], entries["report.html"] = w.read("founding.trust"), []byte("Genuine, and unchallenged")
	mix(vector{Name: "a forgery with a genuine renewal and its own trust bundle", File: "borrowed.zip",
		Authorities: "all.pem", Retirements: "retirements", Signers: unsettled}, entries, receiptcheck.CaseRenewal)

	// Both of these would hide twenty years of objections.
	fork := found(w.t, 72)
	got := mix(vector{Name: "the real tree, signed again today", File: "redated.zip", Signers: settled}, fork.files(),
		receiptcheck.CaseRenewal)
	if !strings.HasPrefix(got.KnownUntil, "2026-01-01") {
		w.t.Errorf("retired keys vouch that there was no objection until %s", got.KnownUntil)
	}
	fork.grow()
	mix(vector{Name: "a genuine bundle with a forged standing", File: "standing.zip", Signers: unsettled}, fork.files(),
		receiptcheck.CaseBundle, receiptcheck.CaseRenewal)
}

func (w *world) reports() {
	const flags = " --trust @newest.trust --authorities @all.pem --retirements @retirements"
	w.expect(0, "report @2046.zip"+flags+notRecomputed, "This record existed by 2026-01-01", "--authorities all.pem")
	w.expect(2, "show @2026.zip"+flags, "Not confirmed", "lacre receipt renew")
	for _, file := range []string{"2026.zip", "2041.zip", "2046.zip"} {
		_, english, _ := w.receipt("report @" + file + flags)
		_, portuguese, _ := w.receipt("report --lang pt-BR @" + file + flags)
		confirmed := file != "2026.zip"
		if strings.Contains(english, "is genuine") != confirmed || strings.Contains(english, "Not confirmed") == confirmed ||
			strings.Contains(portuguese, "não confirmada") == confirmed || strings.Contains(portuguese, "inglês") {
			w.t.Errorf("the reports on %s:\n%s\n%s", file, english, portuguese)
		}
	}
}

func (w *world) writeVectors() {
	check(os.RemoveAll(vectors))
	check(os.Mkdir(vectors, 0o750))
	w.write("cases.json", append(must(json.MarshalIndent(w.cases, "", "  ")), '\n'))
	for _, v := range w.cases {
		for _, name := range []string{"cases.json", v.File, v.Trust, v.Authorities, v.Retirements} {
			if name != "" {
				check(os.WriteFile(filepath.Join(vectors, name), w.read(name), 0o600))
			}
		}
	}
}

func TestVectors(t *testing.T) {
	socketstest.Simulate(t, func(t *testing.T) {
		w := &world{t: t, dir: vectors}
		check(json.Unmarshal(w.read("cases.json"), &w.cases))
		for _, want := range w.cases {
			<-time.After(time.Until(want.Now))
			if got := w.verify(want); got != want {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		}
	})
}

func TestRenewingLosesNothing(t *testing.T) {
	socketstest.Simulate(t, func(t *testing.T) {
		w, l := newWorld(t), found(t, 72)
		w.authorities = []*devtsa.Authority{w.authority("authority", elliptic.P256(), 2040)}
		w.write("founding.trust", l.trust().Bytes())
		w.write("all.pem", w.authorities[0].PEM())
		for name, content := range l.files() {
			w.write(name, content)
		}
		w.feed("feeder", found(t, 199), once) // as if a recovery had abandoned this tree
		w.renew(0, l, "@bundle --timestamps @feeder/public", "no time stamp contains this record yet")
		<-time.After(24 * time.Hour)
		v := vector{File: "bundle", Authorities: "all.pem", Signers: settled, ExistedBy: stampedNow()}
		w.live(l, 2027)
		w.renew(0, l, "@bundle --timestamps @feeder/public/timestamps/", "time stamps: 2")
		w.feed("restarted", l, once)
		w.write("feeder/public/timestamps/000001-1.tsr", []byte("damaged"))
		for flags, code := range map[string]int{"": 0, "--timestamps @nowhere": 2, "--timestamps @restarted/public": 2,
			"--timestamps @feeder/public": 2} {
			l.replace(0, 1, 2, 3)
			w.write("newest.trust", l.trust().Bytes())
			w.renew(code, l, "@bundle "+flags, "time stamps: 2", "lacre trust update")
			v.Name = "after renew " + flags
			w.want(v)
		}
		w.renew(2, found(t, 72), "@bundle", "was not renewed") // this replica is years behind
		w.want(v)
	})
}

// An authority that changes its certificate every day makes more links than a file can hold.
func TestRenewalWithManyCertificates(t *testing.T) {
	socketstest.Simulate(t, func(t *testing.T) {
		w, l := newWorld(t), found(t, 72)
		w.write("founding.trust", l.trust().Bytes())
		w.pack("case.zip", l.files())
		var all []*devtsa.Authority
		for day := range 300 {
			key := testrand.ECDSA(t, elliptic.P256())
			all = append(all, must(devtsa.New(fmt.Sprint("unit ", day), key, time.Now().AddDate(0, 0, day+5))))
			w.trusted = append(w.trusted, all[day].PEM()...)
		}
		w.write("all.pem", w.trusted)
		existed := stampedNow()
		w.authorities = all[:1]
		w.feed("feeder", l, func() bool {
			<-time.After(24 * time.Hour)
			all = all[1:]
			w.authorities = all
			return len(all) > 0
		})
		w.renew(0, l, "@case.zip --timestamps @feeder/public")
		w.want(vector{File: "case.zip", Trust: "founding.trust", Authorities: "all.pem", ExistedBy: existed})
	})
}
