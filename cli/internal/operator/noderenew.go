package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/node/election"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// renewCommand is the command line of `node renew-tls`.
type renewCommand struct {
	nodeDraft
	tlsKey string
	medium string
}

func newNodeRenewTLS(a *base.App) *cobra.Command {
	var r renewCommand
	c := a.Reading(&cobra.Command{
		Use:   "renew-tls [MEMBERFILE] ID",
		Short: "Give a node a new TLS key, or register it again",
		Long: `Generates a TLS key and its certificate, registers the key, installs both, and
waits until the node is ready with them. Run it on the node's machine. If it is
interrupted, run it again. Other organisations have nothing to do.

With MEMBERFILE and --tls-key, it only registers that key; install it as soon as
the statement is certified. To restore a node that ended when its organisation
got a new root key, give its existing TLS key.`,
		Example: `  lacre node renew-tls replica-institute --medium /media/a --network /var/lib/lacre
  lacre node renew-tls institute.member endorser-institute --tls-key new-tls.pem --network institute --draft renew.json`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				return nil
			}
			return base.Exactly(2)(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				return r.renew(c.Context(), a, args[0])
			}
			return r.registerGivenKey(c.Context(), a, args[0], args[1])
		},
	})
	r.flags(c)
	c.Flags().StringVar(&r.medium, "medium", "", "`medium` with the root key and the CA's key")
	c.Flags().StringVar(&r.tlsKey, "tls-key", "", "with MEMBERFILE: `file` of the TLS key (PKCS#8 PEM)")
	return c
}

// renew is the whole procedure. Each step can be repeated, and the new key is on disk before the ledger learns of it.
func (r *renewCommand) renew(ctx context.Context, a *base.App, id string) error {
	if r.tlsKey != "" || r.out != "" || r.networkID != "" || r.Server != "" {
		return base.Usage("--tls-key, --draft, --network-id and --server need two arguments: MEMBERFILE ID")
	}
	network, err := r.Required()
	if err != nil {
		return err
	}
	renewal, err := founding.NewRenewal(network.Dir, id)
	if err != nil {
		return err
	}
	current, err := r.renewableKey(ctx, network, id)
	if err != nil {
		return err
	}
	if err := r.installLeftover(ctx, a, renewal, current); err != nil {
		return err
	}
	spki, resumed, err := renewal.Prepare(founding.Offline{Passphrase: r.Passphrases(a), Medium: r.medium}, time.Now())
	if err != nil {
		return err
	}
	if resumed {
		a.Say("continuing an earlier renewal of %s, with the key that it generated", id)
	}
	key := digest.Digest(spki).String()
	if key != current {
		if err := r.register(ctx, a, network.Dir, renewal, spki); err != nil {
			return err
		}
	}
	if err := renewal.Install(); err != nil {
		return remedy.With(fmt.Errorf("the new key of %s is registered, but its installation failed: %w", id, err),
			"correct the cause, and run the same command again")
	}
	a.Say("the key is registered and installed; waiting until %s has loaded it and is ready", id)
	if err := r.awaitNode(ctx, id); err != nil {
		return err
	}
	if err := renewal.Finish(); err != nil {
		return err
	}
	return a.Print(struct {
		Node string `json:"node"`
		SPKI string `json:"spki"`
	}{id, key}, escape.Sprintf("%s is ready with its new TLS key %s\n", id, identity.Short(spki)))
}

// installLeftover brings back a node whose renewal by an earlier release was interrupted after the registration.
func (r *renewCommand) installLeftover(ctx context.Context, a *base.App, renewal *founding.Renewal,
	registered string) error {
	spki, err := digest.Parse(registered)
	if err != nil {
		return err
	}
	installed, err := renewal.InstallLeftover(spki)
	if err != nil || !installed {
		return err
	}
	a.Say("installed the registered key that an earlier release prepared; the node's user could have chosen it, so "+
		"%s gets another one once it is ready", renewal.Node.ID)
	return r.awaitNode(ctx, renewal.Node.ID)
}

