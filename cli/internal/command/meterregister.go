package command

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// registration is the command line of `meter register`.
type registration struct {
	meterFlags
	key, draft     string
	passphraseFile string // of that key
	public, tls    string // the meter's public keys; "" for those of its directory
	module         string
	parameters     []string // NAME=VALUE
	rate           float64  // Hz
	spacing        int64    // mm
	channels       uint32

	model, typeApproval string
	site, seal, table   string
	latitude, longitude float64 // degrees
	lane                uint32
	certificate         string
	from, until         int64 // Unix nanoseconds; 0: not given
	days                int
	answers             answered
	simulated           bool // the network is one of `lacre dev`
}

func newMeterRegister(a *app) *cobra.Command {
	var r registration
	c := a.reading(&cobra.Command{
		Use:   "register METER",
		Short: "Register a meter under an approved module",
		Long: `Registers a meter: signs the registration with the notified body's key and submits
it. If that key is on another machine, --draft writes the registration to a file
instead, for "lacre approval sign" and "lacre approval submit". Both show all that
is certified.

The meter's keys are those that "lacre meter keygen" made. Of a meter whose
manufacturer keeps them, give the public ones: --public-key and --tls-spki.

What you leave out is not certified; on a network of "lacre dev" it is stated as
simulated. Parameters of a built-in module have usual values, which --parameter
changes, except for those that must be determined for each meter. For another module
give all parameters.`,
		Example: `  lacre meter register my-meter --key notified-body.pem
  lacre meter register br-001 --model "LX 2" --seal 4711 --certificate 2026/417 --from 2026-03-01 --draft br-001.json
  lacre meter register br-002 --module "speed 1.2.0" --parameter "channel_spacing=2.5 m" --draft br-002.json
  lacre meter register br-003 --public-key element.pub --tls-spki HEX --draft br-003.json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			return a.runRegister(c.Context(), &r, args[0], c.Flags().Changed)
		},
	})
	r.flags(c)
	r.patience.flags(c)
	f := c.Flags()
	f.StringVar(&r.key, "key", "", "file of the notified body's private key")
	passphraseVar(f, &r.passphraseFile)
	f.StringVar(&r.draft, "draft", "", "write the unsigned registration to this file, and submit nothing")
	f.StringVar(&r.public, "public-key", "", "file of the meter's public key, if a secure element has the private one "+
		"(PEM; default: that of key.pem)")
	f.Var(notation.TextFlag(&r.tls, notation.KindDigest, digestOrNone), "tls-spki", "SHA-256 of the meter's TLS public key "+
		"in hexadecimal, or \"none\" if it sends through a site controller (default: that of tls.pem)")
	f.StringVar(&r.module, "module", "", "approved module that computes the results: "+approvedNames+" (default: "+
		"the built-in one, or else the only other in force)")
	f.StringArrayVar(&r.parameters, "parameter", nil, "parameter of the module as NAME=VALUE with its unit, such as "+
		"\"channel_spacing=2.5 m\" (repeat for more)")
	f.Float64Var(&r.rate, "rate", 1000, "sample rate of each channel, in Hz")
	f.Int64Var(&r.spacing, "spacing", devnet.SpacingMillimetres,
		"distance between two loops in mm, from front edge to front edge")
	f.Uint32Var(&r.channels, "channels", 2, "number of loops or other channels")
	f.StringVar(&r.model, "model", "", "the manufacturer's designation of the meter")
	f.StringVar(&r.typeApproval, "type-approval", "", "certificate of the model")
	f.StringVar(&r.site, "site", "", "place of the meter")
	f.Float64Var(&r.latitude, "latitude", 0, "degrees north")
	f.Float64Var(&r.longitude, "longitude", 0, "degrees east")
	f.Uint32Var(&r.lane, "lane", 1, "number of the lane")
	f.StringVar(&r.seal, "seal", "", "number on the physical seal")
	f.StringVar(&r.table, "table", "", "id of the national table that applies to the meter's values")
	f.StringVar(&r.certificate, "certificate", "", "number of the verification certificate")
	momentVar(f, &r.from, "from", "date of the verification: first capture time that the certificate covers (default: now)")
	momentVar(f, &r.until, "until", "first capture time that the certificate no longer covers")
	f.IntVar(&r.days, "valid-days", 365, "how long the verification is valid, instead of --until")
	r.answers.flags(f)
	return c
}

// noTLSKey stands for the TLS key of a meter that has none.
const noTLSKey = "none"

func digestOrNone(text string) (string, error) {
	if strings.EqualFold(strings.TrimSpace(text), noTLSKey) {
		return noTLSKey, nil
	}
	d, err := digest.ParseTyped(text)
	return d.String(), err
}

func (r *registration) check(given func(flag string) bool) error {
	switch {
	case (r.key == "") == (r.draft == ""):
		return usage("give either --key FILE, to sign and submit, or --draft FILE, to write the registration for " +
			"others to sign")
	case r.days < 1:
		return usage("--valid-days is %d; want 1 or more", r.days)
	case r.until != 0 && given("valid-days"):
		return usage("give --until or --valid-days, not both")
	}
	return nil
}

func (a *app) runRegister(ctx context.Context, r *registration, id string, given func(flag string) bool) error {
	if err := r.check(given); err != nil {
		return err
	}
	dir, err := r.at(id)
	if err != nil {
		return err
	}
	m, err := r.meter(a, dir, id, given)
	if err != nil {
		return err
	}
	draft, module, err := r.statement(ctx, a, m, given)
	if err != nil {
		return err
	}
	network, err := record.Digest32("network_id", draft.GetHeader().GetNetworkId())
	if err != nil {
		return err
	}
	known, err := r.sayCertified(ctx, a, draft, module)
	if err != nil {
		return err
	}
	if r.draft != "" { // otherwise the ledger answers at once
		if err := r.checkDraft(ctx, a, known, draft); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil { // of a meter whose keys are elsewhere
		return err
	}
	spacing := statement.SpacingMillimetres(&module.Schema, draft.GetParameters())
	s := meter.Registration{MeterID: id, NetworkID: network, Channels: draft.GetChannels(),
		SampleRateMillihertz: draft.GetSampleRateMillihertz(), SpacingMillimetres: spacing,
		Module: module.Digest, Parameters: draft.GetParameters(), Schema: &module.Schema}
	if r.draft != "" {
		if err := a.writeNoted(ctx, &r.target, r.draft, known, draft); err != nil {
			return err
		}
		return s.Write(dir)
	}
	signer, err := a.openKey(r.key, r.passphraseFile)
	if err != nil {
		return err
	}
	signed, err := record.NewStatement(draft, signer)
	if err != nil {
		return err
	}
	placed, err := r.submit(ctx, signed)
	if err != nil {
		return err
	}
	if err := s.Write(dir); err != nil {
		return err
	}
	apart := ""
	if spacing > 0 {
		apart = fmt.Sprintf(", %d mm apart", spacing)
	}
	return a.print(placed, fmt.Sprintf("meter %s is registered: %d channels at %s Hz%s\nstatement %s is "+
		"record %d, certified at height %d\n",
		id, s.Channels, approval.ShortDecimal(int64(s.SampleRateMillihertz), -3), apart, placed.Statement, placed.Index,
		placed.CertifiedHeight))
}

// sayCertified shows what the notified body would certify, and asks about what is hardly meant.
func (r *registration) sayCertified(ctx context.Context, a *app, draft *recordv1.MeterRegistration,
	module typeapproval.Module) (*batch.Known, error) {
	_, e, err := statement.NewDraft(draft)
	if err != nil {
		return nil, err
	}
	text, err := statement.TextBy(e, func(digest.Digest) (*approval.Schema, string) {
		return &module.Schema, fmt.Sprintf("by the approval of module %s %s", module.Name, module.Version)
	})
	if err != nil {
		return nil, err
	}
	a.say("%s", strings.TrimSuffix(text, "\n"))
	known := r.listed(ctx, a, draft)
	return known, a.ask(batch.Batch{e}, known, &r.answers)
}
