package command

import (
	"github.com/spf13/cobra"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/auditor"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/measurementcmd"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
	"github.com/lacre-metrology/lacre/cli/internal/notifiedbody"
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
	},
		notifiedbody.NewMeterList(a),
		notifiedbody.NewMeterShow(a),
		metering.NewMeterKeygen(a),
		notifiedbody.NewMeterRegister(a),
		metering.NewMeterSend(a),
		metering.NewMeterSimulate(a),
		metering.NewMeterConformance(a),
		measurementcmd.NewMeterMeasurements(a),
		measurementcmd.NewMeterBill(a),
		notifiedbody.NewMeterHistory(a),
		notifiedbody.NewMeterCompare(a),
		notifiedbody.NewMeterStatus(a),
		notifiedbody.NewMeterParameters(a),
		notifiedbody.NewMeterBatch(a),
		base.RareCommand(metering.NewMeterHeartbeat(a)),
		base.RareCommand(metering.NewMeterEnrol(a)),
		base.RareCommand(notifiedbody.NewMeterChallenge(a)),
		base.RareCommand(metering.NewMeterOutbox(a)),
		base.RareCommand(auditor.NewMeterSilence(a)),
		base.RareCommand(notifiedbody.NewMeterCorrect(a)),
		base.RareCommand(notifiedbody.NewMeterDoubt(a)),
		base.RareCommand(notifiedbody.NewMeterRollover(a)),
	)
}

func newModule(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "module",
		Short: "Measuring modules: list, create, lower, inspect, run, test, install, export",
		Long: `A module is the WebAssembly program that computes a measured value from a
signal. It is identified by the SHA-256 of its file. Any command that takes a
module file also accepts an instrument name, which selects a built-in module:
` + strings.Join(instrument.Names(), ", ") + `. A version may follow, as in "speed 2.0.0".`,
	},
		notifiedbody.NewModuleList(a),
		notifiedbody.NewModuleShow(a),
		notifiedbody.NewModuleNew(a),
		notifiedbody.NewModuleLower(a),
		notifiedbody.NewModuleInspect(a),
		notifiedbody.NewModuleRun(a),
		notifiedbody.NewModuleTest(a),
		operator.NewModuleInstall(a),
		notifiedbody.NewModuleGet(a),
		notifiedbody.NewModuleExport(a),
	)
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
