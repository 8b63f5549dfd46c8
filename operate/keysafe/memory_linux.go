package keysafe

import "golang.org/x/sys/unix"

// inMemory reports whether path is on a tmpfs or a ramfs, which loses its files at a reboot.
func inMemory(path string) (bool, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(path, &stat); err != nil {
		return false, err
	}
	kind := uint32(stat.Type) // the field is signed on 32-bit systems
	return kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC, nil
}
