//go:build unix

package portable

import "os"

// share lets other users read a file.
func share(path string) error { return os.Chmod(path, 0o640) }
