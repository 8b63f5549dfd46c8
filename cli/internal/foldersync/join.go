package foldersync

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/remedy"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file leads a new machine to a running network: that of an organisation that joins (advanceJoin), or one that
// replaces a lost machine (findNetwork).

// errNoWayIn reports that no address file leads to the network.
var errNoWayIn = remedy.With(errors.New("no address file in the folder leads to a replica of the network"),
	`ask another organisation to run "lacre network sync", and check that this machine can reach its replica`)

// isJoining reports whether the organisation, which has no network yet, joins a running one instead of founding one.
func (s *Run) isJoining(signedDraft *founding.Draft) bool {
	hasOwnKey := func(draft *founding.Draft) bool {
		return slices.ContainsFunc(draft.Members, func(m *founding.Member) bool {
			return m.RootKey == s.dir.member.RootKey
		})
	}
	return signedDraft == nil && len(s.folder.addressFiles) > 0 &&
		!slices.ContainsFunc(s.folder.foundingDrafts, hasOwnKey)
}

// advanceJoin lets the signer choose the change that adds the organisation, installs the network of that change, and
// signs it. The fingerprint covers the network's id, against which everything else is verified.
func (s *Run) advanceJoin(ctx context.Context) error {
	organisation := s.dir.organisation()
	invitations := s.folder.changesNaming(organisation)
	if len(invitations) == 0 && s.request.Fingerprint == "" {
		s.await(`a change that adds you, which a member drafts with "lacre network change draft --add-organisation"`)
		return nil
	}
	invitation, err := chooseDraft(s.user, s.request.Fingerprint, invitations, (*envelope.Envelope).Digest,
		s.showInvitation)
	if err != nil {
		return err
	}
	if invitation == nil {
		s.await("your signature")
		return nil
	}
	config, err := drafting.ConfigurationOf(invitation)
	if err != nil {
		return err
	}
	entry := (&state.Config{Message: config}).Organisation(organisation)
	if !bytes.Equal(entry.GetRootKey(), s.dir.member.RootKey.Bytes()) {
		return &drafting.MismatchError{Err: fmt.Errorf("not signed: the draft lacks your root key, so someone else "+
			"appears in it as %s. Tell the other organisations not to sign it", organisation)}
	}

	if err := s.installRunningNetwork(ctx, hex.EncodeToString(config.GetHeader().GetNetworkId())); err != nil {
		return err
	}
	s.request.Fingerprint = drafting.Fingerprint(invitation.Digest()) // the signer has just entered it
	return s.advanceChanges(ctx, nil)
}

// showInvitation prints the whole configuration, because all of it is new to a joining organisation.
func (s *Run) showInvitation(invitation *envelope.Envelope) error {
	text, err := statement.Text(invitation)
	if err != nil {
		return err
	}
	return s.user.Print(nil, "By signing, you join a network with this configuration:\n"+text)
}

// installRunningNetwork sets up the organisation's nodes from the first authentic address file of a network.
func (s *Run) installRunningNetwork(ctx context.Context, networkID string) error {
	adminPorts, err := s.request.AdminPorts()
	if err != nil {
		return err
	}
	for _, file := range s.folder.addressFilesOf(networkID) {
		book := file.Book
		network, err := founding.FromGenesis(file.Genesis, &book)
		if err != nil {
			continue
		}
		ledger, err := s.readLedgerViewAt(ctx, file, network.Trust)
		if err != nil {
			s.user.Say("skipped an address file: %v", err) // it may be old or forged
			continue
		}
		for _, node := range s.dir.member.Nodes {
			if registered, used := ledger.node(node.ID); used && registered.SPKI != node.SPKI {
				return remedy.With(fmt.Errorf("not signed: the ledger already has another node %s", node.ID),
					`run "lacre init" in an empty directory, name each node as ID=HOST, and ask for a new draft`)
			}
		}
		hasEnded := func(node founding.Node) bool { return !ledger.isActive(node.ID) }
		book.Nodes = slices.DeleteFunc(slices.Clone(book.Nodes), hasEnded)

		// The plan is written first, because a directory with a network never gets here again.
		s.plan.add(s.dir.member, nil)
		if err := s.dir.writePlan(s.plan); err != nil {
			return err
		}
		if err := s.dir.admitServices(); err != nil {
			return err
		}
		return network.Follow(s.dir.path, adminPorts)
	}
	return errors.Join(ctx.Err(), errNoWayIn)
}

// findNetwork reads the ledger and updates the directory, even if none of the directory's replicas is left.
func (s *Run) findNetwork(ctx context.Context) error {
	var err error
	s.ledger, err = readLedgerView(ctx, s.desk.Ledger)
	if s.desk.Ledger.Unreached(err) {
		if err := s.learnFromAddressFiles(ctx); err != nil {
			return err
		}
		s.ledger, err = readLedgerView(ctx, s.desk.Ledger)
	}
	if err != nil {
		return err
	}
	return s.updateDirectory(ctx)
}

// learnFromAddressFiles updates the directory through the replicas of the first authentic address file.
func (s *Run) learnFromAddressFiles(ctx context.Context) error {
	book, err := founding.ReadBook(s.dir.path)
	if err != nil {
		return err
	}
	trusted, err := change.ReadTrust(s.dir.pathOf(founding.TrustFile))
	if err != nil {
		return err
	}
	for _, file := range s.folder.addressFilesOf(book.NetworkID) {
		s.ledger, err = s.readLedgerViewAt(ctx, file, trusted)
		if err == nil {
			return s.updateDirectory(ctx)
		}
		s.user.Say("skipped an address file: %v", err)
	}
	return errors.Join(ctx.Err(), errNoWayIn)
}
