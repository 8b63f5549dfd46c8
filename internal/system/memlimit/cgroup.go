package memlimit

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// cgroupLimit returns the lowest memory limit of this process's cgroup and its ancestors, or unlimited.
func cgroupLimit(root fs.FS) int64 {
	limit := int64(unlimited)
	groups := ownGroups(root)
	for line := range strings.Lines(read(root, "/proc/self/mountinfo")) {
		m, ok := parseMount(line)
		if !ok {
			continue
		}
		for _, dir := range m.directories(groups[m.fileSystem]) {
			limit = min(limit, limitIn(root, dir))
		}
	}
	return limit
}

// ownGroups returns this process's memory cgroups, by the name of their file system.
func ownGroups(root fs.FS) map[string]string {
	groups := map[string]string{}
	for line := range strings.SplitSeq(read(root, "/proc/self/cgroup"), "\n") {
		fields := strings.SplitN(line, ":", 3) // hierarchy, controllers, path
		switch {
		case len(fields) < 3:
		case fields[0] == "0":
			groups["cgroup2"] = fields[2]
		case namesMemory(fields[1]):
			groups["cgroup"] = fields[2]
		}
	}
	return groups
}

func namesMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

// mount is a mounted hierarchy of cgroups.
type mount struct {
	fileSystem string
	group      string // the cgroup at the mount point
	point      string
}

// parseMount parses a line of mountinfo, and reports whether the mount can contain memory limits.
func parseMount(line string) (mount, bool) {
	before, after, _ := strings.Cut(line, " - ")
	place := strings.Fields(before) // id, parent, device, root, mount point, ...
	kind := strings.Fields(after)   // file system, source, options
	if len(place) < 5 || len(kind) < 2 {
		return mount{}, false
	}
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\134`, `\`).Replace
	m := mount{fileSystem: kind[0], group: unescape(place[3]), point: unescape(place[4])}
	return m, m.fileSystem == "cgroup2" || m.fileSystem == "cgroup" && namesMemory(kind[len(kind)-1])
}

// directories returns the directories of a cgroup and its visible ancestors, or nil if the mount does not contain it.
func (m mount) directories(group string) []string {
	below, inside := strings.CutPrefix(group+"/", strings.TrimSuffix(m.group, "/")+"/")
	if group == "" || !inside || strings.HasPrefix(below, "../") {
		return nil
	}
	dirs := []string{m.point}
	for dir := path.Clean("/" + below); dir != "/"; dir = path.Dir(dir) {
		dirs = append(dirs, path.Join(m.point, dir))
	}
	return dirs
}

// limitIn returns the lowest limit that a cgroup's directory states. Version 1 also states the limit that the cgroup
// inherits, which a container cannot see otherwise.
func limitIn(root fs.FS, dir string) int64 {
	_, inherited, _ := strings.Cut(read(root, dir+"/memory.stat"), "hierarchical_memory_limit ")
	limit := parseLimit(inherited)
	for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
		limit = min(limit, parseLimit(read(root, path.Join(dir, name))))
	}
	return limit
}

// parseLimit parses the first line of text. For no limit, version 2 writes "max", and version 1 a number near 2^63.
func parseLimit(text string) int64 {
	line, _, _ := strings.Cut(text, "\n")
	limit, err := strconv.ParseInt(line, 10, 64)
	if err != nil || limit <= 0 || limit > unlimited/2 {
		return unlimited
	}
	return limit
}

// read returns a file's text, or "" if the file is unreadable, as on a system without cgroups.
func read(root fs.FS, name string) string {
	content, err := fs.ReadFile(root, strings.TrimPrefix(name, "/"))
	if err != nil {
		return ""
	}
	return string(content)
}