// renewableKey returns the registered TLS key of a node, unless a renewal would do harm.
func (r *renewCommand) renewableKey(ctx context.Context, network *netdir.Network, id string) (string, error) {
	node, err := network.Node(id)
	if err != nil {
		return "", err
	}
	if node.Role == recordv1.Role_ROLE_GATEWAY {
		return "", remedy.With(fmt.Errorf("%s is a gateway, and a new key would cut off its meters", id),
			"replace the gateway: docs/operate/changes/replace-a-node.md")
	}
	all, err := registeredNodes(ctx, &r.Target, new(base.TrustFlags))
	if err != nil {
		return "", err
	}
	at := slices.IndexFunc(all, func(n founding.Registered) bool { return n.ID == id })
	if at < 0 {
		return "", remedy.With(fmt.Errorf("node %s is not registered", id), `run "lacre node register"`)
	}
	if all[at].Ended {
		return "", remedy.With(fmt.Errorf("node %s has ended", id),
			"unless it is revoked, register it again with its member file and --tls-key")
	}
	return all[at].SPKI, nil
}

// register signs and submits the registration of the prepared key. The root key is open only while it signs.
func (r *renewCommand) register(ctx context.Context, a *base.App, dir string, renewal *founding.Renewal,
	spki identity.SPKI) error {
	id := renewal.Node.ID
	ledger, err := r.History().Certified(ctx, "")
	if err != nil {
		return err
	}
	if err := r.checkQuorumWithout(ctx, ledger.Config(), id); err != nil {
		return err
	}
	place, err := nextPlace(ledger, dir, id, spki)
	if err != nil {
		return err
	}
	registration, err := renewal.Member.Registration(renewal.Node)
	if err != nil {
		return err
	}
	registration.TlsSpki = spki[:]
	registration.Header = place.Header(record.SubjectNode(id), time.Now())
	if !r.signs() {
		r.Keys = []string{filepath.Join(cmp.Or(r.medium, dir), "keys", renewal.Member.Organisation+".pem")}
	}
	signed, err := r.showAndSign(ctx, a, registration, founding.SigningKeyFile(renewal.Node, dir))
	if err != nil {
		return err
	}
	_, err = r.Desk(nil).Submit(ctx, signed)
	if base.Unreached(err) || reason.Of(err) == reason.NotReady { // the approval service may have lost its key
		if _, directErr := submitAsNode(ctx, &r.Target, signed); directErr == nil {
			err = nil
		}
	}
	// The ledger decides, whatever the answer was: the new key may have cut off the node that was to answer, or the
	// statement of an interrupted run may have come first.
	if uncertified := r.awaitRegistration(ctx, id, spki); uncertified != nil {
		return fmt.Errorf("the new key of %s is kept but not installed, so run the command again: %w", id,
			cmp.Or(err, uncertified))
	}
	return nil
}

