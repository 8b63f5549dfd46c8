package base

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
)

// invocation is the state that the copies of one command's Target share. A nil invocation keeps and prints nothing.
type invocation struct {
	stderr func() io.Writer

	mu       sync.Mutex
	networks map[string]*view.Network
	saidAsOf bool
}

// network returns what the command has verified through a list of replicas, so that it surveys them only once and
// never reads an older ledger than before.
func (i *invocation) network(endpoints []Endpoint, config view.Config) *view.Network {
	if i == nil {
		return view.New(config)
	}
	var pinned digest.Digest
	if config.Trust != nil {
		pinned = config.Trust.Digest()
	}
	key := fmt.Sprint(endpoints, pinned, config.NetworkID)

	i.mu.Lock()
	defer i.mu.Unlock()
	if i.networks[key] == nil {
		i.networks[key] = view.New(config)
	}
	return i.networks[key]
}

// sayAsOf states the time and the newest block of an old source, once for each command.
func (i *invocation) sayAsOf(asOf time.Time, height uint64) {
	if i == nil {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.saidAsOf {
		return
	}
	i.saidAsOf = true
	text := escape.Sprintf("as of %s (block %d): the source has no later certificate, so anything later is unknown\n",
		notation.Second(asOf.UnixNano()), height)
	io.WriteString(i.stderr(), text) //nolint:errcheck // as in App.Say.
}
