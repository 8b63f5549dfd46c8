package operator

import (
	"io/fs"
	"os"
	"path/filepath"
)

func (s *syncing) at(name string) string { return filepath.Join(s.from.Dir, name) }

func (s *syncing) glob(pattern string) []string {
	names, _ := fs.Glob(os.DirFS(s.from.Dir), pattern) // the patterns are well formed
	for i, name := range names {
		names[i] = s.at(name)
	}
	return names
}
