package bench

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

const (
	cgroupRoot   = "/sys/fs/cgroup"
	periodMicros = 100_000 // the kernel's default period of a CPU quota
	minQuota     = 0.01    // in cores; the kernel requires 1 ms in each period
	maxQuota     = 1024
)

// cgroup is the directory of a control group with a CPU quota (cgroups(7)).
type cgroup string

// newCgroup creates a control group that may use the given number of cores. It uses version 1 if the CPU controller
// is mounted below root, and version 2 otherwise.
func newCgroup(root string, cores float64) (cgroup, error) {
	parent := filepath.Join(root, "cpu")
	file := "cpu.cfs_quota_us"
	if _, err := os.Stat(filepath.Join(parent, file)); err != nil {
		parent = root
		file = "cpu.max" // a single number sets the quota and keeps the period
		if _, err := os.Stat(filepath.Join(root, "cgroup.controllers")); err != nil {
			err = fmt.Errorf("%s has no CPU controller of cgroup version 1 or 2", root)
			return "", remedy.With(err, "mount the cgroup file system, or run without a CPU quota")
		}
	}
	dir, err := os.MkdirTemp(parent, "lacre-bench-")
	if err != nil {
		err = fmt.Errorf("create a cgroup: %w", err)
		return "", remedy.With(err, "run as root with a writable "+root+", or run without a CPU quota")
	}
	group := cgroup(dir)
	quota := strconv.FormatFloat(cores*periodMicros, 'f', 0, 64)
	if err := os.WriteFile(filepath.Join(dir, file), []byte(quota), 0o600); err != nil {
		err = errors.Join(fmt.Errorf("set a CPU quota of %g cores: %w", cores, err), group.remove())
		return "", remedy.With(err, "choose a quota within that of "+parent+
			"; with cgroup version 2, also write +cpu to its cgroup.subtree_control")
	}
	return group, nil
}

// command returns a command that joins the group and then executes a program, so that the program can read its quota
// when it starts.
func (g cgroup) command(program []string) *exec.Cmd {
	args := append([]string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, string(g)}, program...)
	return exec.Command("/bin/sh", args...) //nolint:gosec,noctx // our own program, which the fleet stops.
}

// remove removes the group, whose processes must have ended.
func (g cgroup) remove() error { return os.Remove(string(g)) }
