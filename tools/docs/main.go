// Command docs checks what the documentation says about the repository and prints every fault:
//
//   - a relative link leads to a file, and a fragment to a heading of it;
//   - a link to a Go file whose text is a name, such as `Server.Submit`, names a function or method of that file;
//   - every page and heading that is mentioned in code, scripts or configuration files exists;
//   - a `make target` named in a page is a target of the Makefile;
//   - decisions in docs/adr are numbered without gaps, written as questions, and listed in their index;
//   - a test named in one of pagesNamingTests exists, in the package that is named before it;
//   - docs/welmec.md has a line for each requirement from U2 to D4, once, with a test and with what remains
//     organisational;
//   - each figure in docs/reference/limits.md is the value of the constant that it links to, and the page has every
//     constant with which package userfile is asked to limit a file;
//   - every rule of the architecture (C1, R0, S1, B1, N1, ...) has a test function that bears its name;
//   - no path for newcomers in docs/README.md is too long, and each diagram was drawn from its present source;
//   - with -site DIR, the links of the site that `make docs` has built hold, and it loads nothing from elsewhere.
//
// It runs in the repository's root and changes nothing.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

var pagesNamingTests = []string{
	"docs/security.md", "docs/testing.md", "docs/welmec.md", "docs/reference/receipts.md", "docs/reference/threats.md",
}

func main() {
	siteDir := flag.String("site", "", "also check the site in this `directory`")
	flag.Parse()
	if err := run(*siteDir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(siteDir string) error {
	files, err := repositoryFiles()
	if err != nil {
		return err
	}
	var failures []error
	pages := 0
	for _, name := range files {
		if !strings.HasSuffix(name, ".md") || strings.Contains(name, "testdata/") {
			continue
		}
		pages++
		failures = append(failures, checkPage(name)...)
	}
	failures = append(failures, checkMentions(files)...)
	failures = append(failures, checkDecisions(files)...)
	known, err := findTests(files)
	if err != nil {
		return err
	}
	failures = append(failures, checkRules(known)...)
	for _, name := range pagesNamingTests {
		failures = append(failures, checkNamedTests(name, known)...)
	}
	failures = append(failures, checkRequirements("docs/welmec.md")...)
	failures = append(failures, checkLimits(limitsPage, files)...)
	failures = append(failures, checkPaths(indexPage)...)
	failures = append(failures, checkDiagrams(files)...)
	if siteDir != "" {
		failures = append(failures, checkSite(siteDir)...)
	}
	if err := errors.Join(failures...); err != nil {
		return fmt.Errorf("%w\n%d faults in the documentation", err, len(failures))
	}
	fmt.Printf("documentation: %d pages, %d rules with tests\n", pages, len(rules))
	return nil
}

// repositoryFiles returns the files that git tracks or would add.
func repositoryFiles() ([]string, error) {
	out, err := exec.Command("git", "ls-files", "--cached", "--others", "--exclude-standard", "--deduplicate").Output()
	if err != nil {
		return nil, fmt.Errorf("git ls-files: %w", err)
	}
	var files []string
	for _, name := range strings.Split(strings.TrimSpace(string(out)), "\n") {
		if _, err := os.Stat(name); err == nil { // skip files whose deletion is not committed yet
			files = append(files, name)
		}
	}
	return files, nil
}
