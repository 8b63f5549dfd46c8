package batch

import (
	"crypto"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/identity"
)

func simulatedKey(c *curve.Curve, name string) *curve.Key {
	secret := sha256.Sum256([]byte(name))
	return c.Simulate(secret[:]).Key
}

func TestAStationNeedsAConfirmedKey(t *testing.T) {
	n := newOffice(t)
	key, forged, k1 := simulatedKey(curve.P256, "a"), simulatedKey(curve.P256, "b"), simulatedKey(curve.All[3], "a")
	fill := strings.NewReplacer("KEY64", base64.StdEncoding.EncodeToString(key.Info()),
		"KEY", fmt.Sprintf("%X", key.Info()),
		"OTHER", fmt.Sprintf("%X", forged.Info()), "K1", fmt.Sprintf("%X", k1.Info()),
		"SUM", fmt.Sprintf("sha256:%x", key.Digest()), "FORGED", fmt.Sprintf("sha256:%x", forged.Digest())).Replace
	const head = "meter,serial,station key,record key digest\n"
	for name, c := range map[string]struct{ table, list, fault string }{
		"confirmed in the table":    {head + "s,A 1,KEY,SUM", "", ""},
		"confirmed in a list":       {head + "s,A 1,,SUM", "Delivery 7\nBatch;Serial No.;Public Key\n7;a-1;KEY64", ""},
		"one of two signers":        {head + "s,A 1,KEY,FORGED SUM", "", ""},
		"without records":           {"meter,station key\ns,KEY", "", ""},
		"a key that records share":  {head + "s,A 1,KEY,SUM\nt,A 2,KEY,SUM", "", ""},
		"only prefilled":            {head + "s,A 1,,SUM", "", "the key of A 1 is not confirmed"},
		"the digest is copied":      {head + "s,A 1,SUM,SUM", "", "neither hexadecimal nor base64"},
		"the digest is deleted":     {head + "s,A 1,,", "", "not confirmed"},
		"forged records":            {head + "s,A 1,KEY,FORGED", "", "did not sign the records"},
		"another station's key":     {head + "s,A 1,,FORGED", "serial,key\nA 1,KEY\nA 2,OTHER", "did not sign the records"},
		"not in the list":           {head + "s,A 1,,SUM", "serial,key\nA 2,KEY", "not confirmed"},
		"the table against a list":  {head + "s,A 1,OTHER,FORGED", "serial,key\nA 1,KEY", "line 2 of the list"},
		"a list without keys":       {head + "s,A 1,,SUM", "serial,site\nA 1,here", "needs a line that names the columns"},
		"a key that is filled down": {"meter,station key\ns,KEY\nt,KEY", "", "line 2 has the same key"},
		"parameters instead":        {"meter,record key digest,public_key_1\ns,SUM,00", "", "not confirmed"},
		"a curve of version 2":      {"meter,station key\ns,K1", "", "checks only P-256"},
	} {
		d := Drafting{Change: Register, Ledger: n.Store, NetworkID: n.ID, Now: today(n),
			Modules: []typeapproval.Module{{Digest: digest.Plain(ocmf.Module()), Name: ocmf.Name, Version: ocmf.ModuleVersion,
				Schema: approval.SchemaOf(ocmf.Schema()), Standing: state.InForce}},
			ForAll: map[string]string{"module": "ocmf 1.0.0", "table": "none", "certificate": "1", "from": "2026-03-01",
				"until": "2027-03-01"},
			Keys: func(id string) (crypto.PublicKey, identity.SPKI, error) {
				return statetest.Key(id).Public(), identity.SPKI{}, nil
			}}
		table, err := ParseTable(fill(c.table))
		if err == nil && c.list != "" {
			d.StationKeys, err = ParseTable(fill(c.list))
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		messages, err := d.Draft(table)
		if c.fault != "" || err != nil {
			if err == nil || c.fault == "" || !strings.Contains(err.Error(), c.fault) {
				t.Errorf("%s: %v, want %q", name, err, c.fault)
			}
			continue
		}
		r := messages[0].(*recordv1.MeterRegistration)
		if !slices.Equal(r.GetParameters(), key.Parameters()[:ocmf.ParameterCount]) ||
			r.GetSampleRateMillihertz() != ocmf.SampleRateMillihertz {
			t.Errorf("%s: %v", name, r)
		}
	}
}
