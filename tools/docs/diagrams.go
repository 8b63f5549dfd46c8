package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
)

// checkDiagrams checks that each Graphviz file has an SVG file that was drawn from it. Versions of Graphviz draw
// differently, so `make diagrams` appends the source's digest to the picture, and only that is compared.
func checkDiagrams(files []string) []error {
	var failures []error
	for _, name := range files {
		base, ok := strings.CutSuffix(name, ".dot")
		if !ok {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		picture, err := os.ReadFile(base + ".svg")
		if err != nil || !strings.Contains(string(picture), fmt.Sprintf("%x", sha256.Sum256(source))) {
			failures = append(failures, fmt.Errorf("%s.svg was not drawn from %s; run make diagrams", base, name))
		}
	}
	return failures
}
