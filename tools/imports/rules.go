package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// prefix is what the import paths of this repository begin with.
const prefix = "github.com/lacre-metrology/lacre/"

// mayImport says for each folder which others its packages, tests included, may import. The innermost folder that has
// a row counts, for who imports and for what is imported. "services/*" stands for every service: none imports another.
var mayImport = map[string][]string{
	"gen":            {},
	"algorithms/abi": {},
	"algorithms":     {"algorithms/abi"},
	"core":           {"gen", "algorithms/abi"},
	"platform":       {"gen", "core", "algorithms/abi", "internal/blocks"},
	"sandbox":        {"gen", "core", "algorithms/abi", "algorithms"},
	"meter":          {"gen", "core", "platform", "algorithms/abi", "algorithms"},
	"services/*": {"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit/daily",
		"audit/receiptcheck", "internal/pace", "internal/blocks"},
	// the iterator over certified blocks
	"internal/blocks": {"gen", "core"},
	// the block interval of gateways and replicas
	"internal/pace": {},
	"audit": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit/daily", "audit/receiptcheck",
		"internal/blocks",
	},
	// files that the public service gives out
	"audit/daily": {"core"},
	// what the command line and the page in a browser judge by
	"audit/receiptcheck": {"core", "platform", "algorithms/abi", "algorithms"},
	// a replica's data directory is read by the service's own code
	"audit/source": {"gen", "core", "audit", "services/*", "internal/blocks"},
	"operate": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit", "audit/daily",
		"audit/receiptcheck", "services/*", "internal/blocks", "internal/pace",
	},
	"testbed": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit", "audit/daily",
		"audit/receiptcheck", "audit/source",
		"services/*", "meter", "operate", "internal/blocks", "internal/pace",
	},
	"cli": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit", "audit/daily",
		"audit/receiptcheck", "audit/source",
		"services/*", "meter", "operate", "testbed", "internal/blocks",
	},
	"examples":      {"gen", "core", "platform", "meter"}, // what a program of somebody else would
	"sandbox/audit": {"audit"},                            // a deprecated forwarder
}

// testsMayAlso says what only the tests of a folder may import: a network to try a tool on.
var testsMayAlso = map[string][]string{"operate": {"testbed"}}

// impure is what core must not reach, however indirectly: no network, no storage, no engine. Each covers what is below
// it.
var impure = []string{
	"net/http", "os/exec", "google.golang.org/grpc", "github.com/hashicorp/raft", "github.com/hashicorp/raft-wal",
	"go.etcd.io/bbolt", "github.com/tetratelabs/wazero",
}

func check(packages []listed) []string {
	var faults []string
	for _, p := range packages {
		from, known := folder(p.ImportPath)
		if !known {
			faults = append(faults, p.ImportPath+": what it may import is not decided; add its folder to mayImport in tools/imports")
			continue
		}
		allowed := mayImport[rule(from)]
		faults = append(faults, against(p.ImportPath, from, p.Imports, allowed)...)
		tests := slices.Concat(p.TestImports, p.XTestImports)
		faults = append(faults, against(p.ImportPath, from, tests, slices.Concat(allowed, testsMayAlso[rule(from)]))...)
		if from == "core" {
			faults = append(faults, reached(p)...)
		}
	}
	return faults
}

// against lists the imports of a package in the folder from that are not allowed.
func against(importPath, from string, imports, allowed []string) []string {
	var faults []string
	for _, imported := range imports {
		to, ours := folder(imported)
		if ours && to != from && !slices.Contains(allowed, rule(to)) {
			faults = append(faults, fmt.Sprintf("%s imports %s: %s may import only %v", importPath, imported, from, allowed))
		}
	}
	return faults
}

// folder is the folder that a package's rule stands for: a row of mayImport, or one service.
func folder(importPath string) (string, bool) {
	dir, ours := strings.CutPrefix(importPath, prefix)
	if !ours {
		return "", false
	}
	if rest, service := strings.CutPrefix(dir, "services/"); service {
		name, _, _ := strings.Cut(rest, "/")
		return "services/" + name, true
	}
	for ; dir != "."; dir = path.Dir(dir) {
		if _, known := mayImport[dir]; known {
			return dir, true
		}
	}
	return "", false
}

// rule is the row of mayImport that holds for a folder: all services share one.
func rule(folder string) string {
	if strings.HasPrefix(folder, "services/") {
		return "services/*"
	}
	return folder
}

func reached(p listed) []string {
	var faults []string
	for _, dependency := range p.Deps {
		for _, f := range impure {
			if dependency == f || strings.HasPrefix(dependency, f+"/") {
				faults = append(faults, fmt.Sprintf("%s reaches %s, which core must not", p.ImportPath, dependency))
			}
		}
	}
	return faults
}
