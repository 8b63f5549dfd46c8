package doctor_test

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/mounted"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// elsewhere returns the network directory of a machine without nodes. The callback returns the address that the
// machine has for a node, or "" if it does not know the node.
func elsewhere(t *testing.T, n *devnet.Network, address func(founding.Node) string) string {
	t.Helper()
	dir, b := t.TempDir(), n.Book
	b.Nodes = nil
	for _, node := range n.Nodes {
		if node.Address = address(node); node.Address != "" {
			b.Nodes = append(b.Nodes, node)
		}
	}
	text, err := json.Marshal(b)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, founding.BookFile), text, 0o600))
	must(t, os.Symlink(n.TrustPath(), filepath.Join(dir, founding.TrustFile)))
	return dir
}

// hanging returns an address that never answers, like one behind a firewall that drops packets.
func hanging(t *testing.T) string {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { must(t, l.Close()) })
	return l.Addr().String()
}

func TestAnswerDoesNotDependOnWhatOneMachineReaches(t *testing.T) {
	testtier.Integration(t)
	n, err := devnet.CreateWithGateways(t.TempDir(), devnet.DefaultShape(), 2, time.Now())
	must(t, err)
	start(t, n)
	must(t, n.Prepare(t.Context()))
	without := func(role recordv1.Role, address func(*testing.T) string) string {
		return elsewhere(t, n, func(node founding.Node) string {
			if node.Role == role {
				return address(t)
			}
			return node.Address
		})
	}
	answers := func(dir string, want health.Verdict, says string) {
		t.Helper()
		testwait.Until(t, "the answer is "+string(want), func() error {
			a := examine(t, doctor.Options{Dir: dir, RecentEvidence: true, Timeout: time.Second}).Answer
			if a.Verdict == health.No && want != health.No {
				return testwait.Final(testwait.Want(false, "%s", a))
			}
			return testwait.Want(a.Verdict == want && strings.Contains(a.String(), says), "%s", a)
		})
	}
	oneGateway := elsewhere(t, n, func(node founding.Node) string {
		switch {
		case node.ID == devnet.Gateway:
			return unused(t)
		case node.Role == recordv1.Role_ROLE_GATEWAY:
			return ""
		}
		return node.Address
	})
	answers(without(recordv1.Role_ROLE_GATEWAY, unused), health.No, "no gateway answers")
	answers(without(recordv1.Role_ROLE_ENDORSER, hanging), health.Unknown, "cannot reach endorser-institute")
	answers(oneGateway, health.Unknown, "lacre network learn")
	oneReplica := elsewhere(t, n, func(node founding.Node) string {
		if node.Role == recordv1.Role_ROLE_REPLICA && node.ID != replica {
			return hanging(t)
		}
		return node.Address
	})
	answers(oneReplica, health.Unknown, "cannot reach replica-authority")

	ctx, cancel := context.WithCancel(t.Context())
	ready, done := make(chan struct{}), make(chan error, 1)
	go func() {
		done <- n.Drive(ctx, devnet.RoadMeter, 200*time.Millisecond, func() error { close(ready); return nil },
			func(error) {})
	}()
	defer func() { cancel(); must(t, <-done) }()
	<-ready
	answers(without(recordv1.Role_ROLE_ENDORSER, hanging), health.Yes, "measurements were certified")
	answers(oneGateway, health.Yes, "measurements were certified")
	answers(oneReplica, health.Yes, "measurements were certified")

	// Without a gateway, the answer is also No if an election stops the measurements for the second that is observed.
	noGateway := without(recordv1.Role_ROLE_GATEWAY, unused)
	testwait.Until(t, "measurements outweigh the gateways", func() error {
		a := examine(t, doctor.Options{Dir: noGateway, RecentEvidence: true, Timeout: time.Second}).Answer
		sawMeasurements := strings.Contains(a.String(), "measurements were certified")
		return testwait.Want(a.Verdict == health.Yes && sawMeasurements, "%s", a)
	})
}

func TestEvidenceIsCheckedOnAClosedNetwork(t *testing.T) {
	n, err := devnet.CreateAmended(t.TempDir(), devnet.DefaultShape(), time.Now(), func(terms *founding.Terms) {
		terms.Readers = []founding.Readers{{Audience: founding.Concerned}}
	})
	must(t, err)
	start(t, n)
	named(t, examine(t, doctor.Options{Dir: n.Dir}), "network", "evidence", doctor.OK, "no certified measurement has")
	keyless := elsewhere(t, n, func(node founding.Node) string { return node.Address })
	named(t, examine(t, doctor.Options{Dir: keyless}), "network", "evidence", doctor.Skipped, "a replica or a gateway")
}

func TestAnUnmountedColdStoreFails(t *testing.T) {
	testtier.Integration(t)
	n := network(t)
	store := filepath.Join(t.TempDir(), "cold")
	config := filepath.Join(n.NodeDir(replica), "config.yaml")
	rewrite(t, config, func(s string) string {
		return regexp.MustCompile(`(?s)\ncold:\n(  [^\n]*\n)*`).ReplaceAllLiteralString(s, "\n") +
			"cold:\n  store: " + store + "\n"
	})
	cold := func(level doctor.Level, says string) {
		t.Helper()
		named(t, examine(t, doctor.Options{Configs: []string{config}}), replica, "cold", level, says)
	}
	must(t, os.Mkdir(store, 0o700))
	cold(doctor.OK, "can be read and written") // the replica has not used it yet
	start(t, n)
	testwait.Until(t, "the replica has used the store", func() error {
		_, err := os.Stat(filepath.Join(n.NodeDir(replica), "data", mounted.ColdNote))
		return err
	})
	cold(doctor.OK, "can be read and written")
	must(t, os.Rename(store, store+".away"))
	cold(doctor.Fail, "not mounted")
	must(t, os.Mkdir(store, 0o700))
	cold(doctor.Fail, "not mounted")
	must(t, durable.Claim(store, "another replica"))
	cold(doctor.Fail, "lacks this replica's file")
}
