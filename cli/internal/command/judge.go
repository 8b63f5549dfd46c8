package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// judging says by what it is judged who may sign a statement: the configuration
// in force on the certified ledger, which takes a connection, or the one that
// founded the network.
type judging struct {
	target
	genesis string
	online  bool
	// configurations is a file that "lacre trust update" wrote.
	configurations string
	// drafted is what the statement's own file proves of the configuration in force; nil if nothing.
	drafted *signers.Basis
}

func (j *judging) flags(c *cobra.Command) {
	j.target.flags(c)
	f := c.Flags()
	f.StringVar(&j.genesis, "genesis", "",
		"file of the network's genesis, which names the keys that may sign (default: the one in the network's directory)")
	f.StringVar(&j.configurations, "configurations", "",
		"file \"configurations\" of a network's directory, which names the keys that came since the genesis")
	f.BoolVar(&j.online, "online", false,
		"check with the configuration in force, read from the certified ledger over a connection")
	alias(f, "online", "follow")
}

// unknownInForce says that the configuration in force could not be read.
type unknownInForce struct{ error }

func (e *unknownInForce) Unwrap() error { return e.error }

// judge is who judges a statement, or several; nil when nothing says who may sign one. The default
// directory counts only if it is of the statement's network. Signatures that other
// projects' tools made get the ledger's form.
func (j *judging) judge(ctx context.Context, all ...*envelope.Envelope) (*signers.Basis, error) {
	basis, named, err := j.founding()
	if err != nil {
		return nil, err
	}
	switch {
	case j.online:
		if basis == nil {
			return nil, usage("--online needs the network's genesis: give --network DIR, " +
				"or --genesis FILE with --server and --spki")
		}
		snapshot, err := j.certified(ctx, basis.Config.NetworkID.String())
		if err == nil {
			err = loadFor(ctx, snapshot, batch.Batch(all).Messages())
		}
		if err != nil {
			return nil, &unknownInForce{err}
		}
		basis = signers.InForce(snapshot)
	default:
		newest, err := j.newest(all)
		if err != nil {
			return nil, err
		}
		if newest != nil && (basis == nil || newest.Supersedes(basis)) {
			basis = newest
		}
	}
	if basis == nil {
		return nil, nil
	}
	for _, e := range all {
		basis.Recognise(e)
	}
	for _, e := range all {
		known, err := basis.Knows(e)
		if reason.Of(err) == reason.WrongNetwork && !named && !j.online {
			return nil, nil
		}
		if err != nil || !known {
			return nil, err
		}
	}
	return basis, nil
}

// newest is what the file of configurations says, or else the statement's own.
func (j *judging) newest(all []*envelope.Envelope) (*signers.Basis, error) {
	if j.configurations == "" || len(all) == 0 {
		return j.drafted, nil
	}
	network, err := batch.NetworkOf(all[0])
	if err != nil {
		return nil, err
	}
	file, err := userfile.Read(j.configurations, governance.MaxBytes)
	if err != nil {
		return nil, err
	}
	given, err := signers.FromHistory(file, network)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", j.configurations, err)
	}
	if j.drafted != nil && j.drafted.Supersedes(given) {
		return j.drafted, nil
	}
	return given, nil
}

// takeNotes keeps who may sign by what the statements' file proves. What it does not prove is left out.
func (j *judging) takeNotes(a *app, b batch.Batch, notes []*batch.Note) {
	for _, n := range notes {
		if n == nil || len(n.Configurations) == 0 {
			continue
		}
		network, err := batch.NetworkOf(b[0])
		if err == nil {
			var basis *signers.Basis
			if basis, err = signers.FromHistory(n.Configurations, network); err == nil {
				basis.AsOf = n.AsOf
				if j.drafted == nil || basis.Supersedes(j.drafted) {
					j.drafted = basis
				}
			}
		}
		if err != nil {
			a.say("warning: what the file says of who may sign proves nothing and was left out: %v", err)
		}
	}
}

// founding is what a genesis file or a network's directory says; nil without either.
// named says that the command line names it.
func (j *judging) founding() (basis *signers.Basis, named bool, err error) {
	if j.genesis != "" {
		basis, err = signers.FromGenesis(j.genesis)
		return basis, true, err
	}
	if j.dir == "" {
		basis, err = signers.FromDirectory(defaultNetworkDir)
		return basis, false, err
	}
	if basis, err = signers.FromDirectory(j.dir); err == nil && basis == nil {
		err = fmt.Errorf("--network %s has no %s: %s", j.dir, founding.GenesisFile, founding.Unjoined(j.dir))
	}
	return basis, true, err
}
