package metering

import (
	"context"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// A failedInput describes a sample whose result is EXECUTION_FAILED.
type failedInput struct {
	module digest.Digest
	shape  diagnose.Shape
}

// explainFailures sets the cause of each sample on which the module failed.
//
// Only the module states its capacity, and a meter does not have the module. It is fetched only after a failure, so
// that signing never waits for an endorser, and so that the ledger records the failed measurement like any other.
func (m *MeterFlags) explainFailures(ctx context.Context, sent []SentSample) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	modules := map[digest.Digest]*profile.Module{}
	for i := range sent {
		failed := sent[i].failed
		if failed == nil {
			continue
		}
		if _, asked := modules[failed.module]; !asked {
			modules[failed.module] = m.fetchModule(ctx, failed.module)
		}
		sent[i].Cause = failureCause(modules[failed.module], failed.shape)
	}
}

// fetchModule returns nil if the module is withheld, or if no endorser answers.
func (m *MeterFlags) fetchModule(ctx context.Context, id digest.Digest) *profile.Module {
	content, err := m.PublicModule(ctx, id)
	if err != nil {
		return nil
	}
	module, _ := profile.Check(content) // an endorser has run these bytes
	return module
}

// failureCause explains the failure of a module, which is nil if it is not available.
func failureCause(module *profile.Module, input diagnose.Shape) string {
	const runIt = `"lacre module run" with the module's file and this recording names the cause`
	if module == nil {
		return remedy.Text("the module could not be fetched, so the cause is unknown: it trapped, ran out of fuel, "+
			"gave a malformed result, or has no room for "+input.String(), runIt)
	}
	if cause := diagnose.TooLong(module, input); cause != "" {
		return remedy.Text(cause, "send shorter recordings, or have a module with a larger SAMPLES approved")
	}
	return remedy.Text("the module trapped, ran out of fuel or gave a malformed result", runIt)
}
