package tests

import (
	"fmt"
	"os"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
)

// extract writes the recording that version 1.0.0 of the module ocmf measures for a session of one record. Scripts send
// it to get the measurements of an old ledger, because the importer adds none for that version.
func extract(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: extract RECORD CSV")
	}
	records, err := charging.Read([]byte(ts.ReadFile(args[0])))
	ts.Check(err)
	channels, err := ocmf.Samples(ocmf.Extract(records[0].Payload))
	ts.Check(err)

	var table []byte
	for i := range channels[0] {
		table = fmt.Appendf(table, "%d,%d\n", channels[0][i], channels[1][i])
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), table, 0o600))
}
