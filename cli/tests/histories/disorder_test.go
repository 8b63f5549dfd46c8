package histories

// This file disturbs the work in a shared folder. Organisations act out of turn, and files arrive late or twice.

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A post is a version of a file in the shared folder.
type post struct {
	content string
	author  *machine
	step    int
}

func isSync(line string) bool { return strings.HasPrefix(line, "lacre network sync ") }

func (n *network) shared() string { return filepath.Join(n.dir, "shared") }

// notePosts records the files that a machine's command has written to the shared folder.
func (n *network) notePosts(author *machine) {
	entries, err := os.ReadDir(n.shared())
	n.must(err)
	for _, entry := range entries {
		if !entry.Type().IsRegular() {
			continue
		}
		content, err := os.ReadFile(filepath.Join(n.shared(), entry.Name()))
		n.must(err)
		if n.posts[entry.Name()].content != string(content) {
			n.posts[entry.Name()] = post{string(content), author, n.step}
		}
	}
}

// disturb is called before a machine runs a line of a block. Whatever the extra commands answer, the procedure must
// succeed afterwards.
func (r *runbook) disturb(m *machine, line string, block []string) {
	switch r.rng.IntN(4) {
	case 0:
		r.actOutOfTurn(block)
	case 1:
		if isSync(line) {
			r.syncWithoutFile(m, line)
		}
	case 2:
		r.deliverAgain()
	}
}

// signTogether runs a sync on all machines, each while the previous one waits at its prompt. All have then read the
// folder before any of them signs. It returns the machines that have not run it, because an earlier one had no prompt.
func (r *runbook) signTogether(machines []*machine, line string) (left []*machine) {
	if len(machines) == 0 {
		return nil
	}
	left = machines[1:]
	r.atPrompt = func() {
		r.note("the %s waits at its prompt", machines[0].name)
		left = r.signTogether(machines[1:], line)
	}
	said, err := r.attempt(machines[0], line)
	r.atPrompt = nil
	mustRejoin := strings.Contains(said, "not applied") // the caller repeats that command
	if err != nil && !mustRejoin {
		// Not Fatalf, because a process's prompt is answered in another goroutine.
		r.t.Errorf("at the %s: %s\n%v\n%s", machines[0].name, line, err, said)
	}
	return left
}

// actOutOfTurn runs any sync of a block, early or again.
func (r *runbook) actOutOfTurn(block []string) {
	line := block[r.rng.IntN(len(block))]
	if machines := r.playersOf(line); isSync(line) && len(machines) > 0 {
		m := machines[r.rng.IntN(len(machines))]
		r.note("the %s acts out of turn", m.name)
		_, _ = r.attempt(m, line)
	}
}

// syncWithoutFile runs a line before a file that another organisation wrote in this step has reached the machine.
func (r *runbook) syncWithoutFile(m *machine, line string) {
	name, ok := r.pickPost(func(name string, p post) bool {
		return p.step == r.step && p.author != m && r.isPosted(name)
	})
	if !ok {
		return
	}
	r.note("%s has not reached the %s", name, m.name)
	late := r.posts[name]
	r.must(os.Remove(filepath.Join(r.shared(), name)))
	_, _ = r.attempt(m, line)
	if !r.isPosted(name) {
		r.deliver(name, late)
	}
}

// deliverAgain brings back a file that was removed, or adds a copy under the name that a browser would give it.
func (r *runbook) deliverAgain() {
	name, ok := r.pickPost(func(name string, p post) bool { return p.step == r.step || !r.isPosted(name) })
	if !ok {
		return
	}
	p := r.posts[name]
	if r.isPosted(name) {
		extension := filepath.Ext(name)
		name = strings.TrimSuffix(name, extension) + " (1)" + extension
	}
	r.note("%s arrives again", name)
	r.deliver(name, p)
}

func (n *network) deliver(name string, p post) {
	n.must(os.WriteFile(filepath.Join(n.shared(), name), []byte(p.content), 0o600))
	n.posts[name] = p
}

func (n *network) isPosted(name string) bool {
	_, err := os.Stat(filepath.Join(n.shared(), name))
	return !errors.Is(err, fs.ErrNotExist)
}

// pickPost returns the name of a random file for which suits is true.
func (n *network) pickPost(suits func(name string, p post) bool) (string, bool) {
	names := slices.Sorted(maps.Keys(n.posts))
	names = slices.DeleteFunc(names, func(name string) bool { return !suits(name, n.posts[name]) })
	if len(names) == 0 {
		return "", false
	}
	return names[n.rng.IntN(len(names))], true
}
