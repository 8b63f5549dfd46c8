package main

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

// checkPromise returns an error for each name of the baseline that has changed without an upgrade step.
func checkPromise(importable []string) error {
	promised, err := readBaseline()
	if err != nil {
		return err
	}
	steps, err := readUpgradeSteps()
	if err != nil {
		return err
	}
	var paths []string
	for _, dir := range importable {
		if promised[dir] != "" {
			paths = append(paths, module+"/"+dir)
		}
	}
	current, err := load(paths)
	if err != nil {
		return err
	}

	var failures []error
	removed := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(promised)) { // a package or a type sorts before its members
		description, _ := current.describe(name)
		if description == promised[name] {
			continue
		}
		removed[name] = description == ""
		if removed[owner(name)] || steps.mention(name) {
			continue
		}
		change := "is gone"
		if !removed[name] {
			change = fmt.Sprintf("was %q and is now %q", promised[name], description)
		}
		failures = append(failures, fmt.Errorf("%s %s, but the released manual shows it; restore it, or name "+
			"`%s` under \"Upgrade steps\" in the section \"Unreleased\" of %s",
			name, change, shortName(name), changelog))
	}
	return errors.Join(failures...)
}

// readBaseline returns the description of each promised name.
func readBaseline() (map[string]string, error) {
	text, err := os.ReadFile(baselineFile)
	if err != nil {
		return nil, err
	}
	promised := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, description, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok {
			return nil, fmt.Errorf("%s: the line %q is not a name and its description", baselineFile, line)
		}
		promised[name] = description
	}
	return promised, nil
}

// upgradeSteps is the text of the upgrade steps since the last release.
type upgradeSteps string

func readUpgradeSteps() (upgradeSteps, error) {
	text, err := os.ReadFile(changelog)
	if err != nil {
		return "", err
	}
	unreleased := section(string(text), "##", "Unreleased")
	return upgradeSteps(section(unreleased, "###", "Upgrade steps")), nil
}

// section returns the text from a heading to the next heading of the same level, or "" if text lacks the heading.
func section(text, level, title string) string {
	_, rest, _ := strings.Cut(text, "\n"+level+" "+title+"\n")
	body, _, _ := strings.Cut(rest, "\n"+level+" ")
	return body
}

// mention reports whether the steps have name, in its full or its short form, as code.
func (s upgradeSteps) mention(name string) bool {
	return strings.Contains(string(s), "`"+name+"`") || strings.Contains(string(s), "`"+shortName(name)+"`")
}

// shortName returns name without the folders above its package. The name of a package keeps them.
func shortName(name string) string {
	if owner(name) == "" {
		return name
	}
	return path.Base(name)
}

// checkNewPackages returns an error for each package that has become importable but that the manual does not show.
func (m *manual) checkNewPackages(importable []string) error {
	text, err := os.ReadFile(importableFile)
	if err != nil {
		return err
	}
	known := slices.Concat(strings.Fields(string(text)), m.packages())
	var failures []error
	for _, dir := range importable {
		if !slices.Contains(known, dir) && !isGenerated(dir) {
			failures = append(failures, fmt.Errorf("%s is a new importable package; move it under internal/, or "+
				"show it in %s", dir, packagesPage))
		}
	}
	return errors.Join(failures...)
}

// checkExamples returns an error for each package in the table of packages that lacks a runnable example.
func (m *manual) checkExamples() error {
	var failures []error
	for _, dir := range m.tabled {
		example, err := os.ReadFile(path.Join(dir, exampleFile))
		if err != nil || !bytes.Contains(example, []byte("// Output:")) {
			failures = append(failures, fmt.Errorf("%s lists %s, which needs an %s with checked output",
				packagesPage, dir, exampleFile))
		}
	}
	return errors.Join(failures...)
}
