package command

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// writeSurvey simulates 50 vehicles at 50 to 148 km/h over loops that are registered as 2 m apart. It returns the
// command that compares them with a reference whose expanded uncertainty is 0.2 %.
func writeSurvey(t *testing.T, flaws sim.Flaws, spacingErrorM float64) []string {
	t.Helper()
	folder := t.TempDir()
	table := []byte("file,reference (km/h)\n")
	for i := range 50 {
		rng := sim.NewRand(1, uint64(i))
		config := sim.Good(float64(50+2*i), 1000, 2, sim.Families, rng)
		config.SpacingErrorM = spacingErrorM
		pass := flaws.Pass(config, rng)
		var rows []byte
		for j, first := range pass.Samples[0] {
			rows = fmt.Appendf(rows, "%d,%d\n", first, pass.Samples[1][j])
		}
		name := fmt.Sprintf("vehicle-%d.csv", i)
		write(t, filepath.Join(folder, name), rows)
		table = fmt.Appendf(table, "%s,%.2f\n", name, pass.Truth.SpeedKmh*(1+0.001*rng.NormFloat64()))
	}
	reference := write(t, filepath.Join(t.TempDir(), "reference.csv"), table)
	return []string{"meter", "compare", folder, "--reference", reference, "--module=speed", "--rate=1000", "--scale=1",
		"--parameter=channel_spacing=2 m", "--uncertainty=0.2%", "--permissible=3%"}
}

// Each installation stays within the permissible error, so only --consistency can tell the flawed ones.
func TestComparisonFindsFlawsOfAnInstallation(t *testing.T) {
	testtier.Integration(t)
	scanning := sim.Flaws{ChannelDelaySec: 500e-6}
	filters := sim.Flaws{FilterSec: 2e-3, FilterMismatchSec: 700e-6}
	findings := map[int]string{
		base.ExitOK:          "The errors are consistent",
		base.ExitRefuted:     "The errors are inconsistent",
		base.ExitUndecidable: "It is unknown whether",
	}
	for name, c := range map[string]struct {
		flaws         sim.Flaws
		spacingErrorM float64
		flag          string
		want          int
	}{
		"sound":            {spacingErrorM: 0.003, want: base.ExitOK},
		"undeclared delay": {flaws: scanning, want: base.ExitRefuted},
		"older module":     {flaws: scanning, flag: "--module=speed 2.0.0", want: base.ExitRefuted},
		"declared delay":   {flaws: scanning, flag: "--parameter=channel_delay=500 us", want: base.ExitOK},
		"wrong sign":       {flaws: scanning, flag: "--parameter=channel_delay=-500 us", want: base.ExitRefuted},
		"coarse reference": {flaws: scanning, flag: "--uncertainty=1.2%", want: base.ExitUndecidable},
		"unequal filters":  {flaws: filters, want: base.ExitRefuted},
		"declared filters": {flaws: filters, flag: "--parameter=channel_delay=-700 us", want: base.ExitOK},
		"fast clock":       {flaws: sim.Flaws{ClockError: 0.01}, want: base.ExitRefuted},
		"slow clock":       {flaws: sim.Flaws{ClockError: -0.01}, want: base.ExitRefuted},
		"paced by loops":   {flaws: sim.Flaws{ClockPull: 0.02}, want: base.ExitRefuted},
		"free gates":       {flaws: sim.Flaws{GateSec: 1e-3}, want: base.ExitRefuted},
		"displaced loop":   {spacingErrorM: -0.02, want: base.ExitRefuted},
	} {
		t.Run(name, func(t *testing.T) {
			args := writeSurvey(t, c.flaws, c.spacingErrorM)
			if name, _, _ := strings.Cut(c.flag, "="); name != "" {
				replaced := func(arg string) bool { return name != "--parameter" && strings.HasPrefix(arg, name+"=") }
				args = append(slices.DeleteFunc(args, replaced), c.flag)
			}
			if code, output := run(t, args...); code != base.ExitOK {
				t.Fatalf("exit code %d without --consistency:\n%s", code, output)
			}
			code, output := run(t, append(args, "--consistency")...)
			t.Log(output)
			if code != c.want || !strings.Contains(output, findings[c.want]) {
				t.Errorf("exit code %d, want %d and %q", code, c.want, findings[c.want])
			}
		})
	}
}

// The module notices these flaws itself, and its refusals keep the comparison from passing.
func TestComparisonListsRefusalsOfAnInstallation(t *testing.T) {
	testtier.Integration(t)
	for name, flaws := range map[string]sim.Flaws{
		"held readings": {GateSec: 4.3e-3},
		"counter steps": {GateSec: 1e-4, CounterStepCounts: 128},
		"lost samples":  {LostSamples: 0.01},
		"unequal loops": {LoopMismatchM: 0.1},
		"mains hum":     {HumCounts: 100, HumHz: 60},
		"tracking":      {TrackingSec: 5},
	} {
		code, output := run(t, append(writeSurvey(t, flaws, 0), "--consistency")...)
		if code == base.ExitOK || !strings.Contains(output, "\nrefused: line") {
			t.Errorf("%s: exit code %d:\n%s", name, code, output)
		}
	}
}
