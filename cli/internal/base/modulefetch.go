package base

import (
	"context"
	"os"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/modulefetch"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// A ModuleFetcher returns the public module with the given digest, or nil if the module cannot be fetched.
type ModuleFetcher func(ctx context.Context, id digest.Digest) []byte

// PublicModules returns a fetcher that asks the endorsers of the network directory, and warns once about each module
// that it cannot fetch. It ignores --as, so that it never receives a withheld module.
func (t *Target) PublicModules(a *App) ModuleFetcher {
	cache, unlistedErr := t.newModuleCache()
	cache.OnFailure = func(id digest.Digest, err error) {
		if unlistedErr != nil {
			a.Say("warning: module %s was not fetched, because no endorser is known: give --network DIR, or download "+
				"/api/modules/%s from the network's web site and give --module FILE", id.Short(), id)
			return
		}
		a.Say("warning: module %s was not fetched; to recompute its results, try again or give --module FILE\n%v",
			id.Short(), err)
	}
	return func(ctx context.Context, id digest.Digest) []byte {
		module, _ := cache.Get(ctx, id) // OnFailure reports the error
		return module
	}
}

// PublicModule returns a built-in module, or fetches a public one as PublicModules does. It prints nothing.
func (t *Target) PublicModule(ctx context.Context, id digest.Digest) ([]byte, error) {
	if module, ok := audit.BuiltIn(id); ok {
		return module, nil
	}
	cache, err := t.newModuleCache()
	if err != nil {
		return nil, err
	}
	return cache.Get(ctx, id)
}

// newModuleCache returns a cache that asks the endorsers of the network directory. If they cannot be listed, it
// returns a cache without endorsers, and the error.
func (t *Target) newModuleCache() (*modulefetch.Cache, error) {
	network := &Target{Dir: t.Dir, Patience: t.Patience} // --server names another kind of node
	endpoints, err := network.Endpoints(recordv1.Role_ROLE_ENDORSER)
	cache := &modulefetch.Cache{}
	for _, endpoint := range endpoints {
		dial := func(ctx context.Context) (grpc.ClientConnInterface, error) {
			return network.Dial(ctx, endpoint, rpcclient.Options{})
		}
		endorser := modulefetch.Endorser{Name: "endorser " + endpoint.Address, Dial: dial}
		cache.Endorsers = append(cache.Endorsers, endorser)
	}
	return cache, err
}

// Modules returns a lookup of the given, the built-in and the public modules. The replay of a data directory is
// offline, so it fetches nothing.
func (r *ReplayRun) Modules(ctx context.Context, a *App, given ModuleSet) func(digest.Digest) ([]byte, bool) {
	if info, err := os.Stat(r.Ledger); err == nil && info.IsDir() {
		return given.FindOrBuiltIn
	}
	fetch := r.PublicModules(a)
	ctx = context.WithoutCancel(ctx) // otherwise an interrupted audit would save the module as unavailable
	return func(id digest.Digest) ([]byte, bool) {
		if module, ok := given.FindOrBuiltIn(id); ok {
			return module, true
		}
		module := fetch(ctx, id)
		return module, module != nil
	}
}

// Lacks reports whether a module is neither in m nor built in, so that it can only have been fetched.
func (m ModuleSet) Lacks(id digest.Digest) bool {
	_, ok := m.FindOrBuiltIn(id)
	return !ok
}
