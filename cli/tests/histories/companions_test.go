package histories

// This file runs the web site, the mirror and the feeder beside the nodes of a history.

import (
	"crypto/elliptic"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/operate/doctor"
)

// A companion is a process that follows the ledger but is not a node.
type companion struct {
	name, unit, program string
	folder              string // in the organisation's directory
	page, heading       string // the section of the manual that sets it up

	host    *machine
	address string
}

func (c *companion) home() string   { return filepath.Join(c.host.dir(), c.folder) }
func (c *companion) config() string { return filepath.Join(c.home(), "config.yaml") }

// companions has the three companions of a network. A simulated network has none.
type companions struct {
	site, mirror, feeder *companion
	tsa                  string // URL of the time-stamping authority
}

func (c *companions) all() []*companion {
	if c.site == nil {
		return nil
	}
	return []*companion{c.feeder, c.mirror, c.site}
}

// planCompanions gives each companion to a founder that the seed selects, creates the mirror's key, and starts a
// time-stamping authority. It returns the flag that makes the mirror an observer.
func (n *network) planCompanions(seed uint64) (observerFlag string) {
	if _, isSimulated := n.platform.(*simulation); isSimulated {
		return ""
	}
	n.companions = companions{
		site: &companion{name: "site", unit: "lacre-public@site", program: "lacre-public", folder: "nodes/site",
			page: "web-site.md", heading: "Run the web site"},
		mirror: &companion{name: "mirror", unit: "lacre-mirror", program: "lacre-mirror", folder: "nodes/mirror",
			page: "mirror.md", heading: "Run it as a service"},
		feeder: &companion{name: "feeder", unit: "lacre-feeder", program: "lacre witness feed", folder: "feeder",
			page: "timestamps.md", heading: "Set up"},
	}
	for i, c := range n.companions.all() {
		c.host = n.machines[(seed/2+uint64(i))%uint64(len(n.machines))] // the lowest bit selects the engine
		c.address = fmt.Sprint("127.0.0.1:", n.ports())
	}
	authority, err := devtsa.New("Test authority", testrand.ECDSA(n.t, elliptic.P256()), time.Now().AddDate(1, 0, 0))
	n.must(err)
	n.must(os.WriteFile(filepath.Join(n.dir, "authorities.pem"), authority.PEM(), 0o600))
	server := httptest.NewServer(authority)
	n.t.Cleanup(server.Close)
	n.companions.tsa = server.URL
	n.sh(n.dir, "lacre key new observer.pem --public-out observer.pub")
	return " --observer mirror=" + filepath.Join(n.dir, "observer.pub")
}

// setUpCompanions follows the manual for each companion that is new, or whose machine was lost.
func (n *network) setUpCompanions() {
	for _, c := range n.companions.all() {
		if n.running[c.name] != nil {
			continue
		}
		if c == n.companions.mirror { // its owner keeps a copy of the key
			n.sh(n.dir, "install -D -m 0600 -t %s observer.pem", c.home())
		}
		r := n.open(c.page, c.heading, cast{}, "--"+c.name, "--"+c.name+"="+c.address,
			"https://", n.companions.tsa+"/", "authorities.pem", filepath.Join(n.dir, "authorities.pem"))
		for _, line := range r.next() {
			if said, err := r.try(c.host, line); err != nil {
				n.t.Fatalf("at the %s: %s\n%v\n%s", c.host.name, line, err, said)
			}
		}
	}
}

// controlCompanion is like systemctl for one unit. It reports whether the unit is a companion's.
func (n *network) controlCompanion(m *machine, verb, unit string) bool {
	for _, c := range n.companions.all() {
		if c.unit != unit {
			continue
		}
		if c.host == m && n.running[c.name] != nil && slices.Contains(stoppingVerbs, verb) {
			n.stop(c.name, syscall.SIGTERM)
		}
		if c.host == m && n.running[c.name] == nil && slices.Contains(startingVerbs, verb) {
			n.startCompanion(c)
		}
		return true
	}
	return false
}

func (n *network) startCompanion(c *companion) {
	if c == n.companions.feeder { // rounds and stamps
		n.edit(c.config(), "every: 0s", "every: 2s")
	}
	n.launch(c.name, c.program, c.config())
}

