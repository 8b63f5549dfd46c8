package memlimit

import (
	"runtime/debug"
	"testing"
	"testing/fstest"
)

const (
	version1  = "36 31 0:33 / /cg rw,relatime shared:9 - cgroup cgroup rw,cpu,memory\n"
	version2  = "41 31 0:38 / /cg rw - cgroup2 cgroup2 rw,nsdelegate\n"
	container = `36 31 0:33 /a\134x2db /cg ro - cgroup cgroup rw,memory` + "\n"
	hybrid    = "41 31 0:38 / /unified rw - cgroup2 cgroup2 rw\n" + version1
)

type files map[string]string

func system(mounts, groups string, limits files) fstest.MapFS {
	root := fstest.MapFS{"proc/self/mountinfo": {Data: []byte(mounts)}, "proc/self/cgroup": {Data: []byte(groups)}}
	for name, text := range limits {
		root["cg/"+name] = &fstest.MapFile{Data: []byte(text + "\n")}
	}
	return root
}

func TestCgroupLimit(t *testing.T) {
	for _, c := range []struct {
		name, mounts, groups string
		limits               files
		want                 int64
	}{
		{"no cgroups", "", "", nil, unlimited},
		{"2: none", version2, "0::/a\n", files{"a/memory.max": "max"}, unlimited},
		{"2: own", version2, "0::/a/b:c\n", files{"a/memory.max": "9", "a/b:c/memory.max": "5"}, 5},
		{"2: slice", version2, "0::/a/b\n", files{"a/memory.max": "5", "a/b/memory.max": "max"}, 5},
		{"2: throttled", version2, "0::/a\n", files{"a/memory.max": "9", "a/memory.high": "5"}, 5},
		{"2: container", version2, "0::/\n", files{"memory.max": "5", "a/memory.max": "1"}, 5},
		{"2: outside the namespace", version2, "0::/../a\n", files{"memory.max": "5"}, unlimited},
		{"1: none", version1, "4:memory:/\n", files{"memory.limit_in_bytes": "9223372036854771712"}, unlimited},
		{"1: parent", hybrid, "5:pids:/\n4:cpu,memory:/a/b\n0::/\n", files{"a/memory.limit_in_bytes": "5"}, 5},
		{"1: container", container, `4:memory:/a\x2db`, files{"memory.limit_in_bytes": "5"}, 5},
		{"1: another container", container, `4:memory:/a\x2dbc`, files{"memory.limit_in_bytes": "5"}, unlimited},
		{"1: hidden parent", version1, "4:memory:/\n", files{"memory.stat": "rss 1\nhierarchical_memory_limit 5"}, 5},
	} {
		if got := cgroupLimit(system(c.mounts, c.groups, c.limits)); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

func TestLimitsFollowTheCgroup(t *testing.T) {
	original := allowed
	defer func() { allowed = original }()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct {
		variable             string
		cgroup, before, want int64
		cache                int
	}{
		{"", unlimited, unlimited, unlimited, 100},
		{"", 4 << 30, unlimited, 3 << 30, 100},
		{"", 256 << 20, unlimited, 192 << 20, 25},
		{"", 256 << 20, 128 << 20, 128 << 20, 25},
		{"1GiB", 256 << 20, 1 << 30, 1 << 30, 25},
	} {
		t.Setenv("GOMEMLIMIT", c.variable)
		allowed = func() int64 { return c.cgroup }
		debug.SetMemoryLimit(c.before)
		Apply()
		if got := debug.SetMemoryLimit(-1); got != c.want || Cache(100) != c.cache {
			t.Errorf("%+v: limit %d, cache %d", c, got, Cache(100))
		}
	}
}

func FuzzCgroupLimit(f *testing.F) {
	f.Add(version2, "0::/a\n", "max")
	f.Add(container, `4:memory:/a\x2db`, "268435456")
	f.Fuzz(func(t *testing.T, mounts, groups, limit string) {
		if got := cgroupLimit(system(mounts, groups, files{"memory.max": limit})); got <= 0 {
			t.Errorf("limit %d", got)
		}
	})
}
