package command

import (
	"github.com/spf13/cobra"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/auditor"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/body"
	"github.com/lacre-metrology/lacre/cli/internal/measurementcmd"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
	"github.com/lacre-metrology/lacre/cli/internal/ocmfcheck"
	"github.com/lacre-metrology/lacre/cli/internal/operator"
)

func newKey(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "key",
		Short: "Create, show and back up keys, and list what a key signed",
	}, operator.NewKeyNew(a), operator.NewKeyShow(a), operator.NewKeyBackup(a), auditor.NewKeyUses(a))
}

func newMeter(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "meter",
		Short: "Meters: list, show, register, send, simulate, bill, change",
		Long: `Each meter has a directory, by default meters/METER in the network directory. In
it, key.pem signs samples, tls.pem secures connections, meter.json describes the
registration, and outbox/ stores each sample until its receipt is verified.`,
	}, body.NewMeterList(a), body.NewMeterShow(a), metering.NewMeterKeygen(a), body.NewMeterRegister(a),
		metering.NewMeterSend(a), metering.NewMeterSimulate(a), metering.NewMeterConformance(a),
		measurementcmd.NewMeterMeasurements(a), measurementcmd.NewMeterBill(a), body.NewMeterHistory(a),
		body.NewMeterCompare(a), body.NewMeterStatus(a), body.NewMeterParameters(a), body.NewMeterBatch(a),
		base.RareCommand(metering.NewMeterHeartbeat(a)), base.RareCommand(metering.NewMeterEnrol(a)),
		base.RareCommand(body.NewMeterChallenge(a)), base.RareCommand(metering.NewMeterOutbox(a)),
		base.RareCommand(auditor.NewMeterSilence(a)), base.RareCommand(body.NewMeterCorrect(a)),
		base.RareCommand(body.NewMeterDoubt(a)), base.RareCommand(body.NewMeterRollover(a)))
}

func newModule(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "module",
		Short: "Measuring modules: list, create, lower, inspect, run, test, install, export",
		Long: `A module is the WebAssembly program that computes a measured value from a
signal. It is identified by the SHA-256 of its file. Any command that takes a
module file also accepts an instrument name, which selects a built-in module:
` + strings.Join(instrument.Names(), ", ") + `. A version may follow, as in "speed 2.0.0".`,
	}, body.NewModuleList(a), body.NewModuleShow(a), body.NewModuleNew(a), body.NewModuleLower(a),
		body.NewModuleInspect(a), body.NewModuleRun(a), body.NewModuleTest(a), operator.NewModuleInstall(a),
		body.NewModuleGet(a), body.NewModuleExport(a))
}

func newOCMF(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "ocmf",
		Short: "Charging records: check them and import them into the ledger",
		Long: `Charging stations sign records of the energy they deliver, usually in the Open
Charge Metering Format (OCMF). See docs/charging-records.md for the supported
formats and what a record proves.`,
	}, ocmfcheck.NewOCMFVerify(a), ocmfcheck.NewOCMFKey(a), metering.NewOCMFStations(a), metering.NewOCMFImport(a),
		metering.NewOCMFSimulate(a))
}
