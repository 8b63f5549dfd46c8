package service

import (
	"os"
	"testing"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

func TestB6_NothingIsStoredFromRetiredKeys(t *testing.T) {
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.Do(func(n *statetest.Network) { w.must(os.WriteFile(w.config.Trust, n.RetiredTrust().Bytes(), 0o600)) })
	w.start().says(trust.ErrReplaced.Error())
	w.db.Want("SELECT blocks FROM mirror", "0")
}
