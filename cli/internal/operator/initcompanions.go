package operator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/settings/tsaconfig"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// companionFlags are the flags of `init` for the web site, the mirror and the feeder.
type companionFlags struct {
	site, mirror, feeder string // listen addresses
	behindProxy          bool
	tsa                  []string
	authorities          string
}

func (c *companionFlags) declare(command *cobra.Command) {
	f := command.Flags()
	optionalAddress := func(value *string, name string, port int, usage string) {
		f.StringVar(value, name, "", usage)
		f.Lookup(name).NoOptDefVal = fmt.Sprint("127.0.0.1:", port)
	}
	optionalAddress(&c.site, "site", serviceconfig.DefaultPort("public", "server.listen"),
		"set up the web site at this `address`")
	optionalAddress(&c.mirror, "mirror", serviceconfig.DefaultPort("mirror", "admin.listen"),
		"set up a mirror with this admin `address`")
	optionalAddress(&c.feeder, "feeder", serviceconfig.DefaultPort("feeder", "listen"),
		"set up the feeder at this `address`")
	f.BoolVar(&c.behindProxy, "behind-proxy", false,
		"with --site: a reverse proxy terminates TLS, so allow plain HTTP on any address")
	f.StringArrayVar(&c.tsa, "tsa", nil, "with --feeder: `URL` of a time-stamping authority; can be repeated")
	base.AuthoritiesFlag(f, &c.authorities)
	base.Rare(command, "behind-proxy", "tsa", "authorities")
}

// plan checks the flags, and reads the file that they name.
func (c *companionFlags) plan() (plan founding.CompanionPlan, err error) {
	switch {
	case c.behindProxy && c.site == "":
		return plan, base.Usage("--behind-proxy needs --site")
	case (len(c.tsa) > 0) != (c.authorities != ""):
		return plan, base.Usage("time stamps need both --tsa URL and --authorities FILE")
	case len(c.tsa) > 0 && c.feeder == "":
		return plan, base.Usage("--tsa and --authorities need --feeder")
	}
	for _, wanted := range []founding.Companion{
		{Name: "site", Listen: c.site, BehindProxy: c.behindProxy},
		{Name: "mirror", Listen: c.mirror},
		{Name: "feeder", Listen: c.feeder},
	} {
		if wanted.Listen == "" {
			continue
		}
		if err := checkCompanion(wanted); err != nil {
			return plan, err
		}
		plan.Companions = append(plan.Companions, wanted)
	}
	if len(c.tsa) == 0 {
		return plan, nil
	}
	if _, err := tsaconfig.ParseURLs(c.tsa); err != nil {
		return plan, base.Usage("--tsa: %w", err)
	}
	if _, err := base.ReadAuthorities(c.authorities); err != nil {
		return plan, err
	}
	plan.TSA = []byte(strings.Join(c.tsa, "\n") + "\n")
	plan.Authorities, err = userfile.Read(c.authorities, timestamp.MaxAuthoritiesBytes)
	return plan, err
}

func checkCompanion(c founding.Companion) error {
	err := c.Validate()
	if err == nil {
		return nil
	}
	c.BehindProxy = true
	if c.Validate() == nil {
		return base.Usage("--site=%s would serve plain HTTP to other machines: add --behind-proxy if a reverse proxy "+
			"terminates TLS, or leave out the address and then set up TLS in the configuration", c.Listen)
	}
	return base.Usage("--%s=%s: %w", c.Name, c.Listen, err)
}

// runAddCompanions sets up companions in a directory whose nodes, if it has any, need nothing from this command.
func runAddCompanions(a *base.App, i *initialise, dir string) error {
	if len(i.admin) > 0 {
		return base.Usage("--admin is only for nodes that are being set up; edit admin.listen in the configuration")
	}
	if i.network == "" && i.networkID != "" {
		return base.Usage("--network-id needs --network")
	}
	if i.network != "" {
		report, err := founding.CopyNetwork(dir, i.network, i.networkID)
		if err != nil {
			if report != nil {
				a.Say("%s", escape.Block(escape.Fields(report).Text()))
			}
			return err
		}
		if i.networkID == "" {
			sayFolded(a, "compare the trust digest with the one that the founders published: %s", report.TrustDigest)
		}
		sayFolded(a, "if nodes have changed since the founding, get an organisation's network.json and run "+
			"\"lacre network learn network.json --network %s\"", shell.Path(dir))
	}
	for _, existing := range i.namedCompanions(dir) {
		if existing.Config != "" {
			sayFolded(a, "%s exists and was not changed", existing.Config)
		}
	}
	ranWithFlags := hasFile(dir, "feeder/public") && !hasFile(dir, "feeder/config.yaml")
	if ranWithFlags && i.companionFlags.feeder != "" {
		sayFolded(a, "the feeder's configuration takes precedence over its unit's flags: copy any that you changed, "+
			"such as --stamp-hash, and restart it")
	}
	if err := founding.AddCompanions(dir, i.companions); err != nil {
		return err
	}
	setups := i.namedCompanions(dir)
	adviseOnCompanions(a, setups)
	return a.Print(struct {
		Companions []founding.CompanionSetup `json:"companions"`
	}{setups}, listCompanions(setups))
}

// namedCompanions describes those companions in dir that the command line names.
func (i *initialise) namedCompanions(dir string) []founding.CompanionSetup {
	return slices.DeleteFunc(founding.Companions(dir), func(setup founding.CompanionSetup) bool {
		isSame := func(c founding.Companion) bool { return c.Name == setup.Name }
		return !slices.ContainsFunc(i.companions.Companions, isSame)
	})
}

// listCompanions returns the command line of each companion.
func listCompanions(setups []founding.CompanionSetup) string {
	var b strings.Builder
	for _, setup := range setups {
		if setup.Config == "" {
			escape.Fprintf(&b, "  %-24s is configured when the directory gets its network\n", setup.Name)
		} else {
			escape.Fprintf(&b, "  %s\n", setup.Command)
		}
	}
	return b.String()
}

// adviseOnCompanions prints what is missing, and what to start.
func adviseOnCompanions(a *base.App, setups []founding.CompanionSetup) {
	var units []string
	for _, setup := range setups {
		for _, missing := range setup.Missing {
			sayFolded(a, "%s: %s", setup.Name, missing)
		}
		if setup.ObserverKey != "" {
			sayFolded(a, "unless measurements are public, the mirror must become an observer: run "+
				"\"lacre key show %s --public-out mirror.pub\", and have the network or a change drafted with "+
				"\"--observer NAME=mirror.pub\"; never send the private key", shell.Path(setup.ObserverKey))
		}
		if setup.Unit != "" && len(setup.Missing) == 0 {
			units = append(units, setup.Unit)
		}
	}
	if len(units) > 0 {
		sayFolded(a, "with systemd, run \"systemctl enable --now %s\"", strings.Join(units, " "))
	}
}
