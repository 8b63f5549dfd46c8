package sources

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/witness"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// do runs commands that must succeed, and returns the output of the last one.
func (n *network) do(lines ...string) (stdout string) {
	n.t.Helper()
	for _, line := range lines {
		a := run(n.t.Context(), line, n.Dir)
		if a.code != 0 {
			n.t.Fatalf("lacre %s: %s", line, a)
		}
		stdout = a.stdout
	}
	return strings.TrimSpace(stdout)
}

// sign signs the file "draft" with the given keys, and writes the file "signed".
func (n *network) sign(keyFiles ...string) {
	n.t.Helper()
	n.must(os.RemoveAll("signed"))
	digest := n.do("statement show draft --digest")
	n.do("statement sign draft --out signed --digest " + digest + " --key " + strings.Join(keyFiles, " --key "))
	n.must(os.Remove("draft"))
}

// enact runs commands that write the file "draft", and records each draft as the notified body.
func (n *network) enact(lines ...string) {
	n.t.Helper()
	for _, line := range lines {
		n.do(line)
		n.sign(n.KeyPath(devnet.NotifiedBody))
		n.do("statement submit signed")
	}
}

// fill records what every source has: the speed meters "road" and "my-meter", the household meter "home", their
// measurements, a table and a revealed canary test. It writes the files that the commands of the table read.
func (n *network) fill() {
	n.must(n.Prepare(n.t.Context()))
	connection, err := n.Dial(devnet.Approval, nil)
	n.must(err)
	_, _, err = n.ApproveModule(n.t.Context(), approvalv1.NewApprovalServiceClient(connection),
		instrument.Named("interval"), 2)
	n.must(errors.Join(err, connection.Close()))

	n.write("table.json", []byte(nationalTable))
	n.write("radar.csv", []byte("counter,reference (km/h),U (km/h)\n1,80.0,0.3\n2,80.0,0.3\n"))
	n.write("recall.csv", []byte("meter\nmy-meter\n"))
	n.write("plate", []byte("a picture"))
	n.enact("table draft table.json --from 2100-06-02 --out draft")
	n.do("meter keygen home",
		"meter register home --module interval --odd-dates --key net/keys/notified-body.pem",
		"meter keygen spare --dir spare",
		"ocmf simulate records --stations 1 --sessions 1 --seed 1")
	n.settle()
	n.measure()

	n.enact("canary prepare road --id test-1 --passes 1 --seed 5 --out secret --draft draft")
	n.do("canary send road --secret secret")
	n.enact("canary reveal --secret secret --draft draft")
	n.enact("canary prepare my-meter --id test-2 --passes 1 --seed 6 --out unrevealed --draft draft")
	n.do("canary send my-meter --secret unrevealed")
	n.settle()

	n.do("receipt get road 1 --out receipt",
		"receipt get road 2 --out canary",
		"bundle get road 1 --out bundle",
		"meter status suspend my-meter --reason recall --out suspension",
		"network change draft --limit lateness=96h --out change")
	n.witness("receipt")
	picture := regexp.MustCompile(`[0-9a-f]{64}`).FindString(n.do("evidence list road --json"))
	n.words = strings.NewReplacer("PICTURE", picture, "DIGEST", n.do("statement show suspension --digest"))
}

// witness writes a receipt's checkpoint with the cosignature of a witness to "witnessed", and its policy to
// "witnesses".
func (n *network) witness(receiptFile string) {
	proof, err := tlog.ParseProof(n.read(receiptFile))
	n.must(err)
	checkpoint := proof.Certificate.Checkpoint
	feeder := statetest.Key("feeder")
	key := statetest.Key("witness")
	fed, err := tlog.SignLog(feeder, checkpoint)
	n.must(err)
	cosigned, err := tlog.Cosign(key, "witness", checkpoint, uint64(time.Now().Unix()))
	n.must(err)
	signatures, err := witness.New(fed, []tlog.Cosignature{cosigned})
	n.must(err)
	n.write("witnessed", signatures.Behind(proof.Certificate.Text()))

	logKey, err := tlog.NewVerifierKey(checkpoint.Origin, tlog.LogKey, feeder.Public().(ed25519.PublicKey))
	n.must(err)
	witnessKey, err := tlog.NewVerifierKey("witness", tlog.CosignerKey, key.Public().(ed25519.PublicKey))
	n.must(err)
	n.write("witnesses", fmt.Appendf(nil, "log %s\nwitness w %s\nquorum w\n", logKey, witnessKey))
}

const nationalTable = `{"tableId": "test", "value": "speed", "unit": "km/h", "scale": -3, "rounding": "ROUNDING_DOWN",
	"step": "1", "bands": [{"absolute": "3000"}], "source": "a test", "sourceStatus": "SOURCE_STATUS_EXAMPLE"}`

// measure records one more measurement of "road", with a picture, and one of "home".
func (n *network) measure() {
	evidenceKey := n.do("evidence key " + n.KeyPath(devnet.EvidenceKey))
	n.do("meter simulate road --passes 1 --value 80 --seed 1 --evidence plate --evidence-key "+evidenceKey,
		"meter simulate home --passes 1 --seed 1")
}

// recordNews records what the loner lacks: later measurements, two broken seals, a suspension and a revocation.
func (n *network) recordNews() {
	n.measure()
	n.enact("meter status seal-broken home --reason open --out draft",
		"meter status seal-broken road --reason open --out draft",
		"approval status suspend speed --reason recall --out draft",
		"table draft table.json --from 2101-01-01 --out draft")
	n.do("node revoke endorser-university --reason copied --key net/keys/university.pem")
	n.settle()
}

// recoverFromLoner continues the stopped loner's ledger, as if the other replicas were lost. That drops the news.
func (n *network) recoverFromLoner() {
	dir := "net/nodes/" + loner
	n.do("recovery lock "+dir+"/config.yaml --out lock", "recovery draft lock --ledger "+dir+"/data --out draft")
	roots := []string{n.KeyPath("authority"), n.KeyPath("institute"), n.KeyPath("operator")}
	n.sign(slices.Concat(roots, []string{dir + "/cosigner.next.pem", dir + "/log.next.pem"})...)
	n.do("recovery apply " + dir + "/config.yaml signed")
}