// checkQuorumWithout refuses a replica that the quorum needs. Its peers reject the old key once they have applied the
// registration, and accept the new key only when that is certified, so they must certify it alone.
func (r *renewCommand) checkQuorumWithout(ctx context.Context, config *state.Config, id string) error {
	replicas := config.Message.GetReplicas()
	if config.Replica(id) == nil || len(replicas) == 1 {
		return nil
	}
	network, err := r.Required()
	if err != nil {
		return err
	}
	wait, err := r.Limit()
	if err != nil {
		return err
	}
	network.Nodes, _ = r.Correct(ctx, network)
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	results := make(chan error, len(replicas))
	for _, other := range replicas {
		if other.GetNodeId() != id {
			go func() { results <- network.WaitAble(waiting, other.GetNodeId()) }()
		}
	}
	quorum := int(config.Message.GetQuorum())
	signing := 0
	for range len(replicas) - 1 {
		if err := <-results; err == nil {
			signing++
		}
		if signing == quorum {
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return remedy.With(fmt.Errorf("a new key for %s could stop the ledger: the quorum is %d, and only %d of the other "+
		"replicas can be seen to sign", id, quorum, signing),
		`first start the replicas that "lacre status" reports, or add one; if the key was copied, replace the replica`)
}

// nextPlace returns the position of the statement that registers a key, without asking an approval service. It refuses
// the key of an abandoned renewal if the ledger has replaced that key since.
func nextPlace(ledger *follower.Snapshot, dir, id string, spki identity.SPKI) (statement.Place, error) {
	var place statement.Place
	holder, err := state.TLSSubject(ledger, spki[:])
	if err != nil {
		return place, err
	}
	node, err := state.ActiveNode(ledger, id)
	if err != nil {
		return place, err
	}
	if holder != "" && !slices.Equal(node.GetTlsSpki(), spki[:]) {
		return place, remedy.With(errors.New("the ledger has already replaced the key of the earlier renewal"),
			"delete the folder "+filepath.Join(dir, "renewals", id)+", and run the command again")
	}
	place.NetworkID = ledger.Config().NetworkID
	place.Sequence = node.GetLast().GetSequence() + 1
	copy(place.Predecessor[:], node.GetLast().GetDigest())
	return place, nil
}

// awaitRegistration waits until a replica proves that the key is registered. It asks each replica, because the one that
// is being renewed may be cut off before it has the certificate.
func (r *renewCommand) awaitRegistration(ctx context.Context, id string, spki identity.SPKI) error {
	network, err := r.Network()
	if err != nil {
		return err
	}
	sources := []*base.Target{&r.Target}
	if network != nil {
		network.Nodes, _ = r.Correct(ctx, network)
		for _, replica := range network.ByRole(recordv1.Role_ROLE_REPLICA) {
			if replica.ID != id {
				sources = append(sources, r.Through(replica.Address, replica.SPKI))
			}
		}
	}
	hasKey := func(source *base.Target) bool { return onLedger(ctx, source, id, digest.Digest(spki).String()) }
	_, err = election.Retry(ctx, func() (bool, error) {
		if slices.ContainsFunc(sources, hasKey) {
			return true, nil
		}
		return false, reason.New(reason.NotCertified, "the new key is not certified")
	})
	return err
}

// awaitNode waits until a node is ready with the key that the directory now pins.
func (r *renewCommand) awaitNode(ctx context.Context, id string) error {
	network, err := r.Required()
	if err != nil {
		return err
	}
	wait, err := r.Limit()
	if err != nil {
		return err
	}
	wait *= 2 // the node must first load the key, and then reconnect
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if err := network.WaitAble(ctx, id); err != nil {
		return remedy.With(fmt.Errorf("the new key is registered and installed, but after %s: %w", wait, err),
			`"lacre status" says why the node is not ready; run the same command again before you renew another node`)
	}
	return nil
}

// registerGivenKey registers the key of --tls-key, and leaves its installation to the operator.
func (r *renewCommand) registerGivenKey(ctx context.Context, a *base.App, memberFile, id string) error {
	if r.tlsKey == "" {
		return base.Usage("give --tls-key FILE, or only the node's id to generate a key")
	}
	if r.medium != "" {
		return base.Usage("--medium does not apply with a member file: give --key FILE")
	}
	own, err := identity.Load(r.tlsKey)
	if err != nil {
		return err
	}
	m, _, err := founding.ReadMember(memberFile)
	if err != nil {
		return err
	}
	n, err := m.Node(id)
	if err != nil {
		return fmt.Errorf("%s: %w", memberFile, err)
	}
	spki := own.SPKI()
	if n.Role == founding.RoleName(recordv1.Role_ROLE_REPLICA) {
		a.Say("a replica's registration can stop the ledger unless a quorum of the other replicas is signing")
	}
	err = nodeRegistration(ctx, a, &r.nodeDraft, memberFile, m, n, &spki)
	// An approval service loses its access to the ledger as soon as its own new key is recorded.
	cutOff := reason.Of(err) == reason.KeyEnded || reason.Of(err) == reason.PermissionDenied
	isApproval := n.Role == founding.RoleName(recordv1.Role_ROLE_APPROVAL)
	if isApproval && cutOff && r.awaitRegistration(ctx, n.ID, spki) == nil {
		a.Say("the ledger has the new TLS key of %s: install the key now", n.ID)
		return nil
	}
	return err
}
