package main

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// mention matches a reference to a page, with an optional heading, in a message, a comment or a script.
var mention = regexp.MustCompile(`\bdocs/[a-zA-Z0-9_/-]+\.md(#[a-z0-9_-]+)?`)

// checkMentions checks that the pages and headings named in code, scripts, units and configurations exist, so that
// an operator can follow the reference in a message.
func checkMentions(files []string) []error {
	extensions := []string{".go", ".mk", ".proto", ".py", ".sh", ".service", ".txtar", ".yaml"}
	var failures []error
	for _, name := range files {
		named := slices.Contains(extensions, path.Ext(name))
		if !named && name != "Makefile" || strings.HasPrefix(name, "tools/docs/") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		for _, target := range mention.FindAllString(string(text), -1) {
			file, fragment, _ := strings.Cut(target, "#")
			if page, err := os.ReadFile(file); err != nil || fragment != "" && !anchors(string(page))[fragment] {
				failures = append(failures, fmt.Errorf("%s names %s, which is not there", name, target))
			}
		}
	}
	return failures
}
