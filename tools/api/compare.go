package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/types"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// allowed matches the changes that apidiff calls incompatible but that a release may make: a new record version, and
// a new RPC in a generated interface.
var allowed = regexp.MustCompile(`^\./(core/state\.RecordVersion: value changed|gen/.*(Client|Server)\.\w+: added$)`)

// compare returns an error for each incompatible change, and for each new package that is not listed.
func compare(baseline, current []*types.Package, listed []string) error {
	var failures []error
	report := apidiff.ModuleChanges(&apidiff.Module{Path: module, Packages: baseline},
		&apidiff.Module{Path: module, Packages: current})
	for _, change := range report.Changes {
		if !change.Compatible && !allowed.MatchString(change.Message) {
			failures = append(failures, fmt.Errorf("incompatible change: %s; keep the old name as a deprecated forwarder",
				change.Message))
		}
	}
	for _, p := range current {
		dir := strings.TrimPrefix(p.Path(), module+"/")
		known := slices.ContainsFunc(baseline, func(old *types.Package) bool { return old.Path() == p.Path() })
		if !known && !strings.HasPrefix(dir, "gen/") && !slices.Contains(listed, dir) {
			failures = append(failures, fmt.Errorf("%s is a new importable package; move it under internal/, or list it in %s",
				dir, page))
		}
	}
	return errors.Join(failures...)
}

var (
	row  = regexp.MustCompile("(?m)^\\|.*\\| \\[`([^`]+)`\\]\\(") // a package for users
	item = regexp.MustCompile("(?m)^- \\[`([^`]+)`\\]\\(")        // a package that Lacre's own programs share
)

// documented returns the packages in the page's table and list, and an error for each one in the table that lacks a
// runnable example.
func documented(repository fs.FS) (listed []string, err error) {
	text, err := fs.ReadFile(repository, page)
	if err != nil {
		return nil, err
	}
	for _, match := range row.FindAllSubmatch(text, -1) {
		dir := string(match[1])
		listed = append(listed, dir)
		example, failure := fs.ReadFile(repository, dir+"/example_test.go")
		if failure != nil || !bytes.Contains(example, []byte("// Output:")) {
			err = errors.Join(err, fmt.Errorf("%s lists %s, which needs an example_test.go with checked output", page, dir))
		}
	}
	for _, match := range item.FindAllSubmatch(text, -1) {
		listed = append(listed, string(match[1]))
	}
	return listed, err
}
