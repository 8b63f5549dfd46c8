package statements

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// Judging selects the configuration that determines who may sign a statement: the one in force on the certified
// ledger, which needs a connection, or the genesis configuration.
type Judging struct {
	base.Target
	genesis string
	online  bool
	// configurations is a file that "lacre trust update" wrote.
	configurations string
}

// Flags declares --genesis, --configurations, --online and the flags of base.Target.
func (j *Judging) Flags(c *cobra.Command) {
	j.Target.Flags(c)
	f := c.Flags()
	f.StringVar(&j.genesis, "genesis", "",
		"`file` of the genesis, which names the keys that may sign (default: the one in the network directory)")
	f.StringVar(&j.configurations, "configurations", "",
		"the `file` \"configurations\" from a network directory, which lists keys added since the genesis")
	f.BoolVar(&j.online, "online", false,
		"check against the configuration in force on the certified ledger (needs a connection)")
	base.IgnoredWith(c, "online", "configurations")
}

// Desk returns a desk that uses the flags to determine who may sign, and that talks to the user on stderr.
func (j *Judging) Desk(a *base.App, answers Answered) *drafting.Desk {
	desk := j.desk(terminal{a, answers})
	desk.CarryDoubts = answers.carryDoubts
	return desk
}

func (j *Judging) desk(user drafting.User) *drafting.Desk {
	desk := j.Target.Desk(user)
	desk.Authority = drafting.Authority{Founding: j.founding, Configurations: j.configurations, Online: j.online}
	return desk
}

// Judge returns the configuration that determines who may sign statements; see [drafting.Desk.Signers].
func (j *Judging) Judge(ctx context.Context, all ...*envelope.Envelope) (*signers.Basis, error) {
	return j.desk(nil).Signers(ctx, all...)
}

// founding returns the signers from a genesis file or network directory, or nil if there is neither. The second result
// reports whether the user chose the source, with a flag or with LACRE_NETWORK.
func (j *Judging) founding() (basis *signers.Basis, named bool, err error) {
	if j.genesis != "" {
		basis, err = signers.FromGenesis(j.genesis)
		return basis, true, err
	}
	if j.Dir == "" {
		basis, err = signers.FromDirectory(base.DefaultNetworkDir)
		return basis, false, err
	}
	if basis, err = signers.FromDirectory(j.Dir); err == nil && basis == nil {
		source := "--network "
		if j.Dir == os.Getenv(base.NetworkVariable) {
			source = base.NetworkVariable + "="
		}
		err = fmt.Errorf("%s has no %s: %s", source+j.Dir, founding.GenesisFile, founding.Unjoined(j.Dir))
	}
	return basis, true, err
}
