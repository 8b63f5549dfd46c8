package founding

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/internal/companion"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/public"
)

// A companionUpdate applies a change of the address book to the configurations of companions.
type companionUpdate struct {
	book           *Book
	before, wanted []Node // as for Book.rewrite
	fromLedger     bool   // the keys in book were just read from the ledger
}

// rewrites returns the new content of each configuration in dir that must change.
func (u companionUpdate) rewrites(dir string) (files []file, changed []Learnt, err error) {
	for _, path := range companion.Configs(dir, u.book.NetworkID) {
		text, err := config.Read(path)
		if err != nil {
			return nil, nil, err
		}
		id := filepath.Base(filepath.Dir(path))
		service, err := serviceconfig.Detect(text)
		if err != nil && slices.Contains(companion.Names, id) {
			return nil, nil, fmt.Errorf("configuration %s: %w", path, err)
		}
		name, isCompanion := companion.ByService[service]
		if !isCompanion {
			continue
		}
		updated, err := u.reconfigure(name, text)
		if err != nil {
			return nil, nil, fmt.Errorf("configuration %s: %w", path, err)
		}
		if updated != nil {
			files = append(files, file{path: path, content: updated})
			changed = append(changed, Learnt{ID: id, Config: path, Program: companion.Programs[name]})
		}
	}
	return files, changed, nil
}

// reconfigure returns a companion's updated configuration, or nil if nothing changes.
func (u companionUpdate) reconfigure(name string, text []byte) ([]byte, error) {
	settings := companion.Empty(name)
	if err := config.Decode(text, settings); err != nil {
		return nil, err
	}
	if !companion.Follows(settings, u.book.NetworkID) {
		return nil, nil
	}
	was, err := config.Example(settings)
	if err != nil {
		return nil, err
	}
	ledger := companion.Ledger(settings)
	ledger.Replicas = u.endpoints(recordv1.Role_ROLE_REPLICA, ledger.Replicas)
	if site, ok := settings.(*public.Config); ok && len(site.Endorsers) > 0 { // an empty list disables the feature
		site.Endorsers = u.endorsers(site.Endorsers)
	}
	updated, err := config.Example(settings)
	if err != nil || bytes.Equal(updated, was) {
		return nil, err
	}
	if !bytes.Equal(text, was) {
		updated = edited(companion.Empty(name), text, was, updated)
	}
	return updated, config.Validate(settings)
}

func (u companionUpdate) endorsers(list []public.Endorser) (updated []public.Endorser) {
	var endpoints []follower.Endpoint
	for _, e := range list {
		endpoints = append(endpoints, follower.Endpoint{Address: e.Address, SPKI: e.SPKI})
	}
	for _, e := range u.endpoints(recordv1.Role_ROLE_ENDORSER, endpoints) {
		updated = append(updated, public.Endorser{Address: e.Address, SPKI: e.SPKI})
	}
	return updated
}

// endpoints updates a list of the nodes with a role. A configuration that was written by hand may have missed earlier
// changes, so an entry with an unknown key stands for the node at its address.
func (u companionUpdate) endpoints(role recordv1.Role, list []follower.Endpoint) []follower.Endpoint {
	known := slices.Concat(u.before, u.book.Nodes)
	for i := range list {
		e := &list[i]
		at := slices.IndexFunc(known, func(n Node) bool { return n.SPKI == digest.Typed(e.SPKI) })
		if at < 0 && u.fromLedger {
			at = slices.IndexFunc(known, func(n Node) bool { return n.Role == role && n.Address == e.Address })
		}
		if at >= 0 {
			e.SPKI = known[at].SPKI
		}
	}
	return u.book.endpoints(role, list, u.before, u.wanted)
}
