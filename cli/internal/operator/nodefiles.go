package operator

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
)

// newNodeFilesCommand completes a command that prints the nodes' files whose names match pattern. If the command has
// an argument, it selects one node.
func newNodeFilesCommand(a *base.App, c *cobra.Command, pattern string,
	show func(a *base.App, files []nodeFile) error) *cobra.Command {
	var t base.Target
	base.NetworkVar(c, &t.Dir, base.NetworkUsage)
	c.RunE = func(_ *cobra.Command, args []string) error {
		n, err := t.Required()
		if err != nil {
			return err
		}
		files, err := findNodeFiles(n.NodeDir(""), pattern, args)
		if err != nil {
			return err
		}
		return show(a, files)
	}
	return a.Reading(c)
}

// A nodeFile is a file in the directory of a node.
type nodeFile struct {
	Node string `json:"node"`
	File string `json:"file"`
}

// findNodeFiles returns the matching files of the given nodes in dir, or of all nodes if none is given. Unlike
// filepath.Glob, it reports a directory that it cannot read.
func findNodeFiles(dir, pattern string, nodes []string) ([]nodeFile, error) {
	if len(nodes) == 0 {
		entries, err := userdir.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if !entry.Type().IsRegular() {
				nodes = append(nodes, entry.Name())
			}
		}
	}
	var files []nodeFile
	for _, node := range nodes {
		entries, err := userdir.ReadDir(filepath.Join(dir, node))
		if err != nil {
			return nil, fmt.Errorf("node %s: %w", node, err)
		}
		for _, entry := range entries {
			if matches, _ := filepath.Match(pattern, entry.Name()); matches { // the patterns are constants
				files = append(files, nodeFile{Node: node, File: filepath.Join(dir, node, entry.Name())})
			}
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no %s for the nodes %q", dir, pattern, nodes)
	}
	return files, nil
}
