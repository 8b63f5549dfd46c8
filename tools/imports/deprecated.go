package main

// This file checks that no Go source keeps a deprecated name, flag or command.

import (
	"fmt"
	"go/scanner"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// deprecationNotice matches a comment with a line that Go's tools take for a deprecation.
var deprecationNotice = regexp.MustCompile(`(?m)^(//|/\*)?\s*Deprecated:`)

// deprecators are the names with which cobra and pflag deprecate a command or a flag.
var deprecators = []string{"Deprecated", "ShorthandDeprecated", "MarkDeprecated", "MarkShorthandDeprecated"}

// checkDeprecations returns the places at which the Go files of any module deprecate something. It skips gen, because
// protoc-gen-go deprecates methods of every message.
func checkDeprecations(repository fs.FS) ([]string, error) {
	var faults []string
	err := fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			hidden := name != "." && strings.HasPrefix(entry.Name(), ".")
			if hidden || name == "gen" || name == "bin" {
				return fs.SkipDir
			}
			return nil
		}
		if path.Ext(name) != ".go" {
			return nil
		}
		source, err := fs.ReadFile(repository, name)
		if err != nil {
			return err
		}
		faults = append(faults, deprecationsIn(name, source)...)
		return nil
	})
	return faults, err
}

// deprecationsIn is like checkDeprecations for one file.
func deprecationsIn(name string, source []byte) []string {
	file := token.NewFileSet().AddFile(name, -1, len(source))
	var tokens scanner.Scanner
	tokens.Init(file, source, nil, scanner.ScanComments)

	var faults []string
	for {
		position, kind, text := tokens.Scan()
		if kind == token.EOF {
			return faults
		}
		isNotice := kind == token.COMMENT && deprecationNotice.MatchString(text)
		isDeprecator := kind == token.IDENT && slices.Contains(deprecators, text)
		if isNotice || isDeprecator {
			faults = append(faults, fmt.Sprintf("%s:%d deprecates something: delete it instead, and add an upgrade "+
				"step to CHANGELOG.md if the manual showed it", name, file.Line(position)))
		}
	}
}
