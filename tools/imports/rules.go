package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// prefix is the common prefix of this repository's import paths.
const prefix = "github.com/lacre-metrology/lacre/"

// mayImport lists, for each folder, the folders that its packages and their tests may import. The innermost folder
// with a row applies, both to the importer and to the imported package. "services/*" matches every service; services
// must not import each other.
var mayImport = map[string][]string{
	"gen":            {},
	"algorithms/abi": {},
	"algorithms":     {"algorithms/abi"},
	"core":           {"gen", "algorithms/abi"},
	"platform": {
		"gen", "core", "algorithms/abi", "internal/blocks", "internal/refusal", "internal/roundtrip",
		"internal/sockets", "internal/failover", "internal/walltime",
	},
	"sandbox": {"gen", "core", "algorithms/abi", "algorithms"},
	"meter":   {"gen", "core", "platform", "algorithms/abi", "algorithms"},
	"services/*": {"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit/daily",
		"audit/receiptcheck", "audit/charging", "internal/pace", "internal/blocks", "internal/mounted",
		"internal/mirror", "internal/refusal", "internal/roundtrip", "internal/testrand",
		"internal/objections", "internal/sockets", "internal/election", "internal/failover",
		"audit/history"}, // the last is one package of audit, not a folder with a row
	// the index of the statements that object to measurements
	"internal/objections": {"gen", "core", "algorithms/abi", "internal/blocks"},
	// the billing engine
	"internal/billing": {"gen", "core", "platform", "algorithms/abi", "algorithms"},
	// bills from a replica, of several meters and of all meters
	"internal/billing/bills": {
		"gen", "core", "platform", "algorithms/abi", "algorithms", "audit", "internal/blocks", "internal/objections",
		"internal/billing",
	},
	// the configuration of lacre-mirror
	"internal/mirror": {"core", "platform"},
	// detects an evidence disk that is not mounted
	"internal/mounted": {"platform"},
	// the iterator over certified blocks
	"internal/blocks": {"gen", "core"},
	// the block interval of gateways and replicas
	"internal/pace": {},
	// whether to believe a replica's refusal
	"internal/refusal": {"gen", "core", "platform", "algorithms/abi"},
	// the decisions of drafting, signing and submitting, for the command line and for web pages
	"internal/drafting": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit", "operate",
	},
	// listening and dialling, and a network in memory for tests
	"internal/sockets": {},
	// submitting across a leader change
	"internal/election": {"core"},
	"internal/failover": {"gen", "core"}, // the choice of a replica
	// the distance to another node
	"internal/roundtrip": {},
	// verification against a reference
	"internal/comparison": {"gen", "core", "platform", "algorithms/abi", "algorithms", "audit", "operate",
		"internal/walltime", "internal/sitelink"},
	// links to the public web site, and their QR codes
	"internal/sitelink": {},
	// dates and local times in tables
	"internal/walltime": {},
	// seeded keys; every test may import it
	"internal/testrand": {"core"},
	// waiting for a condition, and skipping with -short; every test may import them
	"internal/testwait":  {},
	"internal/testshort": {},
	"audit": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit/daily", "audit/receiptcheck",
		"audit/charging", "internal/blocks", "internal/objections", "internal/billing", "internal/failover",
	},
	// files that the public service serves
	"audit/daily": {"core"},
	// checks shared by the command line and the browser page
	"audit/receiptcheck": {"core", "platform", "algorithms/abi", "algorithms"},
	// the same for charging records
	"audit/charging": {"gen", "core", "platform", "algorithms/abi", "algorithms"},
	// a replica's data directory is read by the service's own code
	"audit/source": {"gen", "core", "audit", "services/*", "internal/blocks"},
	"operate": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit", "audit/daily",
		"audit/receiptcheck", "audit/charging", "services/*", "internal/blocks", "internal/pace", "internal/mounted",
		"internal/mirror", "internal/walltime",
	},
	"testbed": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit", "audit/daily",
		"audit/receiptcheck", "audit/charging", "audit/source",
		"services/*", "meter", "operate", "internal/blocks", "internal/pace", "internal/mirror", "internal/billing",
		"internal/billing/bills", "internal/election",
	},
	"cli": {
		"gen", "core", "platform", "sandbox", "algorithms/abi", "algorithms", "audit", "audit/daily",
		"audit/receiptcheck", "audit/charging", "audit/source", "internal/failover",
		"services/*", "meter", "operate", "testbed", "internal/blocks", "internal/comparison", "internal/drafting",
		"internal/billing", "internal/billing/bills", "internal/election", "internal/objections", "internal/walltime",
		"internal/sitelink",
	},
	"examples":      {"gen", "core", "platform", "meter"}, // what a third-party program would import
	"sandbox/audit": {"audit"},                            // a deprecated forwarder
}

// testsMayAlso lists imports that only a folder's tests may use, such as a network to test a tool against.
var testsMayAlso = map[string][]string{"operate": {"testbed"}, "audit": {"testbed"},
	"internal/billing": {"audit/charging"}, "audit/charging": {"internal/billing"}, "testbed": {"internal/drafting"}}

// everyTestMay lists the helpers that the tests of any folder may import.
var everyTestMay = []string{"internal/testrand", "internal/testshort", "internal/testwait"}

// impure lists the network, storage and engine packages that core must not import, even indirectly. Each entry
// includes its subpackages.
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
		allowed = slices.Concat(allowed, testsMayAlso[rule(from)], everyTestMay)
		faults = append(faults, against(p.ImportPath, from, tests, allowed)...)
		if from == "core" {
			faults = append(faults, reached(p)...)
		}
	}
	return faults
}

// against lists the forbidden imports of a package. The second argument is the package's folder.
func against(importPath, from string, imports, allowed []string) []string {
	var faults []string
	for _, imported := range imports {
		to, ours := folder(imported)
		if ours && to != from && !slices.Contains(allowed, rule(to)) &&
			!slices.Contains(allowed, strings.TrimPrefix(imported, prefix)) {
			faults = append(faults, fmt.Sprintf("%s imports %s: %s may import only %v", importPath, imported, from, allowed))
		}
	}
	return faults
}

// folder returns the folder whose rule applies to a package: a row of mayImport, or one service.
func folder(importPath string) (string, bool) {
	dir, ours := strings.CutPrefix(importPath, prefix)
	if !ours {
		return "", false
	}
	// algorithms that outside programs cannot import
	if strings.HasPrefix(dir+"/", "internal/ocmf2/") || strings.HasPrefix(dir+"/", "internal/interval/") {
		return "algorithms", true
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

// rule returns the row of mayImport for a folder. All services share one row.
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
