package charging_test

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Whatever a file has, reading ends with records or an error, and no change of a record is called genuine.
func FuzzRead(f *testing.F) {
	s := session(7, 1000, 2000)
	genuine := map[string]bool{}
	for _, separate := range []bool{false, true} {
		s.Separate = separate
		for _, payload := range s.Payloads() {
			genuine[payload] = true
		}
		all := s.Records(sim.Key(sim.Station))
		f.Add(strings.Join(all, "\n"))
		f.Add(xmlOf(hex.EncodeToString(publicKey(f)), all...))
	}
	f.Add(`OCMF|{"PG":"T1","RD":[{"TX":"B","RU":"kWh"},{}]}|{"SD":"00"}`)
	f.Add("<values><value><encodedData>4f434d467c</encodedData></value></values>")
	public := key(f)
	f.Fuzz(func(t *testing.T, text string) {
		records, err := charging.Read([]byte(text))
		if err != nil {
			return
		}
		report := charging.Verify(records, public)
		for _, c := range report.Records {
			if c.Verdict == receipt.Verified && !genuine[c.Payload] {
				t.Errorf("genuine: %q", c.Payload)
			}
		}
		if _, err := new(charging.Ledger).Plan(public.Point().Parameters(), records); err != nil {
			t.Error(err)
		}
	})
}
