package command

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// An unset variable of a shell does not switch a check off.
func TestEmptyTrustFlagsAreRefused(t *testing.T) {
	for _, args := range [][]string{
		{"receipt", "verify", "r", "--trust", "t", "--pin", ""},
		{"receipt", "verify", "r", "--trust="},
		{"audit", "--ledger", ""}, {"audit", "--network", ""}, {"account", "--ledger", ""},
		{"trust", "update", "--server", ""}, {"trust", "update", "--configurations", ""},
		{"trust", "show", "--server", "127.0.0.1:1", "--spki", ""}, {"table", "list", "--network-id", ""},
		{"statement", "sign", "a", "--key", "k", "--digest", ""}, {"approval", "verify", "a", "--genesis", ""},
		{"ledger", "restore", "b", "--config", "c", "--network-id", ""},
	} {
		code, _, stderr := lacre(args...)
		if code != base.ExitUsage || !strings.Contains(stderr, "is empty, perhaps because a shell variable is not set") {
			t.Errorf("%q: exit code %d\n%s", args, code, stderr)
		}
	}
	// Elsewhere an empty value is a value.
	if code, _, stderr := lacre("events", "--from", "", "--trust", "none", "--ledger", "none"); code == base.ExitUsage {
		t.Errorf("an empty time: %s", stderr)
	}
}

// eachFlag visits the flags of all commands.
func eachFlag(c *cobra.Command, visit func(*cobra.Command, *pflag.Flag)) {
	c.Flags().VisitAll(func(f *pflag.Flag) { visit(c, f) })
	for _, child := range c.Commands() {
		eachFlag(child, visit)
	}
}

// checkFlags makes the checks that precede a command, without running it.
func checkFlags(path string, flags ...string) error {
	root := newRoot(&base.App{Err: io.Discard})
	c, _, err := root.Find(strings.Fields(path)[1:])
	if err != nil {
		return err
	}
	if err := c.ParseFlags(flags); err != nil {
		return err
	}
	return root.PersistentPreRunE(c, nil)
}

// A new flag fails this test until its author has decided whether it limits trust.
func TestNoFlagDropsALimit(t *testing.T) {
	text, err := os.ReadFile("testdata/plain-flags.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, names, _ := strings.Cut(string(text), "\n\n")
	plain := strings.Fields(names)
	seen := map[string]bool{}
	eachFlag(newRoot(&base.App{}), func(c *cobra.Command, f *pflag.Flag) {
		kind := f.Name + " " + f.Value.Type()
		if seen[kind] || slices.Contains(plain, f.Name) || f.Value.Set("") != nil {
			return
		}
		seen[kind] = true
		flag := "--" + f.Name + "="
		if checkFlags(c.CommandPath(), flag) == nil {
			t.Errorf("%s takes an empty --%s: add it to base/given.go or to testdata/plain-flags.txt",
				c.CommandPath(), f.Name)
		}
	})
}

// Of two values, a flag would keep only the last.
func TestAFlagWithOneValueRefusesTwo(t *testing.T) {
	pairs := [][2]string{{"1", "2"}, {"1h", "2h"}, {"2030-01-01", "2031-01-01"}, {"UTC", "Europe/Berlin"}, {"en", "pt-BR"},
		{strings.Repeat("a", 64), strings.Repeat("b", 64)}, {"a:1", "b:1"}, {"raft", "bft"}, {"1%", "2%"},
		{"1 of a", "1 of b"}, {"1MiB", "2MiB"}}
	seen := map[string]bool{}
	eachFlag(newRoot(&base.App{}), func(c *cobra.Command, f *pflag.Flag) {
		kind := f.Name + " " + f.Value.Type()
		if _, isList := f.Value.(pflag.SliceValue); isList || f.NoOptDefVal != "" || seen[kind] {
			return
		}
		seen[kind] = true
		at := slices.IndexFunc(pairs, func(p [2]string) bool { return f.Value.Set(p[0]) == nil && f.Value.Set(p[1]) == nil })
		if at < 0 {
			t.Errorf("%s --%s takes none of the test's values", c.CommandPath(), f.Name)
			return
		}
		err := checkFlags(c.CommandPath(), "--"+f.Name+"="+pairs[at][0], "--"+f.Name+"="+pairs[at][1])
		if err == nil || !strings.Contains(err.Error(), "more than once") {
			t.Errorf("%s drops the first of two --%s: %v", c.CommandPath(), f.Name, err)
		}
	})
}

func TestAmbiguousLimitsAreRefused(t *testing.T) {
	pin := strings.Repeat("a", 64)
	for _, test := range []struct {
		command, flags string
		refused        bool
	}{
		{"approval draft", "--until=", true},
		{"approval draft", "--until=2030-01-01 --until=2040-01-01", true},
		{"approval draft", "--require=3 --require=1", true},
		{"meter register", "--until=", true},
		{"meter status", "--at=", true},
		{"network expire draft", "--before=", true},
		{"network draft", "--quorum=4 --quorum=3", true},
		{"network draft", "--readers==everybody", true},
		{"network draft", "--readers=concerned --readers=everybody", true},
		{"network draft", "--readers=concerned --readers=speed=everybody", false},
		{"network change draft", "--notified-body=b@one=x,y:2 --notified-body=b=x", true},
		{"network change draft", "--limit=lateness=1h --limit=lateness=9h", true},
		{"network change draft", "--evidence-key=authority=", false},
		{"responsibility surveillance", "--notified-body=north --notified-body=south", false},
		{"statement sign", "--signer=p=1 --signer=p=2", false},
		{"trust show", "--pin=" + pin + " --pin=" + strings.ToUpper(pin), false},
		{"trust show", "--pin=\u200b", true},
	} {
		if err := checkFlags("lacre "+test.command, strings.Fields(test.flags)...); (err != nil) != test.refused {
			t.Errorf("%s %s: error %v, want one: %t", test.command, test.flags, err, test.refused)
		}
	}
}

// The script gives each command a wrong value on a running network.
func TestEveryPinIsTried(t *testing.T) {
	const path = "../../tests/testdata/script/wrong-pin.txtar"
	script, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	eachFlag(newRoot(&base.App{}), func(c *cobra.Command, f *pflag.Flag) {
		if f.Name == "pin" && !bytes.Contains(script, []byte("\n"+c.CommandPath()+" --pin ")) {
			t.Errorf("add %q to %s", c.CommandPath(), path)
		}
	})
}
