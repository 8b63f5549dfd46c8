//go:build !linux

package keysafe

// inMemory reports false. Windows and macOS mount no file system in memory by default, and a RAM disk looks like any
// other disk.
func inMemory(string) (bool, error) { return false, nil }
