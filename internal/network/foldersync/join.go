package foldersync

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file leads a new organisation to a running network. A member drafts the change that adds it. Once it has
// installed the network of that change, it continues like any other signer.

// errNoWayIn reports that no address file leads to the network.
var errNoWayIn = remedy.With(errors.New("no address file in the folder leads to a replica of the network"),
	`ask another organisation to run "lacre network sync", and check that this machine can reach its replica`)

// isJoining reports whether the organisation, which has no network yet, joins a running one instead of founding one.
func (r *Run) isJoining(signedDraft *founding.Draft) bool {
	hasOwnKey := func(draft *founding.Draft) bool {
		return slices.ContainsFunc(draft.Members, func(m *founding.Member) bool {
			return m.RootKey == r.dir.member.RootKey
		})
	}
	return signedDraft == nil && len(r.folder.addressFiles) > 0 &&
		!slices.ContainsFunc(r.folder.foundingDrafts, hasOwnKey)
}

// advanceJoin lets the signer choose the change that adds the organisation, installs the network of that change, and
// signs it. The fingerprint covers the network's id, against which everything else is verified.
func advanceJoin(ctx context.Context, r *Run, request Request) error {
	organisation := r.dir.organisation()
	invitations := r.folder.changesNaming(organisation)
	if len(invitations) == 0 && request.Fingerprint == "" {
		r.await(`a change that adds you, which a member drafts with "lacre network change draft --add-organisation"`)
		return nil
	}

	show := func(invitation *envelope.Envelope) error { return showInvitation(r.user, invitation) }
	invitation, err := chooseDraft(r.user, request.Fingerprint, invitations, (*envelope.Envelope).Digest, show)
	if err != nil {
		return err
	}
	if invitation == nil {
		r.await("your signature")
		return nil
	}

	config, err := configdiff.ConfigurationOf(invitation)
	if err != nil {
		return err
	}
	entry := (&state.Config{Message: config}).Organisation(organisation)
	if !bytes.Equal(entry.GetRootKey(), r.dir.member.RootKey.Bytes()) {
		return &usererr.MismatchError{Err: fmt.Errorf("not signed: the draft lacks your root key, so someone else "+
			"appears in it as %s. Tell the other organisations not to sign it", organisation)}
	}

	networkID := hex.EncodeToString(config.GetHeader().GetNetworkId())
	if err := installRunningNetwork(ctx, r, request, networkID); err != nil {
		return err
	}
	entered := fingerprint.Of(invitation.Digest()) // the signer has just entered it
	return advanceChange(ctx, r, entered, nil)
}

// showInvitation prints the whole configuration, because all of it is new to a joining organisation.
func showInvitation(user User, invitation *envelope.Envelope) error {
	text, err := statement.Text(invitation)
	if err != nil {
		return err
	}
	return user.Print(nil, "By signing, you join a network with this configuration:\n"+text)
}

// installRunningNetwork sets up the organisation's nodes from the first authentic address file of a network.
func installRunningNetwork(ctx context.Context, r *Run, request Request, networkID string) error {
	adminPorts, err := request.AdminPorts()
	if err != nil {
		return err
	}
	for _, file := range r.folder.addressFilesOf(networkID) {
		book := file.Book
		network, err := founding.FromGenesis(file.Genesis, &book)
		if err != nil {
			continue
		}
		ledger, err := readLedgerViewAt(ctx, r.desk, file, network.Trust)
		if err != nil {
			r.user.Say("skipped an address file: %v", err) // it may be old or forged
			continue
		}
		for _, node := range r.dir.member.Nodes {
			if registered, used := ledger.node(node.ID); used && registered.SPKI != node.SPKI {
				return remedy.With(fmt.Errorf("not signed: the ledger already has another node %s", node.ID),
					`run "lacre init" in an empty directory, name each node as ID=HOST, and ask for a new draft`)
			}
		}
		hasEnded := func(node founding.Node) bool { return !ledger.isActive(node.ID) }
		book.Nodes = slices.DeleteFunc(slices.Clone(book.Nodes), hasEnded)

		// The plan is written first, because a directory with a network never gets here again.
		r.plan.add(r.dir.member, nil)
		if err := r.dir.writePlan(r.plan); err != nil {
			return err
		}
		if err := r.dir.admitServices(); err != nil {
			return err
		}
		return network.Follow(r.dir.path, adminPorts)
	}
	return errors.Join(ctx.Err(), errNoWayIn)
}
