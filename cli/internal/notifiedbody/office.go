package notifiedbody

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/office"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// officeRun is the command line of `office`.
type officeRun struct {
	base.Target
	chips                 enrolling.Trust
	keys, programs, names []string
	inbox, listen         string
	noBrowser             bool
	anyUser               bool
}

// NewOffice returns the command "lacre office".
func NewOffice(a *base.App) *cobra.Command {
	var o officeRun
	c := a.Reading(&cobra.Command{
		Use:   "office",
		Short: "Do a notified body's work in a browser",
		Long: `Opens a web application on this computer, and runs until you press Ctrl-C. It
has the register, forms for approvals, verifications and corrections, and a
review page on which you sign. Only the browser that opens the printed link can
use it, and the link works once. On Linux, the browser must also run as the same
user as this command.

Statements that wait for other signers are files in the --inbox folder. Share that folder
with them: they can use their own office, or "lacre statement sign".

A --key file must be encrypted, except on a development network. The office asks for its
passphrase at each signature. A --signer program gets the PIN in the environment variable
PKCS11_PIN. Without a key, you can read and draft but not sign.`,
		Example: `  lacre office --network institute --key inspector.age --inbox /mnt/shared/to-sign
  lacre office --network institute --signer 'examples/signer/pkcs11-signer.sh MODULE TOKEN 01' --inbox to-sign`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return o.run(c.Context(), a) },
	})
	o.Flags(c)
	o.StaleFlag(c, view.DefaultLimit)
	f := c.Flags()
	f.StringArrayVar(&o.keys, "key", nil, "`file` of a private key to sign with (repeat)")
	f.StringArrayVar(&o.programs, "signer", nil,
		"`command` line of a program that signs with a key elsewhere, such as in an HSM (docs/adr/0009; repeat)")
	f.StringVar(&o.inbox, "inbox", "", "`folder` of statements that wait for signatures (default: \"inbox\" in the "+
		"network's directory)")
	f.StringArrayVar(&o.names, "key-name", nil, "`NAME=ID`: name to show for the key with this id (repeat)")
	f.StringVar(&o.listen, "listen", "",
		"loopback `address` and port, such as 127.0.0.1:0 (default: chosen at random)")
	statements.EnrolmentFlags(f, &o.chips)
	a.Zone.Register(f, "in which dates and times are typed and shown (default: this computer's)")
	f.BoolVar(&o.noBrowser, "no-browser", false, "only print the link")
	f.BoolVar(&o.anyUser, "any-user", false, "on Linux: accept connections from other user ids, as a browser outside "+
		"WSL needs; the link is then the only protection")
	base.RareExcept(c, "key", "signer", "inbox", "network", "no-browser", "listen", "zone")
	return c
}

func (o *officeRun) run(ctx context.Context, a *base.App) error {
	a.QueueErr()
	config, err := o.config(a)
	if err != nil {
		return err
	}
	err = o.Audit().View(ctx, func(context.Context, *view.View) error { return nil }) // a replica can be reached
	if err != nil {
		return err
	}
	server, err := office.Listen(ctx, o.listen, config)
	if err != nil {
		return err
	}
	if !o.noBrowser && a.OnTerminal() {
		dir, err := openInBrowser(ctx, server.Link())
		if err != nil {
			a.Say("no browser was opened: %v", err)
		}
		defer os.RemoveAll(dir) //nolint:errcheck // its link ends with the office.
	}
	err = a.Print(map[string]string{"inbox": config.Inbox, "link": server.Link()},
		escape.Sprintf("inbox  %s\noffice %s\n       paste this link into your browser, unchanged; it works once\n"+
			"ready; Ctrl-C closes the office\n", config.Inbox, server.Link()))
	if err != nil {
		return err
	}
	return server.Serve(ctx)
}

func (o *officeRun) config(a *base.App) (c office.Config, err error) {
	network, err := o.Required()
	if err != nil {
		return c, err
	}
	meters := &meterBatch{directory: func() (*netdir.Network, error) { return network, nil }}
	c = office.Config{Desk: *o.Desk(nil), Name: network.Name, Inbox: cmp.Or(o.inbox, filepath.Join(network.Dir, "inbox")),
		MeterKeys: meters.keys, Drafted: meters.tellMeters, AnyUser: o.anyUser}
	c.Refused = func(err error) {
		a.Say(warn.Operation+
			"refused a connection: %v\nIf that was your browser, run it as the same user as the office, or "+
			"see --any-user. Further refusals are not shown.", err)
	}
	if c.Examiner, err = o.chips.Challenger(); err != nil {
		return c, err
	}
	c.KeyNames = make(map[string]string)
	for _, given := range o.names {
		name, id, _ := strings.Cut(given, "=")
		key, err := digest.ParseTyped(id)
		if err != nil || name == "" {
			return c, base.Usage("--key-name is %.80q; want NAME=ID, with the key id that \"lacre key show\" prints", given)
		}
		c.KeyNames[key.String()] = fmt.Sprintf("%s (key %.8s..)", name, key)
	}
	c.Desk.NetworkID, c.Zone = network.NetworkID, a.Zone.Display()
	c.Desk.Authority = drafting.Authority{Online: true, Founding: func() (*signers.Basis, bool, error) {
		basis, err := signers.FromDirectory(network.Dir)
		return basis, true, err
	}}
	c.Trust = func(ctx context.Context) (*trust.Bundle, error) {
		bundle, err := new(base.TrustFlags).Required(&o.Target)
		if err != nil {
			return nil, err
		}
		return o.Newer(ctx, "", bundle)
	}
	c.Recordings = func(ctx context.Context, table *comparison.Table, module string, files, flags []string,
		options comparison.Options) (*comparison.Report, error) {
		m := meterCompare{module: module, referenceFlags: referenceFlags{options: options}}
		set := pflag.NewFlagSet("", pflag.ContinueOnError)
		m.bench.flags(set, "", "")
		for _, flag := range flags {
			name, value, _ := strings.Cut(flag, "=")
			if err := set.Set(name, value); err != nil {
				return nil, &usererr.InputError{Field: name, Err: err}
			}
		}
		m.bench.Recording.Files = files
		report, err := m.recordings(ctx, a, table)
		if err != nil {
			return nil, err
		}
		report.Warnings = append(report.Warnings, m.bench.Warnings...) // the office's user does not see stderr
		return report, nil
	}
	development := network.Name == tlog.DevelopmentName
	if development {
		c.Defaults = developmentDefaults(network)
	}
	for _, file := range o.keys {
		key, err := office.KeyFile(file, development)
		if err != nil {
			return c, err
		}
		c.Keys = append(c.Keys, key)
	}
	for i, command := range o.programs {
		c.Keys = append(c.Keys, office.KeyProgram(fmt.Sprintf("--signer %d", i+1), command, a.Err))
	}
	return c, nil
}

// developmentDefaults returns the manufacturer of a development network.
func developmentDefaults(network *netdir.Network) map[string]string {
	defaults := map[string]string{"manufacturer": netdir.Manufacturer}
	if signer, err := statement.ReadKey(network.KeyPath(netdir.Manufacturer)); err == nil {
		if key, err := statement.VerifierKey(signer.Public()); err == nil {
			defaults["manufacturer-public"] = fmt.Sprintf("%x", key.Raw())
		}
	}
	return defaults
}
