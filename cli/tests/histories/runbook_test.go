package histories

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var manual, _ = filepath.Abs("../../../docs/operate") // a simulation changes the working directory

// sections returns the blocks of shell commands in a page, by the heading directly above them.
func sections(t *testing.T, page string) map[string][][]string {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	found := make(map[string][][]string)
	var heading, fence string
	for line := range strings.Lines(string(text)) {
		switch line = strings.TrimSpace(line); {
		case strings.HasPrefix(line, "```") && fence != "":
			fence = ""
		case strings.HasPrefix(line, "```"):
			if fence = line; fence == "```sh" {
				found[heading] = append(found[heading], nil)
			}
		case fence == "```sh":
			block := &found[heading][len(found[heading])-1]
			*block = append(*block, line)
		case fence == "" && strings.HasPrefix(line, "#"):
			heading = strings.TrimLeft(line, "# ")
		}
	}
	return found
}

// A cast lists the machines that play the organisations of a page's example, such as "institute" or "survivors".
type cast map[string][]*machine

func one(m *machine) []*machine { return []*machine{m} }

// A runbook is a section of the manual that operators follow. They share a folder for the files that they exchange.
type runbook struct {
	*network
	cast   cast
	blocks [][]string
	folder string
	words  []string // pairs of a text in the page and its replacement
	typed  string   // the answer to a prompt, unless the command signs a statement
	// drafter has read out the fingerprint in typed.
	drafter *machine
	// declines is set while the manual says not to sign.
	declines bool
	// adapt, if not nil, changes a command in a way that the text around the block describes.
	adapt func(m *machine, command string) string
}

func (n *network) open(page, heading string, c cast, words ...string) *runbook {
	r := &runbook{network: n, cast: c, blocks: sections(n.t, filepath.Join(manual, page))[heading], words: words}
	if len(r.blocks) == 0 {
		n.t.Fatalf("%s has no commands below %q", page, heading)
	}
	folder, err := os.MkdirTemp(n.dir, "folder")
	n.must(err)
	n.must(os.Symlink(filepath.Join(n.dir, "network"), filepath.Join(folder, "network")))
	r.folder = folder
	return r
}

// next returns the lines of the next block.
func (r *runbook) next() (block []string) {
	if len(r.blocks) == 0 {
		r.t.Fatal("the section has fewer blocks than the procedure runs")
	}
	block, r.blocks = r.blocks[0], r.blocks[1:]
	return block
}

// block runs the next block.
func (r *runbook) block() { r.lines(r.next()...) }

// rest runs all remaining blocks.
func (r *runbook) rest() {
	for len(r.blocks) > 0 {
		r.block()
	}
}

// playersOf returns the machines that a line's comment names, or all machines if it has none.
func (r *runbook) playersOf(line string) []*machine {
	if strings.HasPrefix(line, "lacre module install") { // it needs a gateway's key
		return one(r.machine("operator"))
	}
	if _, who, ok := strings.Cut(line, "# at the "); ok {
		return r.cast[who]
	}
	return r.machines
}

// lines runs each line on its machines.
func (r *runbook) lines(lines ...string) {
	for _, line := range lines {
		machines := r.playersOf(line)
		if len(machines) == 0 {
			r.t.Fatalf("no machine plays the part in: %s", line)
		}
		if r.together && isSync(line) && r.trouble.end == nil {
			machines = r.signTogether(machines, line)
		}
		for _, m := range machines {
			if r.disorder {
				r.disturb(m, line, lines)
			}
			r.succeedIn(m, line)
		}
	}
}

// succeedIn is like try for a line that must succeed.
func (r *runbook) succeedIn(m *machine, line string) string {
	said, err := r.try(m, line)
	if err != nil {
		r.t.Fatalf("at the %s: %s\n%v\n%s", m.name, line, err, said)
	}
	return said
}

var hosts = map[string]string{replica: "ledger", endorser: "compute", gateway: "ingest", approval: "approval"}

