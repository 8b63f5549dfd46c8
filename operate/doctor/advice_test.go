package doctor_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// edit changes the settings in a node's configuration until the test ends.
func edit(t *testing.T, n *devnet.Network, id string, change func(settings map[string]any)) {
	t.Helper()
	rewrite(t, founding.ConfigPath(n.Dir, id), func(text string) string {
		var settings map[string]any
		must(t, yaml.Unmarshal([]byte(text), &settings))
		change(settings)
		changed, err := yaml.Marshal(settings)
		must(t, err)
		return string(changed)
	})
}

// runAll runs the network until the test ends, without waiting for its nodes to be ready.
func runAll(t *testing.T, n *devnet.Network) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx, slog.New(slog.DiscardHandler)) }()
	t.Cleanup(func() {
		cancel()
		must(t, <-done)
	})
}

// awaitAnswer returns the first report whose answer is No and has all the texts.
func awaitAnswer(t *testing.T, dir string, texts ...string) *doctor.Report {
	t.Helper()
	var report *doctor.Report
	testwait.Until(t, "the answer names the causes", func() error {
		report = examine(t, doctor.Options{Dir: dir, RecentEvidence: true})
		lacks := func(text string) bool { return !strings.Contains(report.Answer.String(), text) }
		return testwait.Want(report.Answer.Verdict == health.No && !slices.ContainsFunc(texts, lacks), "%s", report.Text())
	})
	return report
}

// preparedNetwork returns a stopped network that has an approval and meters.
func preparedNetwork(t *testing.T) *devnet.Network {
	t.Helper()
	n := network(t)
	must(t, n.ServeFor(t.Context(), slog.New(slog.DiscardHandler), n.Prepare))
	return n
}

func TestANodeWithAnotherKeyIsNotToBeStarted(t *testing.T) {
	testtier.Integration(t)
	n := preparedNetwork(t)
	changed := []string{replica, endorser, devnet.Gateway}
	for _, id := range changed {
		newKey(t, filepath.Join(n.NodeDir(id), "tls.pem"))
		edit(t, n, id, func(settings map[string]any) {
			delete(settings, "tls_certificate")
			delete(settings, "tls_p256")
		})
	}
	runAll(t, n)

	const found = " answers with a TLS key that the ledger does not register"
	report := awaitAnswer(t, n.Dir, replica+found, endorser+found, devnet.Gateway+found,
		"lacre node renew-tls "+replica, "lacre node renew-tls "+endorser, "replace the gateway")
	for _, id := range changed {
		neverStarts(t, report, id)
	}
}

func TestNodesThatAreNotReadyDoNotMeasure(t *testing.T) {
	testtier.Integration(t)
	n := preparedNetwork(t)
	var cutOff []string
	for _, node := range n.Nodes {
		if node.Role == recordv1.Role_ROLE_REPLICA {
			continue
		}
		cutOff = append(cutOff, node.ID)
		edit(t, n, node.ID, func(settings map[string]any) {
			ledger := settings["ledger"].(map[string]any)
			for _, listed := range ledger["replicas"].([]any) {
				listed.(map[string]any)["address"] = unused(t)
			}
		})
	}
	runAll(t, n)

	remote := elsewhere(t, n, func(node founding.Node) string { return node.Address })
	report := awaitAnswer(t, remote, endorser+" is not ready", devnet.Gateway+" is not ready")
	for _, id := range cutOff {
		advises(t, report, id, "ready", "read its log")
		neverStarts(t, report, id)
	}
}

func TestTheFilesOfARunningReplicaAreChecked(t *testing.T) {
	testtier.Integration(t)
	n := network(t)
	start(t, n)
	t.Run("ordering log", func(t *testing.T) {
		data := t.TempDir() // the running replica keeps its own directory, so that it does not stop
		must(t, os.Symlink(filepath.Join(n.NodeDir(replica), "data", "store"), filepath.Join(data, "store")))
		edit(t, n, replica, func(settings map[string]any) { settings["data_dir"] = data })
		named(t, examine(t, doctor.Options{Dir: n.Dir}), replica, "data_dir", doctor.Fail, "ordering log is missing")
	})
	t.Run("address of a peer", func(t *testing.T) {
		const joined = "replica-university"
		edit(t, n, replica, func(settings map[string]any) {
			settings["peers"] = slices.DeleteFunc(settings["peers"].([]any), func(peer any) bool {
				return peer.(map[string]any)["node_id"] == joined
			})
		})
		options := doctor.Options{Configs: []string{founding.ConfigPath(n.Dir, replica)}}
		advises(t, examine(t, options), replica, "peers", "under peers")

		rewrite(t, filepath.Join(n.Dir, founding.BookFile), func(string) string {
			older := n.Book
			older.Nodes = slices.DeleteFunc(slices.Clone(n.Nodes), func(node founding.Node) bool { return node.ID == joined })
			text, err := json.Marshal(older)
			must(t, err)
			return string(text)
		})
		report := examine(t, options)
		named(t, report, replica, "peers", doctor.Fail, "no address for "+joined)
		advises(t, report, replica, "peers", "lacre network sync")
	})
}
