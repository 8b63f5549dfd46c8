// Package version reports the version of a Lacre binary.
//
// Source: CONTRIBUTING.md, "Releases".
//
// Invariant: the number comes from releases.txt, and never from a git tag.
package version

import (
	"cmp"
	_ "embed" // for the table
	"runtime/debug"
	"strings"

	"golang.org/x/mod/module"
)

// version is set by the linker: -ldflags "-X github.com/lacre-metrology/lacre/platform/version.version=...".
var version string

//go:embed releases.txt
var releases string

const (
	// thisCommit replaces the hash in the table of a release's own commit, which cannot contain its hash.
	thisCommit = "HEAD"
	// commitDigits is the length of an abbreviated hash.
	commitDigits = 8
)

// String returns the version of a release, such as "0.4.0". For a later build, it appends the commit, as in
// "0.4.0+5743bbcd", or "+devel" if the commit is unknown. Uncommitted changes add ".dirty".
func String() string {
	if version != "" {
		return version
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return describe(releases, info)
}

// describe returns the version of a build that the Makefile did not stamp. It agrees with `tools/release.sh version`.
func describe(table string, info *debug.BuildInfo) string {
	words := strings.Fields(table)
	newest := words[len(words)-2]
	isRelease := words[len(words)-1] == thisCommit

	commit, modified := sourceOf(info)
	switch {
	case modified:
		return newest + "+" + commit + ".dirty"
	case isRelease:
		return newest
	default:
		return newest + "+" + commit
	}
}

// sourceOf returns the abbreviated commit of a build, or "devel", and reports whether the source had other changes.
func sourceOf(info *debug.BuildInfo) (commit string, modified bool) {
	// `go install` without a clone records the commit only in the module's version.
	if revision, err := module.PseudoVersionRev(info.Main.Version); err == nil {
		commit = revision
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			commit = setting.Value
		case "vcs.modified":
			modified = setting.Value == "true"
		}
	}
	commit = commit[:min(len(commit), commitDigits)]
	return cmp.Or(commit, "devel"), modified
}
