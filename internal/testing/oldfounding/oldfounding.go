// Package oldfounding lets tests found networks at the record versions that are closed to new networks. Nodes and
// commands must still work on such networks, because earlier releases founded them.
//
// Source: docs/reference/versions.md.
//
// Invariant: only tests call [Allow]. No flag, file or environment variable has the same effect.
package oldfounding

import "sync/atomic"

var allowed atomic.Bool

// Allow lets this process found networks at every record version, until it exits. Child processes are not affected.
func Allow() { allowed.Store(true) }

// Allowed reports whether this process has called [Allow].
func Allowed() bool { return allowed.Load() }
