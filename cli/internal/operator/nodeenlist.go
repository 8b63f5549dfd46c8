package operator

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/node/election"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// enlist implements `node new --enlist`: it creates the ledger of each new replica, registers the new nodes, and
// revokes the nodes that are being replaced. It skips what an earlier run has done.
func enlist(ctx context.Context, user operatorUser, dir string, root crypto.Signer, added []*founding.Member,
	replaced []string) error {
	a := user.App
	book, err := founding.ReadBook(dir)
	if err != nil {
		return err
	}
	networkID, err := digest.ParseTyped(book.NetworkID)
	if err != nil {
		return err
	}
	for _, m := range added {
		if err := foldersync.JoinLedger(dir, m.Nodes[0], networkID); err != nil {
			return err
		}
	}
	t := &base.Target{Dir: dir}
	for _, m := range added {
		n := &m.Nodes[0]
		if onLedger(ctx, t, n.ID, n.SPKI) {
			a.Say("node %s is registered already", n.ID)
			continue
		}
		registration, err := m.Registration(n)
		if err != nil {
			return err
		}
		registration.Header = statement.Place{NetworkID: networkID, Sequence: 1}.Header(record.SubjectNode(n.ID), time.Now())
		own, err := identity.ReadKey(founding.SigningKeyFile(n, dir))
		if err == nil {
			err = signAndSubmit(ctx, a, t, registration, root, own)
		}
		if err != nil && !onLedger(ctx, t, n.ID, n.SPKI) { // an interrupted run's statement may have been in flight
			return fmt.Errorf("registration of %s: %w", n.ID, err)
		}
	}
	for _, id := range replaced {
		old := ledgerNode(ctx, t, id)
		if old.ID == "" {
			a.Say(warn.Operation+"%s was not revoked, because no replica showed its registration; run \"lacre node revoke "+
				"%[1]s\" unless it has ended", id)
			continue
		}
		if !old.InForce {
			continue
		}
		if cosigns(ctx, t, id) {
			a.Say("replica %s is not revoked, because it still belongs to the quorum: remove it, then run "+
				"\"lacre node revoke\"", id)
			continue
		}
		agreed, err := agreesToRevoke(user, old)
		if err != nil {
			return fmt.Errorf("%s is not revoked: %w", id, err)
		}
		if !agreed {
			a.Say("%s is not revoked: run this command again when its meters know the new gateway", id)
			continue
		}
		header, err := t.Desk(nil).Header(ctx, record.SubjectNode(id))
		if err == nil {
			err = signAndSubmit(ctx, a, t, &recordv1.NodeRevocation{Header: header, NodeId: id, Reason: "replaced"}, root)
		}
		if err != nil { // the new nodes work without it
			a.Say(warn.Operation+"%s was not revoked: %v; run \"lacre node revoke %[1]s\" unless it has ended", id, err)
		}
	}
	return nil
}

// agreesToRevoke asks the user before a gateway is revoked.
func agreesToRevoke(user operatorUser, old history.Node) (bool, error) {
	if old.Role != history.RoleName(recordv1.Role_ROLE_GATEWAY) {
		return true, nil
	}
	return user.agrees([]statement.Question{foldersync.GatewayRevocation(old.ID)})
}

// ledgerNode returns a node of the certified ledger. It returns the zero value if there is none or no replica answers.
func ledgerNode(ctx context.Context, t *base.Target, id string) history.Node {
	if list, err := ledgerNodes(ctx, t.History(), new(base.TrustFlags)); err == nil {
		if i := slices.IndexFunc(list.Nodes, func(n history.Node) bool { return n.ID == id }); i >= 0 {
			return list.Nodes[i]
		}
	}
	return history.Node{}
}

// onLedger reports whether a node's registration with the given TLS key is known to be in force.
func onLedger(ctx context.Context, t *base.Target, id, spki string) bool {
	n := ledgerNode(ctx, t, id)
	return n.InForce && n.TLSSPKI == spki
}

// signAndSubmit shows, signs and submits a statement about a node.
func signAndSubmit(ctx context.Context, a *base.App, t *base.Target, m proto.Message, keys ...crypto.Signer) error {
	_, e, err := statement.NewDraft(m)
	if err != nil {
		return err
	}
	text, err := statement.Text(e)
	if err != nil {
		return err
	}
	for _, key := range keys {
		if err := signers.Sign(nil, e, "the key", key); err != nil {
			return err
		}
	}
	s, err := t.Desk(nil).Submit(ctx, e)
	if err != nil { // the network may have lost its only approval service, and this may be the new one
		if index, failed := submitAsNode(ctx, t, e); failed == nil {
			s.Index, err = index, nil
		}
	}
	if err == nil {
		a.Say("%s%sit is record %d", escape.Block(drafting.Brief(ctx, e, nil)), escape.Block(text), s.Index)
	}
	return err
}

// submitAsNode submits a statement to a replica, with the TLS key of a replica in the network's directory. The ledger
// makes the same checks as an approval service.
func submitAsNode(ctx context.Context, t *base.Target, e *envelope.Envelope) (index uint64, err error) {
	leaf, err := record.FromEnvelope(e)
	if err != nil {
		return 0, err
	}
	err = t.Audit().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		response, err := election.Retry(ctx, func() (*ledgerv1.SubmitResponse, error) {
			return client.Submit(ctx, &ledgerv1.SubmitRequest{Records: [][]byte{leaf}})
		})
		if err != nil {
			return err
		}
		if outcomes := response.GetOutcomes(); len(outcomes) == 1 && outcomes[0].GetAccepted() {
			index = outcomes[0].GetIndex()
			return nil
		}
		return errors.New("the ledger refuses the statement")
	})
	return index, err
}
