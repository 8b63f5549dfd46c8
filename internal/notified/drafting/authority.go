package drafting

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Authority names the sources of the configuration that determines who may sign.
type Authority struct {
	// Founding, if not nil, returns the configuration from a genesis file or a network's directory, or nil if there is
	// neither. named is false if the user did not choose it; it is then ignored for another network's statements.
	Founding func() (basis *signers.Basis, named bool, err error)
	// Configurations is a file with the configurations since the genesis. It may be empty.
	Configurations string
	// Online selects the configuration in force on the certified ledger, which needs a connection.
	Online bool
}

func (a Authority) founding() (basis *signers.Basis, named bool, err error) {
	if a.Founding == nil {
		return nil, false, nil
	}
	return a.Founding()
}

// An UnknownInForceError reports that the configuration in force could not be read.
type UnknownInForceError struct{ Err error }

func (e *UnknownInForceError) Error() string { return e.Err.Error() }
func (e *UnknownInForceError) Unwrap() error { return e.Err }

// Signers returns the configuration that determines who may sign statements, or nil if none is known. It converts
// signatures that other projects' tools made to the ledger's form.
func (d *Desk) Signers(ctx context.Context, all ...*envelope.Envelope) (*signers.Basis, error) {
	return d.basisFor(ctx, nil, all)
}

// basisFor is like Signers, but also considers the given configuration, which the statements' own file proves.
func (d *Desk) basisFor(ctx context.Context, drafted *signers.Basis, all batch.Batch) (*signers.Basis, error) {
	basis, named, err := d.Authority.founding()
	if err != nil {
		return nil, err
	}
	switch {
	case d.Authority.Online:
		if basis == nil {
			return nil, wrong("online", "--online needs the network's genesis: give --network DIR, "+
				"or --genesis FILE with --server and --spki")
		}
		snapshot, err := d.Network.Certified(ctx, basis.Config.NetworkID.String())
		if err == nil {
			err = loadFor(ctx, snapshot, all.Messages())
		}
		if err == nil {
			basis, err = d.inForceFor(ctx, snapshot, all)
		}
		if err != nil {
			return nil, &UnknownInForceError{err}
		}
	default:
		newest, err := d.Authority.newest(drafted, all)
		if err != nil {
			return nil, err
		}
		if newest != nil && (basis == nil || newest.Supersedes(basis)) {
			basis = newest
		}
		if drafted != nil {
			basis.Hints = drafted.Hints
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
		if reason.Of(err) == reason.WrongNetwork && !named && !d.Authority.Online {
			return nil, nil
		}
		if err != nil || !known {
			return nil, err
		}
	}
	return basis, nil
}

// newest returns the newer of the given configuration and the last configuration in the file a.Configurations.
func (a Authority) newest(drafted *signers.Basis, all batch.Batch) (*signers.Basis, error) {
	if a.Configurations == "" || len(all) == 0 {
		return drafted, nil
	}
	network, err := batch.NetworkOf(all[0])
	if err != nil {
		return nil, err
	}
	file, err := userfile.Read(a.Configurations, governance.MaxBytes)
	if err != nil {
		return nil, err
	}
	given, err := signers.FromHistory(file, network)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a.Configurations, err)
	}
	if drafted != nil && drafted.Supersedes(given) {
		return drafted, nil
	}
	return given, nil
}

// provenBy returns the newest configuration that the notes of a file prove, or nil. It warns of invalid proofs.
func (d *Desk) provenBy(b batch.Batch, notes []*batch.Note) (newest *signers.Basis) {
	for _, n := range notes {
		if n == nil || len(n.Configurations) == 0 {
			continue
		}
		network, err := batch.NetworkOf(b[0])
		if err == nil {
			var basis *signers.Basis
			if basis, err = signers.FromHistory(n.Configurations, network); err == nil {
				basis.AsOf = n.AsOf
				if newest == nil || basis.Supersedes(newest) {
					newest = basis
				}
			}
		}
		if err != nil {
			d.note(warn.NotChecked+"ignoring the file's invalid proof of who may sign: %v", err)
		}
	}
	if newest != nil {
		newest.Hints = &signers.Hints{}
		for i, n := range notes[:min(len(notes), len(b))] {
			if n != nil {
				(*newest.Hints)[b[i].Digest()] = signers.Hint{Responsible: n.Responsible, Authorities: n.Authorities,
					Doubters: n.Doubters}
			}
		}
	}
	return newest
}

// Pending lists the statements of a folder with their signatures and the next step. With Authority.Online it also
// compares them with the ledger.
func (d *Desk) Pending(ctx context.Context, folder *batch.Folder) ([]*batch.Pending, error) {
	var certified *follower.Snapshot
	place := func(*envelope.Envelope) (string, error) { return batch.PlaceUnknown, nil }
	if d.Authority.Online && len(folder.Files) > 0 {
		ledger, chronicle, err := d.followSubjects(ctx, folder)
		if err != nil {
			return nil, err
		}
		certified = ledger
		on := func(subject string) []receipt.Stated { return chronicle.On(subject, ledger.Head().Height) }
		place = func(e *envelope.Envelope) (string, error) { return batch.PlaceOn(ledger, on, e) }
	}
	return folder.Pending(func(f batch.Found) (*batch.Judge, error) {
		var basis *signers.Basis
		var err error
		if certified != nil {
			basis, err = d.inForceFor(ctx, certified, f.Batch)
		} else {
			basis, err = d.basisFor(ctx, d.provenBy(f.Batch, f.Notes), f.Batch)
		}
		if err != nil {
			d.note("%s: %v", f.Path, err)
		}
		return &batch.Judge{Place: place, Parties: func(e *envelope.Envelope) ([]state.Party, error) {
			if basis == nil {
				return nil, nil
			}
			parties, err := basis.Parties(e)
			if err == nil {
				return parties, nil
			}
			d.note("%s: %v", f.Path, err) // such as a signature by a key that may not sign
			if basis.Certified == nil || len(e.Signatures) > 0 {
				return nil, nil
			}
			// An authority can suspend after the body has left. Substitutes returns it even with that refusal.
			parties, err = state.Substitutes(basis.Certified, basis.Config, e)
			if err != nil && reason.Of(err) == "" {
				d.note("%s: cannot check whether another party may sign: %v", f.Path, err)
			}
			return parties, nil
		}}, nil
	})
}

// followSubjects reads the certified ledger, with all statements on the subjects of a folder.
func (d *Desk) followSubjects(ctx context.Context, folder *batch.Folder) (*follower.Snapshot, *history.Chronicle,
	error) {
	var subjects []string
	for _, f := range folder.Files {
		for _, e := range f.Batch {
			subject, err := state.SubjectOf(e)
			if err != nil {
				return nil, nil, err
			}
			subjects = append(subjects, subject)
		}
	}
	network, err := batch.NetworkOf(folder.Files[0].Batch[0])
	if err != nil {
		return nil, nil, err
	}
	chronicle := history.NewChronicle(history.NoRecord, subjects...)
	ledger, err := d.Network.Certified(ctx, network.String(), chronicle)
	if err != nil {
		return nil, nil, err
	}
	for _, f := range folder.Files {
		if err := loadFor(ctx, ledger, f.Batch.Messages()); err != nil {
			return nil, nil, err
		}
	}
	return ledger, chronicle, nil
}
