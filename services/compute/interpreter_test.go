package compute_test

import (
	"bytes"
	"runtime"
	"testing"

	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
)

func TestInterpreterOnlyEndorsesTheSameClaim(t *testing.T) {
	b := newBench(t)
	sample := b.capture()
	endorse := func(interpreted bool) []byte {
		t.Helper()
		if err := b.install(b.module); err != nil {
			t.Fatal(err)
		}
		list, err := b.client.ListAlgorithms(b.ctx, &computev1.ListAlgorithmsRequest{})
		if err != nil || list.GetAlgorithms()[0].GetInterpreterOnly() != interpreted {
			t.Fatalf("got %v and %v, want interpreter_only: %t", list, err, interpreted)
		}
		response, err := b.endorse(sample)
		if err != nil {
			t.Fatal(err)
		}
		return response.GetOutcomes()[0].GetClaim()
	}
	compiled := endorse(runtime.GOARCH != "amd64")

	b.config.InterpreterOnly = true
	if err := b.service.Reload(b.config); err == nil {
		t.Error("a reload accepted the setting without applying it")
	}
	for name, dir := range map[string]string{"stored": b.config.Modules, "newly installed": t.TempDir()} {
		b.stop()
		b.config.Modules = dir
		b.start()
		if got := endorse(true); len(got) == 0 || !bytes.Equal(got, compiled) {
			t.Errorf("the %s module gives the claim %x, want %x", name, got, compiled)
		}
	}
}
