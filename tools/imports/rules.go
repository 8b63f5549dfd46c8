package main

import (
	"fmt"
	"slices"
	"strings"
)

// prefix is the common prefix of this repository's import paths.
const prefix = "github.com/lacre-metrology/lacre/"

// testsMayAlso lists imports that only a folder's tests may use, such as a network to test a tool against.
var testsMayAlso = map[string][]string{
	"audit": {"testbed"}, "operate": {"testbed"}, "client": {"testbed"},
	"cli": {"testbed", "cli/internal/command"},
}

// everyTestMay lists the helpers that the tests of any folder may import.
var everyTestMay = []string{
	"internal/testing/testneed", "internal/testing/testrand", "internal/testing/testshort",
	"internal/testing/testtier", "internal/testing/testwait",
}

// mustNotReach lists packages that a folder must not import, even indirectly. Each includes its subpackages.
var mustNotReach = []struct{ from, to []string }{
	{ // the domain logic uses no network, storage or engine
		[]string{"core", "audit/daily"},
		[]string{"net/http", "os/exec", "google.golang.org/grpc", "github.com/hashicorp/raft",
			"github.com/hashicorp/raft-wal", "go.etcd.io/bbolt", "github.com/tetratelabs/wazero"},
	},
	{ // the gateway's scheduler only decides; package gateway makes the calls
		[]string{"services/ingest/internal/schedule"},
		[]string{"net/http", "google.golang.org/grpc"},
	},
	{ // code that reads a ledger through its API links no replica
		[]string{"services/public", "services/mirror"},
		[]string{prefix + "services/ledger"},
	},
	{ // a program that calls the API links no node
		[]string{"client"},
		[]string{prefix + "services", "github.com/hashicorp/raft", "github.com/minio/minio-go", "go.etcd.io/bbolt"},
	},
}

// commandLine lists the packages that a library in internal must not reach, and that its tests must not import.
var commandLine = []string{prefix + "cli", "github.com/spf13/cobra", "github.com/spf13/pflag"}

// check returns the violations of the layers and of the lists above.
func (all layers) check(packages []listed) []string {
	var faults []string
	for _, p := range packages {
		dir := strings.TrimPrefix(p.ImportPath, prefix)
		from, _ := all.of(dir)
		if from == "" {
			faults = append(faults, dir+": what it may import is not decided; add its folder to the layout in "+page)
			continue
		}
		top, _, _ := strings.Cut(dir, "/")
		testImports := slices.Concat(p.TestImports, p.XTestImports)
		faults = append(faults, all.against(dir, p.Imports, nil)...)
		faults = append(faults, all.against(dir, testImports, slices.Concat(testsMayAlso[top], everyTestMay))...)
		faults = append(faults, reached(dir, p.Deps)...)
		if top == "internal" {
			faults = append(faults, usesCommandLine(dir, slices.Concat(p.Deps, testImports))...)
		}
	}
	return faults
}

// against lists the forbidden imports of the package in dir. The folders in also are allowed beyond its layer's.
func (all layers) against(dir string, imports, also []string) []string {
	from, l := all.of(dir)
	var faults []string
	for _, path := range imports {
		imported, ours := strings.CutPrefix(path, prefix)
		to, _ := all.of(imported)
		sameLayer := to == from || slices.Contains(l.folders, to) && !isService(to)
		if ours && !sameLayer && !slices.Contains(l.mayImport, to) && !within(imported, also...) {
			faults = append(faults, fmt.Sprintf("%s imports %s: %s may import only %v", dir, imported, from, l.mayImport))
		}
	}
	return faults
}

// reached lists the dependencies of the package in dir that mustNotReach forbids.
func reached(dir string, dependencies []string) []string {
	var faults []string
	for _, rule := range mustNotReach {
		for _, dependency := range dependencies {
			if within(dir, rule.from...) && within(dependency, rule.to...) {
				faults = append(faults, fmt.Sprintf("%s reaches %s, which it must not", dir, dependency))
			}
		}
	}
	return faults
}

// usesCommandLine lists the dependencies of the library in dir that belong to the command line.
func usesCommandLine(dir string, dependencies []string) []string {
	var faults []string
	for _, dependency := range dependencies {
		if within(dependency, commandLine...) {
			faults = append(faults, fmt.Sprintf("%s uses %s: keep flags and commands in cli", dir, dependency))
		}
	}
	return faults
}
