package daemon

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"

	"github.com/lacre-metrology/lacre/internal/system/memlimit"
)

// TuneMemory tunes allocation and garbage collection. A service's live heap is tens of megabytes, and each batch
// produces about as much garbage.
func TuneMemory() {
	if memlimit.Runtime() >= softLimit { // huge pages can keep that much resident, even if Go has released parts
		hugePages()
	}
	collectRarely()
	memlimit.Apply()
	if os.Getenv("GOMEMLIMIT") == "" && debug.SetMemoryLimit(-1) == memlimit.Runtime() { // the program set no lower one
		limitMemory()
	}
	if !strings.Contains(os.Getenv("GODEBUG"), "memprofilerate=") {
		runtime.MemProfileRate = profiledBytes
	}
}

// profiledBytes is the sampling interval of the heap profile. Go's default is 512 KiB. A service under load
// allocates several gigabytes a second, so the default would sample nearly every buffer. To find a leak, start the
// service with GODEBUG=memprofilerate=65536.
const profiledBytes = 16 << 20

// gcPercent lets the heap grow to five times the live data before a collection. A service has little live data and
// much garbage, so Go's default of 100 would collect many times a second and take a sixth of the CPU. Other values
// were measured with `lacre bench`:
//
//   - at three times the live data, marking costs as much as is saved in page faults, and tail latency is worse;
//   - three and a half times serves clients as fast with 30 % less memory, but a replica that is fed ten million
//     measurements slows down by 12 % instead of 7 %;
//   - at eight times or more, the heap grows into untouched pages, each of which causes a page fault, and
//     throughput drops by 5 to 15 %.
//
// To use less memory on a small machine, set GOGC and GOMEMLIMIT. See also softLimit.
const gcPercent = 400

// collectRarely applies gcPercent, unless GOGC is set in the environment. GOMEMLIMIT works as in any Go program.
func collectRarely() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}

// softLimit is the memory above which a service collects earlier than gcPercent allows. The caches of a service that
// handles a million meters hold several hundred megabytes, and five times that is more than a node should take.
const softLimit = 1 << 30

// limitFor returns the memory limit for a process that needs the given bytes for its live heap and stacks. The limit
// is always well above that need, because a process that is close to its limit does little else than collect.
func limitFor(needed uint64) int64 { return max(softLimit, int64(min(needed, math.MaxInt64/2))*2) }

// limitMemory applies limitFor now and after every collection, within what the cgroup allows.
func limitMemory() {
	used := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(used)
	needed := used[0].Value.Uint64() + used[1].Value.Uint64()
	debug.SetMemoryLimit(min(limitFor(needed), memlimit.Runtime()))
	runtime.AddCleanup(new(*byte), func(struct{}) { limitMemory() }, struct{}{}) // the next collection frees the pointer
}
