package metering

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/enrolment"
	"github.com/lacre-metrology/lacre/meter/tpm"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// enrolRun is the command line of `meter enrol`.
type enrolRun struct {
	MeterFlags
	networkID, chain, program, out string
	challenges                     []string
}

// NewMeterEnrol returns the command "lacre meter enrol".
func NewMeterEnrol(a *base.App) *cobra.Command {
	var e enrolRun
	c := &cobra.Command{
		Use:   "enrol METER",
		Short: "Prove that a meter holds its key, and where",
		Long: `Writes an enrolment for "lacre meter register --enrolment". The meter's key
signs it for this network and this meter. The command needs no connection.

With a key in a TPM, run it twice. The notified body makes a challenge from the
first file ("lacre meter challenge"), and the second file answers that challenge.
With a key in a secure element, give --signer and the maker's --chain.

The file identifies the chip, so send it only to the notified body.`,
		Example: `  lacre meter enrol my-meter --out request.json
  lacre meter enrol my-meter --challenge challenge.json --out enrolment.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			warnOffline(a, c)
			return e.run(c.Context(), a, args[0])
		},
	}
	e.Flags(c)
	f := c.Flags()
	base.DigestVar(f, &e.networkID, "network-id", "digest of the genesis; needed without a network directory")
	f.StringArrayVar(&e.challenges, "challenge", nil,
		"`file` of a challenge for the TPM (repeat, one for each signer)")
	f.StringVar(&e.chain, "chain", "", "`file` of the maker's certificates: the chip's, unless the TPM stores it, "+
		"and then the intermediate ones")
	f.StringVar(&e.program, "signer", "",
		"`command` line of a program that signs with a secure element (docs/adr/0009)")
	f.StringVarP(&e.out, "out", "o", "", "`file` to write (default: stdout)")
	return c
}

func (e *enrolRun) run(ctx context.Context, a *base.App, id string) error {
	dir, err := e.At(id)
	if err != nil {
		return err
	}
	keyFile, tlsFile := filepath.Join(dir, meter.KeyFile), filepath.Join(dir, meter.TLSKeyFile)
	if err := base.CheckOutputs([]string{e.out}, append(e.challenges, keyFile, tlsFile, e.chain)...); err != nil {
		return err
	}
	f, err := e.unsigned(id, tlsFile)
	if err != nil {
		return err
	}
	challenges := make([]*enrolment.Challenge, len(e.challenges))
	for i, path := range e.challenges {
		if challenges[i], err = enrolling.ReadChallenge(path); err != nil {
			return err
		}
	}
	keys := base.Signing{Keys: []string{keyFile}}
	if e.program != "" {
		keys = base.Signing{Programs: []string{e.program}}
	}
	err = keys.Each(ctx, a, func(name string, signer crypto.Signer) error {
		if key, ok := signer.(*tpm.Key); ok {
			return key.Enrol(f, challenges...)
		}
		if len(challenges) > 0 {
			return base.Usage("--challenge is only for a key in a TPM, and %s is not one", name)
		}
		return f.Sign(signer)
	})
	if err != nil {
		return err
	}
	if f.TPM != nil && len(challenges) == 0 {
		a.Say("send this file to the notified body, and run the command again with its --challenge")
	}
	return a.WriteFile(e.out, f.Encode())
}

func (e *enrolRun) unsigned(id, tlsFile string) (*enrolment.File, error) {
	if e.networkID == "" {
		n, err := e.Network()
		if err != nil || n == nil {
			return nil, cmp.Or(err, base.NoNetwork(", or its id with --network-id HEX"))
		}
		e.networkID = n.NetworkID
	}
	network, err := digest.ParseTyped(e.networkID)
	if err != nil {
		return nil, err
	}
	f := &enrolment.File{NetworkID: network, MeterID: id}
	if tls, err := identity.Load(tlsFile); err == nil {
		f.TLSSPKI = digest.Digest(tls.SPKI())
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	chain, err := enrolling.Certificates(e.chain)
	for _, certificate := range chain {
		f.Chain = append(f.Chain, certificate.Raw)
	}
	return f, err
}
