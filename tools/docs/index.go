package main

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
)

const (
	indexPage = "docs/README.md"
	// maxPathWords bounds what a newcomer must read for one of the main uses, including commands and their output.
	maxPathWords = 6000
)

// pathStep matches an item of a numbered list that begins with a link to a page.
var pathStep = regexp.MustCompile(`(?m)^\d+\. \[[^]]+\]\(([^)#]+\.md)\)`)

// checkPaths checks the length of each path in the index. A path is the numbered list of pages in a section.
func checkPaths(index string) []error {
	text, err := os.ReadFile(index)
	if err != nil {
		return []error{err}
	}
	var failures []error
	for section := range strings.SplitSeq(string(text), "\n## ") {
		words := 0
		for _, step := range pathStep.FindAllStringSubmatch(section, -1) {
			page, err := os.ReadFile(path.Join(path.Dir(index), step[1]))
			if err != nil {
				failures = append(failures, err)
			}
			words += len(strings.Fields(string(page)))
		}
		if words > maxPathWords {
			title, _, _ := strings.Cut(section, "\n")
			failures = append(failures, fmt.Errorf("the path %q in %s has %d words, want at most %d; move what a "+
				"newcomer does not need to another page", title, index, words, maxPathWords))
		}
	}
	return failures
}
