package standing

import (
	"crypto/sha256"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/sandbox/wasmtest"
)

func TestARecalculationUsesTheTableInForce(t *testing.T) {
	testtier.Integration(t)
	s, m, _ := fixed(t, "speed", always)
	s.pass(m, 2)
	s.table(20_000)
	s.wait(3)
	vehicle := s.pass(m, 2)
	s.replace(m, vehicle.parameters, 1, "km 7")
	var bundles [2]recordv1.Bundle
	for i, name := range []string{"earlier", "bundle"} {
		s.lacre("bundle get m-1 %d --out @/%s", i+1, name)
		s.must(proto.Unmarshal(s.read(name), &bundles[i]))
	}
	bundles[1].NationalTable = bundles[0].GetNationalTable()
	outdated, err := proto.Marshal(&bundles[1])
	s.must(err)
	got := one[verdict](s, "receipt verify %s", s.write("bundle", outdated))
	s.agree("receipt verify", vehicle, answerOf(&got.Assessment, got.Summary), s.want(vehicle))
}

func TestAnEndlessModuleFromAnotherNetworkIsNotRun(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	s := serve(t, "speed", state.RecordVersion)
	endless := wasmtest.WithMeasure(nil, wasmtest.Block(0x03, wasmtest.I32, wasmtest.Idx(0x0c, 0)), wasmtest.End).Encode()
	own, module := *s.instrument, *s.instrument.Current()
	module.FuelLimit = 1 << 52
	own.Modules = append(own.Modules[:0:0], module)
	s.instrument, s.Algorithm = &own, sha256.Sum256(endless)
	s.approve(always)
	s.pass(s.register("m-1", "km 7", always), 2)
	s.lacre("bundle get m-1 1 --module %s --out @/bundle", s.write("endless.wasm", endless))
	other, err := os.ReadFile("../../../core/testdata/receipts/trust.bundle")
	s.must(err)
	s.write("trust", other)
	s.agree("receipt verify", nil, one[verdict](s, "receipt verify @/bundle").Assessment.Outcome, "forged")
}