// command returns a line as it is typed on a machine.
func (r *runbook) command(m *machine, line string) string {
	line, _, _ = strings.Cut(line, " # ")
	pairs := append(slices.Clone(r.words), "/var/lib/lacre", m.dir(), "/media/", m.root+"/media/",
		"/backup/", m.root+"/backup/", "/mnt/shared", r.shared())
	players := cast{"$ORG": one(m)}
	maps.Copy(players, r.cast)
	for example, by := range players {
		if example == "survivors" || example == "others" || example == "signers" {
			continue
		}
		for role, host := range hosts {
			pairs = append(pairs, role+"-"+example+"-2", by[0].nextID(role))
			if n := by[0].nodes[role]; n != nil {
				pairs = append(pairs, role+"-"+example, n.id, host+"."+example+".example", n.flag())
			}
		}
		pairs = append(pairs, example, by[0].name)
	}
	line = strings.TrimSpace(strings.NewReplacer(pairs...).Replace(line))
	if _, isSimulated := r.platform.(*simulation); isSimulated { // encryption takes a second on purpose
		line = strings.Replace(line, " --encrypt", "", 1)
	}
	if r.trouble.end != nil && strings.HasPrefix(line, "lacre network wait ") { // it may last as long as the fault
		line += " --timeout 20s"
	}
	if r.adapt != nil {
		line = r.adapt(m, line)
	}
	return line
}

// done matches the errors with which a repeated command reports that its work is done.
var done = regexp.MustCompile(`file exists|already exists|registered already|joined already|already initialised|` +
	`belongs to organisation|already revoked|EVIDENCE_ERASED`)

func isAwaiting(said string) bool { return strings.Contains("\n"+said, "\nawaited: ") }

// try runs a line on a machine. If it fails during a fault, the operators end the fault and repeat the line.
func (r *runbook) try(m *machine, line string) (string, error) {
	r.advanceFault()
	if !isSync(line) && r.trouble.awaiting {
		r.endFault()
	}
	said, err := r.attempt(m, line)
	if err != nil && r.endFault() {
		said, err = r.attempt(m, line)
		if done.MatchString(said) {
			return said, nil
		}
	}
	if r.trouble.end != nil && isSync(line) {
		r.trouble.awaiting = r.trouble.awaiting || isAwaiting(said)
		r.trouble.syncs = append(r.trouble.syncs, func() { _, _ = r.attempt(m, line) })
	}
	return said, err
}

// attempt runs a line on a machine. It first interrupts a quarter of Lacre's commands.
func (r *runbook) attempt(m *machine, line string) (string, error) {
	command := r.command(m, line)
	words := strings.Fields(command)
	switch words[0] {
	case "systemctl":
		r.systemctl(m, words[1:])
		return "", nil
	case "chown": // every process has the same user here
		return "", nil
	case "install":
		command = strings.Replace(command, "-o lacre-ledger -g lacre-ledger", "", 1)
	}
	digest := r.typed
	if r.declines {
		digest = noAnswer
	}
	if strings.HasPrefix(command, "lacre statement sign ") { // the drafter reads it out
		digest = strings.TrimSpace(r.sh(r.folder, "lacre statement show --digest %s", words[3]))
		command = strings.ReplaceAll(command, "$DIGEST", digest)
	}

	interrupted := words[0] == "lacre" && r.rng.IntN(4) == 0
	if interrupted {
		r.note("the next command is interrupted")
		_, _ = r.runInterrupted(r.folder, command, digest, 1+r.rng.IntN(24)) // it may also finish
	}
	said, err := r.run(r.folder, command, digest)
	if interrupted && strings.Contains(said, "If an interrupted init left these files, move them elsewhere") {
		r.sh(m.root, "mv lacre interrupted")
		said, err = r.run(r.folder, command, digest)
	}
	if interrupted && strings.Contains(said, "OUT_OF_SEQUENCE") { // the killed command's statement was still in flight
		said, err = r.run(r.folder, command, digest)
	}

	r.notePosts(m)
	if fingerprint := readOut.FindStringSubmatch(said); fingerprint != nil {
		r.typed = fingerprint[1]
		r.drafter = m
	}
	declined := r.declines && strings.Contains(said, "add --yes")
	if interrupted && done.MatchString(said) || isAwaiting(said) || declined {
		return said, nil
	}
	return said, err
}
