package tests

import (
	"encoding/binary"
	"os"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/vector"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// decoded prints the raw vectors of a bundle or of a stopped replica's data directory, as little-endian samples.
// Charging records are text in that form. Stored vectors are compressed, so a search of the files would miss the text.
func decoded(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: decoded BUNDLE|DIR")
	}
	path := ts.MkAbs(args[0])
	info, err := os.Stat(path)
	ts.Check(err)
	if !info.IsDir() {
		bundle, err := receipt.ParseBundle([]byte(ts.ReadFile(path)))
		ts.Check(err)
		r, err := receipt.Parse(bundle.GetReceipt())
		ts.Check(err)
		printSamples(ts, r.Measurement, bundle.GetRawVector())
		return
	}
	archive, err := datadir.OpenArchive(path)
	ts.Check(err)
	defer archive.Close()
	for height := range archive.Blocks() {
		block, err := archive.Block(height)
		ts.Check(err)
		for i, raw := range block.RawVectors {
			if raw != nil {
				m, err := receipt.ParseMeasurement(block.Leaves[i])
				ts.Check(err)
				printSamples(ts, m, raw)
			}
		}
	}
}

func printSamples(ts *testscript.TestScript, m *receipt.Measurement, raw []byte) {
	channels, err := vector.Decode(m.Sample.Encoding, m.Sample.Channels, m.Sample.SamplesPerChannel, raw)
	ts.Check(err)
	for _, samples := range channels {
		ts.Check(binary.Write(ts.Stdout(), binary.LittleEndian, samples))
	}
}
