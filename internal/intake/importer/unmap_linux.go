package importer

import (
	bolt "go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// unmapPages drops the database's pages from the process's resident set; they stay in the page cache. The mapping is
// shared and read-only, and the open transaction keeps it in place.
func unmapPages(db *bolt.DB, tx *bolt.Tx) {
	// the call is only advisory
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, db.Info().Data, uintptr(tx.Size()), unix.MADV_DONTNEED)
}
