//go:build !race

package daemon

import "math"

// hugeHeapBytes is how much of the heap is on huge pages. It costs address space, not memory. The rest of a larger
// heap is on small pages.
const hugeHeapBytes = min(1<<30, math.MaxInt/16+1) // 128 MiB on a 32-bit system
