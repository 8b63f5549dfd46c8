package sources

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/command"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// A source is what a user's network directory offers to a command.
type source struct {
	sites []site // in the order of the address book
	trust []byte
	flags string // appended to the command

	// withMaterial includes the rows that claim nothing. They only have to keep working without a quorum.
	withMaterial bool
}

// suits reports whether a row is run against the source. Its command must have the source's flag.
func (s source) suits(r row) bool {
	if r.need == material && !s.withMaterial {
		return false
	}
	flag, _, _ := strings.Cut(strings.TrimPrefix(s.flags, "--"), " ")
	return flag == "" || hasFlag(commandOf(r.line), flag)
}

// An answer is the result of a command.
type answer struct {
	code           int
	stdout, stderr string
}

func (a answer) String() string {
	return fmt.Sprintf("exit code %d\n%.2000s%s", a.code, a.stdout, a.stderr[max(0, len(a.stderr)-1000):])
}

// incidental matches what differs between two answers from the same ledger: times, durations, addresses, seeds,
// the user's directory and the widths of columns.
var incidental = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d[:.\d]*|\b([\d.]+ ?(h|min|ms|m|s))+\b|` +
	`127\.0\.0\.1:\d+|seed \d+|user\d+| +`)

// content returns the exit code and the standard output, without what is incidental.
func (a answer) content() string {
	return fmt.Sprint(a.code, incidental.ReplaceAllString(a.stdout, ""))
}

var tree = command.Tree()

// commandOf returns the command that a line runs.
func commandOf(line string) *cobra.Command {
	c, _, _ := tree.Find(strings.Fields(line)) // the root, if there is none
	return c
}

func hasFlag(c *cobra.Command, name string) bool { return c.Flags().Lookup(name) != nil }

// run runs a command on a network directory. In the line, @ stands for that directory.
func run(ctx context.Context, line, dir string) answer {
	return runArgs(ctx, strings.Fields(strings.ReplaceAll(line, "@", dir)), dir)
}

// runArgs is like run for a command line that is already split.
func runArgs(ctx context.Context, args []string, dir string) answer {
	if c, _, _ := tree.Find(args); hasFlag(c, "network") {
		args = append(args, "--network", dir)
	}
	var stdout, stderr strings.Builder
	code := command.Run(ctx, args, strings.NewReader(""), &stdout, &stderr)
	return answer{code, stdout.String(), stderr.String()}
}

// directoryOf writes a new network directory for a source. It has no keys, so a command reads as the public does.
func (n *network) directoryOf(s source) string {
	book := n.Book
	book.Nodes = slices.DeleteFunc(slices.Clone(book.Nodes), func(node founding.Node) bool {
		return node.Role == recordv1.Role_ROLE_REPLICA || node.Role == recordv1.Role_ROLE_APPROVAL
	})
	for _, site := range s.sites {
		book.Nodes = append(book.Nodes, site.replica, site.approval)
	}
	text, err := json.Marshal(book)
	n.must(err)

	dir, err := os.MkdirTemp(filepath.Dir(n.Dir), "user")
	n.must(err)
	n.write(filepath.Join(dir, founding.BookFile), text)
	n.write(filepath.Join(dir, founding.TrustFile), s.trust)
	n.write(filepath.Join(dir, founding.GenesisFile), n.read(filepath.Join(n.Dir, founding.GenesisFile)))
	n.write(filepath.Join(dir, "receipt"), n.read("receipt"))
	return dir
}

// ask runs the command of a row against a source.
func (n *network) ask(r row, s source) answer {
	dir := n.directoryOf(s)
	if page, ok := strings.CutPrefix(r.line, "office "); ok {
		return n.askOffice(dir, page, s.flags)
	}
	return run(n.t.Context(), n.words.Replace(r.line)+" "+s.flags, dir)
}
