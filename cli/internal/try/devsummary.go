package try

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// printDevSummary prints the short form of printNetwork.
func printDevSummary(a *base.App, n *devnet.Network, d *dev, created bool, site, vehicle string) error {
	prepared := slices.ContainsFunc(devMeters(n), func(m devMeter) bool { return m.ID == devnet.OwnMeter })
	s := base.Summary{
		Tone:     screen.Good,
		Verdict:  "Ready: the network has resumed. Ctrl-C stops it.",
		Warnings: []string{"For development only: its directory contains all private keys."},
	}
	if created {
		s.Verdict = fmt.Sprintf("Ready: a new network of %d nodes is running. Ctrl-C stops it.", len(n.Nodes))
	}
	if vehicle != "" {
		s.Add("Vehicle", vehicle)
	}
	s.Add("Web site", site+" looks up a receipt's code")
	if !d.ready {
		s.Add("Office", `"lacre office" is the notified body's web application`)
	}
	if !prepared {
		s.Next = []string{"For an approved module, meters and simulated traffic, press Ctrl-C and run this " +
			"command again with --ready."}
	}
	if err := a.PrintSummary(s); err != nil {
		return err
	}
	const heading = "Try in another terminal (--details has addresses, keys and more commands):"
	text := heading + "\n  " + strings.Join(firstCommands(n, prepared, d.traffic()), "\n  ") + "\n"
	if d.processes {
		text += processCommands(n)
	}
	return a.Print(nil, text)
}

// firstCommands returns a few commands to paste. Each names the network or its trust bundle, because the other
// terminal's environment may name another one. With traffic they are the README's commands. Without it there may be
// no measurement yet, so the first command makes some.
func firstCommands(n *devnet.Network, prepared, traffic bool) []string {
	here, err := os.Getwd()
	if err != nil {
		here = n.Dir
	}
	at := " --network " + shell.Path(below(here, n.Dir))
	if !prepared {
		return append(shellSetup(here), "lacre network show"+at, "lacre node list"+at)
	}
	id := devnet.RoadMeter
	first := "lacre meter measurements " + id
	if !traffic {
		id = devnet.OwnMeter
		first = "lacre meter simulate " + id + " --passes 5"
	}
	trust := " --trust " + shell.Path(below(here, n.TrustPath()))
	return append(shellSetup(here),
		first+at,
		"lacre receipt get "+id+" 1 --out receipt.tlog"+at,
		"lacre receipt verify receipt.tlog"+trust,
		"lacre receipt code receipt.tlog",
		"lacre audit"+at)
}
