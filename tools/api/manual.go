package main

// This file reads the manual: its pages for users, and the programs that it shows.

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	indexPage    = "docs/README.md"
	packagesPage = "docs/reference/go.md"
	exampleFile  = "example_test.go"
)

// otherSections are the sections of the index whose pages show no names for users' programs.
var otherSections = []string{"Releases", "For contributors"}

var (
	packageRow  = regexp.MustCompile("(?m)^\\|.*\\| \\[`([^`]+)`\\]\\(")
	packageItem = regexp.MustCompile("(?m)^- \\[`([^`]+)`\\]\\(")
	pageLink    = regexp.MustCompile(`\]\(([^):]+\.md)\)`)
	goProgram   = regexp.MustCompile("(?ms)^```go\n(package .*?\n)```")
)

// manual is what users are shown.
type manual struct {
	tabled    []string // folders of the packages in the table of packagesPage, which have examples
	listed    []string // folders of the other packages on that page
	pages     []string // texts of the pages for users
	programs  [][]*ast.File
	positions *token.FileSet
}

func readManual() (*manual, error) {
	text, err := os.ReadFile(packagesPage)
	if err != nil {
		return nil, err
	}
	m := &manual{
		tabled:    captured(packageRow, string(text)),
		listed:    captured(packageItem, string(text)),
		positions: token.NewFileSet(),
	}
	if err := errors.Join(m.readPages(), m.readPackageExamples(), m.readExamplesFolder()); err != nil {
		return nil, err
	}
	return m, nil
}

// captured returns the first group of each match in text.
func captured(pattern *regexp.Regexp, text string) []string {
	var groups []string
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		groups = append(groups, match[1])
	}
	return groups
}

// readPages reads the README and the index's pages for users, and parses the whole programs on them.
func (m *manual) readPages() error {
	text, err := os.ReadFile(indexPage)
	if err != nil {
		return err
	}
	files := []string{"README.md"}
	for part := range strings.SplitSeq(string(text), "\n## ") {
		title, body, _ := strings.Cut(part, "\n")
		if slices.Contains(otherSections, title) {
			continue
		}
		for _, link := range captured(pageLink, body) {
			files = append(files, path.Join(path.Dir(indexPage), link))
		}
	}

	for _, file := range files {
		page, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		m.pages = append(m.pages, string(page))
		for _, source := range captured(goProgram, string(page)) {
			program, err := parser.ParseFile(m.positions, file, source, parser.SkipObjectResolution)
			if err != nil {
				return fmt.Errorf("a program on a page: %w", err)
			}
			m.programs = append(m.programs, []*ast.File{program})
		}
	}
	return nil
}

// readPackageExamples parses the examples of the packages in the table. checkExamples reports the missing ones.
func (m *manual) readPackageExamples() error {
	for _, dir := range m.tabled {
		if err := m.readProgram(dir, []string{exampleFile}); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// readExamplesFolder parses the programs in examples, without their tests.
func (m *manual) readExamplesFolder() error {
	return filepath.WalkDir("examples", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		p, err := build.ImportDir(dir, 0)
		if _, noGo := errors.AsType[*build.NoGoError](err); noGo {
			return nil
		}
		if err != nil {
			return err
		}
		return m.readProgram(dir, p.GoFiles)
	})
}

func (m *manual) readProgram(dir string, files []string) error {
	var program []*ast.File
	for _, name := range files {
		file, err := parser.ParseFile(m.positions, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		program = append(program, file)
	}
	m.programs = append(m.programs, program)
	return nil
}

// imports returns the import paths in the programs.
func (m *manual) imports() []string {
	var paths []string
	for _, file := range slices.Concat(m.programs...) {
		for _, spec := range file.Imports {
			paths = append(paths, strings.Trim(spec.Path.Value, `"`))
		}
	}
	return paths
}

// packages returns the folders of Lacre's packages that packagesPage lists or that a program imports.
func (m *manual) packages() []string {
	dirs := slices.Concat(m.tabled, m.listed)
	for _, importPath := range m.imports() {
		if dir, public := publicDir(importPath); public {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
