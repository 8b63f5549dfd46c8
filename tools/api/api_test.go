package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	clientSource = `package client

import "` + module + `/nodes"

const Limit = 1

type Node = nodes.Node

type Config struct{ Dir, Key, Unshown string }

type Client struct{}

type Source interface{ Next() int }

func Open(c Config, sources ...Source) *Client { return nil }
func (Client) Nodes() []nodes.Node { return nil }
func (*Client) Follow() {}
func Mentioned() {}
func Old() {}
func Unshown() {}
`
	clientExample = `package client_test

import "` + module + `/client"

func Example() {
	println(client.Open(client.Config{Dir: "."}).Nodes()[0].ID)
	// Output:
}
`
	nodesSource   = "package nodes\n\ntype Node struct{ ID, Unshown string }\n"
	trustSource   = "package trust\n\ntype Bundle struct{ Origin string }\n\nfunc Parse() {}\n"
	importsTrust  = "package main\n\nimport \"" + module + "/core/trust\"\n\n"
	packagesTable = "| Task | [`client`](../../client/example_test.go) | read |\n"
)

// release creates a small repository, changes to its directory, and records its baseline.
func release(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	put(t, map[string]string{
		"go.mod":                 "module " + module + "\n\ngo 1.27.0\n",
		"client/client.go":       clientSource,
		"client/example_test.go": clientExample,
		"nodes/nodes.go":         nodesSource,
		"core/trust/trust.go":    trustSource,
		"examples/a/main.go": importsTrust + "type own struct{ trust.Bundle }\n\n" +
			"func main() { println(own{}.Origin) }\n",

		"README.md":  "Call `client.Mentioned`.\n",
		packagesPage: packagesTable,
		indexPage:    "# Index\n\n## Start\n\n- [Guide](../guide.md)\n\n## Releases\n\n- [Old](../old.md)\n",
		"guide.md": "`Follow` obeys `Config.Key` and `Limit`.\n\n" +
			"```go\n" + importsTrust + "func main() { trust.Parse() }\n```\n",
		baselineFile: "earlier package earlier\n",
		"old.md":     "`client.Old`\n",
		changelog:    "# Changelog\n",
	})
	if err := write(); err != nil {
		t.Fatal(err)
	}
}

// put writes files. It removes those whose text is empty.
func put(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		err := os.MkdirAll(filepath.Dir(name), 0o750)
		if err != nil {
			t.Fatal(err)
		}
		if text == "" {
			err = os.Remove(name)
		} else {
			err = os.WriteFile(name, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// editedClient returns the source of package client after pairs of replacements.
func editedClient(replacements ...string) string {
	return strings.NewReplacer(replacements...).Replace(clientSource)
}

// expect fails the test unless check returns one line for each of want, which contains it.
func expect(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	if err := check(); err != nil {
		got = strings.Split(err.Error(), "\n")
	}
	if len(got) != len(want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	for i := range want {
		if !strings.Contains(got[i], want[i]) {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
}

func TestTheBaselineHasWhatTheManualShows(t *testing.T) {
	release(t)
	const want = `client package client
client.Client type struct
client.Client.Follow pointer method func()
client.Client.Nodes method func() []client.Node
client.Config type struct
client.Config.Dir field string
client.Config.Key field string
client.Limit const untyped int = 1
client.Mentioned func()
client.Node type struct
client.Node.ID field string
client.Open func(client.Config, ...client.Source) *client.Client
client.Source type interface{Next() int}
core/trust package trust
core/trust.Bundle type struct
core/trust.Bundle.Origin field string
core/trust.Parse func()
`
	got, err := os.ReadFile(baselineFile)
	if err != nil || string(got) != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, want)
	}
	expect(t)
}

func TestWhatTheManualDoesNotShowMayChange(t *testing.T) {
	release(t)
	put(t, map[string]string{
		"nodes/nodes.go":          "",
		"internal/nodes/nodes.go": strings.Replace(nodesSource, "Unshown", "Renamed", 1),
		"client/client.go": editedClient("/nodes", "/internal/nodes", "Unshown", "renamed", "Old", "New",
			"c Config", "config Config"),
	})
	expect(t)
}

func TestABreakNeedsItsUpgradeStep(t *testing.T) {
	release(t)
	put(t, map[string]string{
		"client/client.go": editedClient("(Client) Nodes", "(*Client) Nodes", "Dir, ", "", "= 1", "= 2",
			"Mentioned()", "Mentioned(int)", "Next() int", "Next() int; Close()"),
		"core/trust/trust.go": strings.Replace(trustSource, "Bundle", "Renamed", 1),
	})
	breaks := []string{
		`client.Client.Nodes was "method func() []client.Node" and is now "pointer method`,
		"client.Config.Dir is gone",
		`client.Limit was "const untyped int = 1" and is now "const untyped int = 2"`,
		`client.Mentioned was "func()" and is now "func(int)"`,
		"client.Source was",
		"core/trust.Bundle is gone, but the released manual shows it; restore it, or name `trust.Bundle`",
	}
	expect(t, breaks...)

	const (
		steps = "`client.Client.Nodes`, `client.Config.Dir`, `client.Limit`, `client.Mentioned`, `client.Source` and " +
			"`trust.Bundle`"
		layout = "# Changelog\n\n## Unreleased\n\n### Upgrade steps\n\n%s\n\n### Features\n\n%s\n\n" +
			"## 0.7.0\n\n### Upgrade steps\n\n%s\n"
	)
	const others = "`client`, `client.Config` and `client.Limits`"
	put(t, map[string]string{changelog: fmt.Sprintf(layout, others, steps, steps)})
	expect(t, breaks...)

	put(t, map[string]string{changelog: fmt.Sprintf(layout, steps, "None.", "None.")})
	expect(t)
}

func TestARemovedPackageNeedsOneUpgradeStep(t *testing.T) {
	release(t)
	put(t, map[string]string{"core/trust/trust.go": "", "internal/trust/trust.go": trustSource})
	expect(t, "core/trust is gone")

	put(t, map[string]string{changelog: "# Changelog\n\n## Unreleased\n\n### Upgrade steps\n\nDrop `core/trust`.\n"})
	expect(t)
}

func TestANewPackageNeedsAPageAndAnExample(t *testing.T) {
	release(t)
	put(t, map[string]string{
		"bills/bills.go":  "package bills\n",
		"gen/a/a.go":      "package a\n",
		"internal/a/a.go": "package a\n",
	})
	expect(t, "bills is a new importable package")

	put(t, map[string]string{packagesPage: packagesTable + "|  | [`bills`](../../bills/example_test.go) | bill |\n"})
	expect(t, "lists bills, which needs an example_test.go with checked output")

	put(t, map[string]string{"bills/example_test.go": "package bills_test\n\nfunc Example() {\n\t// Output:\n}\n"})
	expect(t)
}
