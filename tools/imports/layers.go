package main

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A layer is one row of the layout table.
type layer struct {
	folders   []string
	mayImport []string // folders of lower layers
}

// layers lists the layers from bottom to top.
type layers []layer

var (
	tableRow = regexp.MustCompile("(?m)^\\| (`[^|]+) \\|[^|]+\\| ([^|]+) \\|$")
	quoted   = regexp.MustCompile("`([^`]+)`")
)

// parseLayers reads the table in the page's section "Layout". Its last column has a list of folders, "nothing", "all
// below" or "all below except" and a list. A list may name only lower layers.
func parseLayers(page string) (layers, error) {
	_, section, _ := strings.Cut(page, "\n## Layout\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var all layers
	var below []string
	for _, row := range tableRow.FindAllStringSubmatch(section, -1) {
		l := layer{folders: foldersIn(row[1])}
		for _, folder := range l.folders {
			if within(folder, "internal") && path.Dir(folder) != "internal" {
				return nil, fmt.Errorf("the table lists %s, but must list each subject as internal/SUBJECT", folder)
			}
		}
		named := foldersIn(row[2])
		for _, name := range named {
			if !slices.ContainsFunc(below, func(folder string) bool { return within(folder, name) }) {
				return nil, fmt.Errorf("the row of %s names %s, which is not a lower layer", row[1], name)
			}
		}
		l.mayImport = named
		if strings.HasPrefix(row[2], "all below") {
			l.mayImport = slices.DeleteFunc(slices.Clone(below), func(folder string) bool {
				return slices.Contains(named, folder) || isService(folder) && slices.Contains(named, "services")
			})
		}
		all, below = append(all, l), append(below, l.folders...)
	}
	if len(all) == 0 {
		return nil, errors.New(`the section "Layout" has no table`)
	}
	return all, nil
}

func foldersIn(cell string) (folders []string) {
	for _, match := range quoted.FindAllStringSubmatch(cell, -1) {
		folders = append(folders, match[1])
	}
	return folders
}

// of returns the innermost listed folder that contains dir, and its layer. The folder is empty if there is none.
func (all layers) of(dir string) (folder string, in layer) {
	for _, l := range all {
		for _, f := range l.folders {
			if within(dir, f) && len(f) > len(folder) {
				folder, in = f, l
			}
		}
	}
	return folder, in
}

// within reports whether dir is one of the folders, or is below one.
func within(dir string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(f string) bool { return dir == f || strings.HasPrefix(dir, f+"/") })
}

func isService(folder string) bool { return within(folder, "services") }
