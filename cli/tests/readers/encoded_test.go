package readers_test

import (
	"archive/zip"
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/toolchain/lower"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/trustfile"
	"github.com/lacre-metrology/lacre/sandbox/profile"
	"github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

// The large WAV file is tested in package meter, and the large bill file in package billfile.

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// checkRead checks that a valid file is read within the cap on memory.
func checkRead(t *testing.T, content []byte, read func(path string) error) {
	t.Helper()
	path := write(t, content)
	testmemory.Check(t, len(content), "", func() error { return read(path) })
}

// simulatedRunner runs the algorithm of a test network.
type simulatedRunner struct{ algorithm receipttest.Algorithm }

func (r simulatedRunner) Run(_, input []byte, fuelLimit uint64) (result []byte, fuelUsed uint64, err error) {
	result, fuelUsed = r.algorithm.Run(input, fuelLimit)
	return result, fuelUsed, nil
}

func TestALargeBundleAndItsCaseFileAreVerified(t *testing.T) {
	testtier.Integration(t)
	algorithm := receipttest.Height(10)
	n := receipttest.Found(t, algorithm)
	n.Register("m")
	samples := receipttest.Pulse(100, 3)
	for c := range samples {
		samples[c] = slices.Repeat(samples[c], 2000) // nearly the largest raw vector
	}
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m", Samples: samples})[0]
	parts := n.BundleWithStanding(index)
	parts.Module = algorithm.Module
	bundle := must(receipt.BuildBundle(parts))

	photograph := make([]byte, 16<<20)
	must(rand.NewChaCha8([32]byte{}).Read(photograph))
	var caseFile bytes.Buffer
	archive := zip.NewWriter(&caseFile)
	for name, content := range map[string][]byte{receiptcheck.CaseBundle: bundle, "photograph.jpg": photograph} {
		must(must(archive.CreateHeader(&zip.FileHeader{Name: name})).Write(content))
	}
	must(0, archive.Close())

	options := receiptfile.Options{Trust: n.Trust(), Runner: simulatedRunner{algorithm}}
	for _, content := range [][]byte{bundle, caseFile.Bytes()} {
		checkRead(t, content, func(path string) error {
			v, err := receiptfile.Verify(t.Context(), path, options)
			if err == nil && v.Verdict != receipt.Verified {
				return fmt.Errorf("%s: %s", v.Verdict, v.Conclusion)
			}
			return err
		})
	}
}

func TestTheLongestTrustBundleIsRead(t *testing.T) {
	testtier.Integration(t)
	policy := must(trustfile.Read("../../../core/testdata/receipts/trust.bundle")).Newest().Policy
	var epochs []trust.Epoch
	for i := range uint64(trust.MaxEpochs) {
		epochs = append(epochs, trust.Epoch{Policy: policy, LastSize: i + 1})
	}
	checkRead(t, must(trust.New(epochs...)).Bytes(), fromPath(trustfile.Read))
}

func TestALargeBatchIsRead(t *testing.T) {
	testtier.Integration(t)
	place := statement.Place{NetworkID: [32]byte{1}, Sequence: 2, Predecessor: [32]byte{2}}
	var messages []proto.Message
	for i := range 10_000 {
		id := fmt.Sprint("m-", i)
		messages = append(messages, &recordv1.MeterStatus{
			Header: place.Header(record.SubjectMeter(id), time.Unix(1, 0)), MeterId: id,
			Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: 7e18, Reason: "recall",
		})
	}
	drafts, statements, err := batch.Draft(messages)
	if err != nil {
		t.Fatal(err)
	}
	checkRead(t, drafts, fromPath(batch.Read))

	key := statetest.Body()
	for _, e := range statements {
		must(0, e.Sign(key, signature.Ed25519))
	}
	checkRead(t, must(statements.Encode()), fromPath(batch.ReadSigned))
}

func TestTheLargestModuleIsRead(t *testing.T) {
	testtier.Integration(t)
	const drop = 0x1a
	step := wasmtest.Cat(wasmtest.I32Const(1), wasmtest.Op(drop))
	code := bytes.Repeat(step, (profile.MaxModuleBytes-1000)/len(step))
	module := wasmtest.WithMeasure(nil, code, wasmtest.I32Const(8), wasmtest.End)
	checkRead(t, module.Encode(), fromBytes(profile.Check))

	compiled := append(module.Sections(), wasmtest.Custom(".debug_info", make([]byte, 16<<20)))
	checkRead(t, wasmtest.Assemble(compiled), fromBytes(lower.Module))
}

func TestLargeKeyFilesAreRead(t *testing.T) {
	testtier.Integration(t)
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(statetest.Body()))})
	comment := []byte("Bag Attributes\n")
	comments := bytes.Repeat(comment, (keyfile.MaxTLSBytes-len(key))/len(comment))
	checkRead(t, append(comments, key...), func(path string) error {
		file, err := keyfile.Read(path, keyfile.MaxTLSBytes)
		if err == nil {
			_, err = file.PrivateKey()
		}
		return err
	})

	authorities := must(os.ReadFile("../../../core/testdata/renewal/all.pem"))
	checkRead(t, bytes.Repeat(authorities, 1000), fromPath(keyfile.ReadPool))
}
