// Package companion locates the configurations of the processes that follow the ledger but are not registered on it:
// the web site, the mirror and the feeder.
//
// Source: deploy/systemd, whose units fix the paths.
//
// Invariants:
//   - It changes no file.
package companion

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/services/mirror"
	"github.com/lacre-metrology/lacre/services/public"
)

// The names of the companions.
const (
	Site   = "site"
	Mirror = "mirror"
	Feeder = "feeder"
)

// Names lists the companions.
var Names = []string{Site, Mirror, Feeder}

// ByService maps the name of a service, as serviceconfig.Detect returns it, to the name of a companion.
var ByService = map[string]string{"public": Site, "mirror": Mirror, "feeder": Feeder}

// Programs maps each companion to the program that runs it.
var Programs = map[string]string{Site: "lacre-public", Mirror: "lacre-mirror", Feeder: "lacre witness feed"}

const configFile = "config.yaml"

// Dir returns the directory that "lacre init" gives to a companion in the network directory dir.
func Dir(dir, name string) string {
	if name == Feeder {
		return filepath.Join(dir, name)
	}
	return filepath.Join(dir, "nodes", name)
}

// Path returns the path of the configuration in Dir.
func Path(dir, name string) string { return filepath.Join(Dir(dir, name), configFile) }

// Command returns the command line that runs a companion with the configuration at path.
func Command(name, path string) string { return Programs[name] + " --config " + shell.Path(path) }

// Unit returns the systemd unit that runs a companion with the configuration at path.
func Unit(name, path string) string {
	home := filepath.Dir(path)
	isInstance := name == Site || name == Mirror && filepath.Base(filepath.Dir(home)) != "nodes"
	if isInstance {
		return Programs[name] + "@" + filepath.Base(home)
	}
	return "lacre-" + name
}

// Empty returns a pointer to an empty configuration of a companion.
func Empty(name string) any {
	switch name {
	case Site:
		return new(public.Config)
	case Mirror:
		return new(mirror.Config)
	}
	return new(feeder.ServiceConfig)
}

// Ledger returns the section "ledger" of a configuration that Empty returned.
func Ledger(settings any) *follower.Config {
	switch c := settings.(type) {
	case *public.Config:
		return &c.Ledger
	case *mirror.Config:
		return &c.Ledger
	case *feeder.ServiceConfig:
		return &c.Ledger
	}
	return nil
}

// Configs returns the paths of all configurations that belong to the network directory dir, including those of nodes.
// The unit lacre-mirror@NAME has its files beside dir, in DIR-mirror/NAME. Such a mirror is listed only if it follows
// the network with the given id.
func Configs(dir, networkID string) []string {
	paths := glob(dir, "nodes/*/"+configFile)
	paths = append(paths, glob(dir, Feeder+"/"+configFile)...)
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return paths
	}
	for _, path := range glob(absolute+"-mirror", "*/"+configFile) {
		var c mirror.Config
		_ = config.Load(path, &c) // the caller reports an invalid file of this network
		if Follows(&c, networkID) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Follows reports whether a configuration that Empty returned names the network with the given id.
func Follows(settings any, networkID string) bool {
	return digest.Typed(Ledger(settings).NetworkID) == networkID
}

func glob(dir, pattern string) []string {
	paths, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are well formed
	for i, name := range paths {
		paths[i] = filepath.Join(dir, name)
	}
	return paths
}
