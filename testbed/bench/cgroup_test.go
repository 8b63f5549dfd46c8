package bench

import (
	"os"
	"path/filepath"
	"testing"
)

// An ordinary directory imitates each version of the cgroup file system.
func TestACgroupHasItsQuota(t *testing.T) {
	for marker, file := range map[string]string{
		"cpu/cpu.cfs_quota_us": "cpu.cfs_quota_us",
		"cgroup.controllers":   "cpu.max",
	} {
		root := t.TempDir()
		if _, err := newCgroup(root, 0.1); err == nil {
			t.Error("a cgroup was created without a controller")
		}
		path := filepath.Join(root, marker)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		group, err := newCgroup(root, 0.1)
		if err != nil {
			t.Fatal(err)
		}
		if quota, err := os.ReadFile(filepath.Join(string(group), file)); string(quota) != "10000" {
			t.Errorf("%s is %q (%v), want 10000", file, quota, err)
		}
	}
}
