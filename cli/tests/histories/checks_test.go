package histories

// This file has the checks after each step, and at the end of a history.

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/platform/trustfile"
)

// settled checks that all nodes are ready, and that a machine's status says so. Unless the meter is idle, all samples
// must get their answers, and the companions must follow.
func (n *network) settled() {
	m := n.others()[0]
	n.sh(n.dir, "lacre network wait %s --timeout 3m", m.dir())
	n.setUpCompanions()
	if n.meter.traffic != idle {
		n.checkProgress()
	}
	yes := fmt.Sprintf("Yes: %d of %[1]d replicas are signing", len(n.machines))
	n.status(m, yes, func(answer string) bool { return strings.Contains(answer, yes) })
}

// checkProgress checks that a further sample gets a receipt, and that the companions reach its record.
func (n *network) checkProgress() {
	earlier := n.receipts()
	n.awaitReceipts()
	fresh := slices.DeleteFunc(n.receipts(), func(path string) bool { return slices.Contains(earlier, path) })
	n.companionsFollow(fresh[0])
}

// status waits until the first line of a machine's status is as expected.
func (n *network) status(m *machine, want string, expected func(answer string) bool) {
	n.watch(fmt.Sprintf("the status at the %s is %q", m.name, want), func() error {
		said, _ := n.run(n.dir, "lacre status --network "+m.dir(), "") // its exit code includes lesser problems
		answer := regexp.MustCompile(`Can the network measure now.*`).FindString(said)
		if answer != "" && expected(answer) {
			return nil
		}
		<-time.After(time.Second) // each status opens a connection to every node
		return errors.New(said)
	})
}

// verify checks the evidence of the whole history.
func (n *network) verify() {
	n.setTraffic(idle)
	n.checkProgress()
	m := n.others()[0]
	n.sh(n.dir, "lacre network learn --network %s", m.dir())
	kept := slices.DeleteFunc(n.receipts(), func(path string) bool { return slices.Contains(n.dropped, path) })
	for _, holder := range n.machines {
		n.findRecords(holder, kept)
	}

	n.sh(n.dir, "lacre audit --network %s", m.dir())
	trusted, err := trustfile.Read(filepath.Join(m.dir(), "trust"))
	n.must(err)
	for _, path := range kept {
		text, err := os.ReadFile(path)
		n.must(err)
		if _, report := receipt.Verify(text, trusted); report.Verdict != receipt.Verified {
			n.t.Fatalf("%s: %s, %s", path, report.Verdict, report.Conclusion)
		}
	}
	n.checkRefusals()
}

// findRecords waits until a machine's replica has the records of the receipts in the given files.
func (n *network) findRecords(m *machine, receipts []string) {
	id := m.nodes[replica].id
	directory, err := netdir.Load(m.dir())
	n.must(err)
	own, err := directory.NodeIdentity(id)
	n.must(err)
	connection, err := directory.Dial(id, own)
	n.must(err)
	defer connection.Close()

	for _, path := range receipts {
		text, err := os.ReadFile(path)
		n.must(err)
		n.until(id+" has the record of "+path, func() error { return n.findRecord(connection, text) })
	}
}

// findRecord checks that a replica has the record of a receipt, at the receipt's index.
func (n *network) findRecord(replica grpc.ClientConnInterface, receiptText []byte) error {
	proof, err := tlog.ParseProof(receiptText)
	n.must(err)
	request := &ledgerv1.GetRecordRequest{Index: proof.Index}
	answer, err := ledgerv1.NewLedgerServiceClient(replica).GetRecord(n.t.Context(), request)
	if err != nil {
		return err // the replica may not have the newest block yet
	}
	isSame := bytes.Equal(answer.GetRecord(), proof.Extra)
	return testwait.Final(testwait.Want(isSame, "record %d differs", proof.Index))
}