// loseCompanions kills the companions of a machine that is about to be destroyed.
func (n *network) loseCompanions(m *machine) {
	for _, c := range n.companions.all() {
		if c.host == m {
			n.stop(c.name, syscall.SIGKILL)
		}
	}
}

// crashCompanions kills all companions, and restarts them as systemd would.
func (n *network) crashCompanions([]string) {
	for _, c := range n.companions.all() {
		n.stop(c.name, syscall.SIGKILL)
		n.startCompanion(c)
	}
}

// companionsFollow checks that doctor finds no fault in a companion, and that each has the record of a receipt.
func (n *network) companionsFollow(receiptFile string) {
	if n.companions.all() == nil {
		return
	}
	text, err := os.ReadFile(receiptFile)
	n.must(err)
	proof, err := tlog.ParseProof(text)
	n.must(err)
	n.until("stamps continue", func() error { return n.stampCovers(proof.Index) })
	n.until("the site shows the current ledger", func() error { return n.siteShows(proof.Index) })
	var height uint64
	n.until("doctor finds the companions sound", func() (err error) {
		height, err = n.examineCompanions()
		return err
	})
	n.until("the mirror catches up", func() error { return n.mirrorHas(height) })
}

func (n *network) stampCovers(record uint64) error {
	index, err := n.get(n.companions.feeder, "/timestamps/index")
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(index)), "\n")
	var size uint64
	if _, err := fmt.Sscan(lines[len(lines)-1], &size); err != nil {
		return err
	}
	return testwait.Want(size > record, "the newest stamp covers %d records, but not record %d", size, record)
}

func (n *network) siteShows(record uint64) error {
	text, err := n.get(n.companions.site, "/api/ledger")
	if err != nil {
		return err
	}
	var ledger struct {
		Replicas []struct{ State string }
		Compared struct {
			TreeSize uint64 `json:"tree_size,string"`
		}
	}
	n.must(json.Unmarshal(text, &ledger))
	agreeing := 0
	for _, r := range ledger.Replicas {
		if r.State == "same" {
			agreeing++
		}
	}
	return testwait.Want(agreeing == len(n.machines) && ledger.Compared.TreeSize > record,
		"want record %d from %d replicas, got %s", record, len(n.machines), text)
}

// examineCompanions returns the certified height, or the first check of a companion that does not pass.
func (n *network) examineCompanions() (height uint64, err error) {
	options := doctor.Options{RecentEvidence: true}
	for _, c := range n.companions.all() {
		options.Configs = append(options.Configs, c.config())
	}
	report, err := doctor.Run(n.t.Context(), options)
	n.must(err)
	for _, item := range report.Items {
		isCompanion := slices.ContainsFunc(n.companions.all(), func(c *companion) bool { return c.name == item.Node })
		if (isCompanion || item.Check == "ledger") && item.Level != doctor.OK {
			return 0, fmt.Errorf("%s: %s: %s", item.Node, item.Check, item.Found)
		}
	}
	for _, r := range report.Replicas {
		height = max(height, r.CertifiedHeight)
	}
	return height, nil
}

var mirrorBlocks = regexp.MustCompile(`(?m)^lacre_mirror_blocks (\d+)$`)

func (n *network) mirrorHas(height uint64) error {
	metrics, err := n.get(n.companions.mirror, "/metrics")
	if err != nil {
		return err
	}
	var blocks uint64
	if match := mirrorBlocks.FindSubmatch(metrics); match != nil {
		blocks, err = strconv.ParseUint(string(match[1]), 10, 64)
		n.must(err)
	}
	return testwait.Want(blocks > height, "its database has %d blocks, but not block %d", blocks, height)
}

// get returns the body of a companion's answer.
func (n *network) get(c *companion, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(n.t.Context(), http.MethodGet, "http://"+c.address+path, nil)
	n.must(err)
	response, err := (&http.Client{Timeout: testwait.Patience}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	return body, testwait.Want(response.StatusCode == http.StatusOK, "%s: %s", response.Status, body)
}
