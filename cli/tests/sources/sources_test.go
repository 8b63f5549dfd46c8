// Package sources runs every command that reads the ledger against every bad source of it.
//
// The sources are real replicas of one network, in simulated time. The oracle is the same command's answer from a
// sound replica. table_test.go lists the commands, and oracle_test.go judges their answers. text_test.go runs the same
// commands on a ledger and on files with awkward texts.
//
// Source: docs/reference/present.md.
package sources

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sockets/socketstest"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/founding"
)

func TestEveryReaderAgainstEveryBadSource(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the commands leave much garbage, and keep little

	for _, version := range []uint32{state.RecordVersion, state.RegisterSince - 1} { // proofs, and replays
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("XDG_CACHE_HOME", t.TempDir())
			t.Setenv(base.TrustVariable, "")
			perfect := func(string, netip.AddrPort) socketstest.Link { return socketstest.Link{} }
			socketstest.SimulateLoopback(t, perfect, func(t *testing.T) {
				m := &matrix{network: found(t, version), rows: table, cells: map[row][]string{}}
				if version >= state.RegisterSince {
					m.rows = slices.Concat(table, withRegister)
				}
				m.play()
				t.Log("\n", m)
			})
		})
	}
}

// play takes the network through its incidents, and tries each source when it exists.
func (m *matrix) play() {
	m.fill()
	m.stopAll()
	m.wait(7 * 24 * time.Hour)
	m.startAllBut("")
	m.measure() // closes the first day
	m.settle()
	m.do("daily write days")
	first := m.read(m.TrustPath())
	listing := func(sites ...site) source { return source{sites: sites, trust: first} }

	// So far every value is usable.
	majority := m.siteOf(m.node(member))
	before := m.answers(source{sites: []site{majority}, trust: first, withMaterial: true})
	m.try("withholding", listing(m.withholding(majority)), likeSoundOrRefused(before))
	m.try("replaced keys", source{sites: []site{majority}, trust: m.replaceKeys(first)}, claimsNothing(before))

	// One replica is cut off, and misses the news.
	m.stop(loner)
	cut := time.Now()
	alone := m.startLoner()
	m.recordNews()
	sound := m.answers(listing(majority))
	m.try("behind", listing(alone, majority), likeSoundOrDated(sound, cut))

	// An hour later it is still cut off. Alone, it is also what remains of a stopped network.
	m.stopAll()
	m.wait(time.Hour)
	m.try("archive", source{trust: first, flags: "--ledger " + filepath.Join(m.NodeDir(loner), "data")},
		dated(before, cut))
	m.startAllBut(loner)
	majority = m.siteOf(m.node(member))
	alone = m.startLoner()
	sound = m.answers(listing(majority))
	m.try("cut off, first", listing(alone, majority), likeSoundOrDated(sound, cut))
	m.try("cut off", source{sites: []site{alone}, trust: first, withMaterial: true}, refusedOrDated(before, cut))
	m.try("--stale", source{sites: []site{alone}, trust: first, flags: "--stale 2h"}, dated(before, cut))

	// A recovery continues its ledger. The other replicas still certify the news, which the recovery has dropped.
	m.stop(loner)
	m.recoverFromLoner()
	recovered := m.startLoner()
	m.try("dropped, first", listing(majority, recovered), likeRecovered(m.answers(listing(recovered))))
	m.try("dropped", source{sites: []site{majority}, trust: m.updatedTrust(listing(recovered))}, claimsNothing(sound))
}

// replaceKeys returns a bundle in which other keys have replaced those of the given one, later than any block so far.
func (n *network) replaceKeys(encoded []byte) []byte {
	bundle, err := trust.Parse(encoded)
	n.must(err)
	retired := bundle.Epochs()[0]
	retired.LastSize = 1 << 20
	id, err := digest.ParseTyped(n.NetworkID)
	n.must(err)
	successor := statetest.NewReplica("successor", "authority").Message()
	next, err := state.PolicyOf(
		&recordv1.NetworkConfig{Name: n.Name, Replicas: []*recordv1.Replica{successor}, Quorum: 1}, id)
	n.must(err)
	bundle, err = trust.New(retired, trust.Epoch{Policy: next})
	n.must(err)
	return bundle.Bytes()
}

// updatedTrust returns the bundle that "lacre trust update" gets from a source.
func (n *network) updatedTrust(s source) []byte {
	dir := n.directoryOf(s)
	if a := run(n.t.Context(), "trust update", dir); a.code != 0 {
		n.t.Fatalf("lacre trust update: %s", a)
	}
	return n.read(filepath.Join(dir, founding.TrustFile))
}

// A matrix has a result for each row and source.
type matrix struct {
	*network
	rows    []row
	sources []string
	cells   map[row][]string
}

// answers returns the answer of each row from a sound source.
func (m *matrix) answers(s source) map[row]answer {
	m.t.Setenv("XDG_CACHE_HOME", m.t.TempDir())
	answers := map[row]answer{}
	for _, r := range m.rows {
		if !s.suits(r) {
			continue
		}
		answers[r] = m.ask(r, s)
		if answers[r].code > base.ExitUndecidable {
			m.t.Errorf("lacre %s, from a sound source: %s", r.line, answers[r])
		}
	}
	return answers
}

// try runs the rows against a source, and judges their answers.
func (m *matrix) try(name string, s source, judge oracle) {
	m.sources = append(m.sources, name)
	m.t.Setenv("XDG_CACHE_HOME", m.t.TempDir())
	for _, r := range m.rows {
		if !s.suits(r) {
			m.cells[r] = append(m.cells[r], "-")
			continue
		}
		a := m.ask(r, s)
		cell := fmt.Sprint(a.code)
		if f := judge(r, a); f != nil {
			cell += " " + f.kind
			m.t.Errorf("%s: lacre %s: %s: %s\ngot %s", name, r.line, f.kind, f.want, a)
		}
		m.cells[r] = append(m.cells[r], cell)
	}
}

// String returns the exit code of each row and source, with the kind of any fault.
func (m *matrix) String() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "command\t%s\n", strings.Join(m.sources, "\t"))
	for _, r := range m.rows {
		fmt.Fprintf(w, "%.48s\t%s\n", r.line, strings.Join(m.cells[r], "\t"))
	}
	w.Flush()
	return text.String()
}
