package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

func newNetworkWait(a *base.App) *cobra.Command {
	var timeout time.Duration
	c := a.Reading(&cobra.Command{
		Use:   "wait DIR [NODE...]",
		Short: "Wait until nodes are ready, so that the next one can be restarted",
		Long: `Polls all nodes in network.json, or the named ones, until each is serving, each
replica is signing and each gateway reaches enough endorsers. In scripts that
restart nodes, do not stop another node until this command exits with code 0.
Nodes that have ended and replicas removed from the quorum are skipped unless
you name them.

The command does not wait for the history of a replica that joined from a
snapshot. It lists such a replica as partial after "ready", and exits with
code 0. A replica that is not in the quorum yet is ready once it follows the
ledger.`,
		Example: `  lacre network wait institute
  lacre network wait institute replica-institute --timeout 10s`,
		Args: base.AtLeastOne,
		RunE: func(c *cobra.Command, args []string) error {
			n, err := netdir.Load(args[0])
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			began := time.Now()
			addresses := &addressWatch{app: a, dir: n.Dir}
			err = waitAble(ctx, a, n, args[1:], addresses)
			if err != nil {
				return explainWait(err, timeout, addresses)
			}
			v := struct {
				Ready   bool     `json:"ready"`
				Seconds float64  `json:"seconds"`
				Partial []string `json:"partial,omitempty"`
			}{true, time.Since(began).Seconds(), partialReplicas(c.Context(), a, n, args[1:])}
			text := "ready\n"
			for _, id := range v.Partial {
				text += id + " is still partial: it joined from a snapshot, and is not a full copy until it has " +
					"fetched the history; \"lacre status\" shows its progress\n"
			}
			return a.Print(v, text)
		},
	})
	base.DurationVar(c.Flags(), &timeout, "timeout", 5*time.Minute, "how long to wait")
	return c
}

// explainWait adds the remedy to the error of a wait that timed out.
func explainWait(err error, timeout time.Duration, addresses *addressWatch) error {
	advice := "look at that node's log and check that it listens at this address, or raise --timeout"
	if lacks, ok := errors.AsType[*netdir.LacksError](err); ok {
		err = lacks
		advice = `stop no other node; run "lacre status" for the next step, or raise --timeout`
	} else if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if len(addresses.missing) > 0 {
		err = fmt.Errorf("%s; %w", addresses.describe(), err)
		advice = "stop no other node; " + syncAdvice(addresses.dir)
	}
	return remedy.With(fmt.Errorf("waited %s: %w", timeout, err), advice)
}

// partialReplicas returns the replicas that lack the history, among the named nodes or among all nodes. It only warns
// of a replica that does not answer, because the wait has already succeeded.
func partialReplicas(ctx context.Context, a *base.App, n *netdir.Network, ids []string) (partial []string) {
	for _, r := range n.ByRole(recordv1.Role_ROLE_REPLICA) {
		if len(ids) > 0 && !slices.Contains(ids, r.ID) {
			continue
		}
		if lacks, err := lacksHistory(ctx, n, r.ID); err != nil {
			a.Say(warn.Operation+"could not ask %s whether it is a full copy: %v", r.ID, err)
		} else if lacks {
			partial = append(partial, r.ID)
		}
	}
	return partial
}

// askHistoryWithin is how long a replica that is ready has to report whether it has the history.
const askHistoryWithin = 10 * time.Second

func lacksHistory(ctx context.Context, n *netdir.Network, id string) (bool, error) {
	connection, err := n.Dial(id, nil)
	if err != nil {
		return false, err
	}
	defer connection.Close() //nolint:errcheck // a health check has nothing to lose.
	ctx, cancel := context.WithTimeout(ctx, askHistoryWithin)
	defer cancel()
	response, err := healthv1.NewHealthClient(connection).Check(ctx,
		&healthv1.HealthCheckRequest{Service: rpcserver.History})
	if status.Code(err) == codes.NotFound { // a full copy does not list it
		return false, nil
	}
	return response.GetStatus() == healthv1.HealthCheckResponse_NOT_SERVING, err
}

// askLedgerEvery is how often a wait asks the ledger whether nodes have ended or have new TLS keys.
const askLedgerEvery = 2 * time.Second

// waitAble waits for the named nodes, or for all nodes that have not ended. The replicas may still be starting, so it
// queries the ledger while it waits. Whenever the ledger corrects the nodes of n, it updates n and restarts the wait.
func waitAble(ctx context.Context, a *base.App, n *netdir.Network, ids []string, addresses *addressWatch) error {
	for {
		round, cancel := context.WithCancel(ctx)
		found := make(chan []netdir.Node, 1)
		go func() {
			found <- awaitCorrection(round, n, ids, addresses)
			cancel()
		}()
		err := n.WaitAble(round, ids...)
		cancel()
		corrected := <-found
		if err == nil || corrected == nil || ctx.Err() != nil {
			return err
		}
		before := n.Nodes
		n.Nodes = corrected
		for _, node := range before {
			if _, err := n.Node(node.ID); err != nil {
				a.Say("%s has ended and is skipped", node.ID)
			}
		}
	}
}

// awaitCorrection polls the ledger until it contradicts the nodes of n, and returns the corrected nodes. It keeps
// ended nodes if the wait is for named ones. It returns nil when ctx is done.
func awaitCorrection(ctx context.Context, n *netdir.Network, ids []string, addresses *addressWatch) []netdir.Node {
	from := base.Target{Dir: n.Dir}
	for {
		nodes, ended := from.Correct(ctx, n)
		if len(ids) > 0 {
			nodes = append(nodes, ended...)
		}
		if len(nodes) > 0 && !slices.Equal(nodes, n.Nodes) {
			return nodes
		}
		addresses.update(ctx)
		if sleep.For(ctx, askLedgerEvery) != nil {
			return nil
		}
		addresses.warnOnce()
	}
}

// addressWatch tracks the replicas of the quorum whose addresses a directory lacks, as it does after a restore from a
// backup that predates a join. The directory's own replica may be unable to sign without them.
type addressWatch struct {
	app     *base.App
	dir     string
	missing []string
	warned  bool
}

// update compares the address book with the configuration in force. It changes nothing if either is unavailable.
func (w *addressWatch) update(ctx context.Context) {
	from := base.Target{Dir: w.dir}
	_, history, err := from.VerifiedHistory(ctx, new(base.TrustFlags), "")
	if err != nil {
		return
	}
	book, err := founding.ReadBook(w.dir) // a sync may have changed it during the wait
	if err != nil {
		return
	}
	w.missing = nil
	for _, replica := range history.InForce().Message.GetReplicas() {
		if _, err := book.Node(replica.GetNodeId()); err != nil {
			w.missing = append(w.missing, replica.GetNodeId())
		}
	}
}

// warnOnce prints the remedy during the wait, whose timeout may be long.
func (w *addressWatch) warnOnce() {
	if len(w.missing) > 0 && !w.warned {
		w.app.Say(warn.Operation+"%s; %s", w.describe(), syncAdvice(w.dir))
		w.warned = true
	}
}

func (w *addressWatch) describe() string {
	return "this directory has no address for " + strings.Join(w.missing, ", ")
}
