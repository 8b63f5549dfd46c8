package audit

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// certificates checks the tree against the block's certificate. It also checks
// the older certificate in the block's header, which the transition has already
// compared with the tree. It returns false if the tree differs from the
// certified one.
func (a *auditor) certificates(b *Block, ref state.BlockRef, sealed *state.Sealed) bool {
	if text := sealed.Header.GetCertificate(); len(text) > 0 {
		if c, err := tlog.ParseCertificate(text); err == nil { // always true after a replay
			a.certificate(sealed.Header.GetCertifiedHeight(), a.state.blocks[sealed.Header.GetCertifiedHeight()], c)
		}
	}
	if len(b.Certificate) == 0 {
		return true
	}
	c, err := tlog.ParseCertificate(b.Certificate)
	if err != nil {
		a.find(Finding{Kind: BadCertificate, Verdict: receipt.Refuted, Height: b.Height, Index: ref.FirstIndex,
			Detail: err.Error()})
		return true
	}
	return a.certificate(b.Height, ref, c)
}

func (a *auditor) certificate(height uint64, ref state.BlockRef, c *tlog.Certificate) bool {
	if a.Trust == nil {
		a.trustEnded = "no trust bundle was given"
		return true
	}
	bad := Finding{Kind: BadCertificate, Verdict: receipt.Refuted, Height: height, Index: ref.FirstIndex}
	if c.Checkpoint.Size != ref.Size {
		bad.Detail = fmt.Sprintf("the certificate covers %d records, but the block ends at %d", c.Checkpoint.Size, ref.Size)
		a.find(bad)
		return true
	}
	if c.Checkpoint.Origin == a.Trust.Origin() {
		if _, err := a.Trust.Policy(c.Checkpoint.Size); err != nil {
			a.trustEnded = err.Error() // a newer trust bundle may cover it
			return true
		}
	}
	if err := a.certified(height, c); err != nil {
		if why := a.outgrown(height, c); why != "" {
			a.trustEnded = why
			return true
		}
		bad.Detail = err.Error()
		a.find(bad)
		return true
	}
	if c.Checkpoint.Root != ref.Root {
		a.find(Finding{Kind: WrongRoot, Verdict: receipt.Refuted, Height: height, Index: ref.FirstIndex,
			Cosigners: cosigners(c),
			Detail:    fmt.Sprintf("the first %d records differ from the certified ones", ref.Size),
			Claimed:   c.Checkpoint.Root.String(), Found: ref.Root.String()})
		return false
	}
	a.state.certify(height)
	if height == a.state.certifiedHeight {
		a.newest = c
	}
	return true
}

// unconfirmed reports whether the highest certified block lacks a current certificate (rule B6).
func (a *auditor) unconfirmed(ctx context.Context, source Source) bool {
	if a.Trust == nil || !a.state.certified {
		return false
	}
	ref, c := a.state.blocks[a.state.certifiedHeight], a.newest
	if policy, err := a.Trust.Policy(ref.Size); err != nil || policy == a.Trust.Newest().Policy {
		return false
	}
	if c == nil { // a resumed state has no certificates
		for b, err := range source.Blocks(ctx, ref.Height) {
			if err == nil {
				c, _ = tlog.ParseCertificate(b.Certificate)
			}
			break
		}
	}
	return c == nil || c.Checkpoint.Root != ref.Root || a.Trust.CheckCurrent(a.signatures, c) != nil
}

// certified returns an error unless the trust bundle accepts a block's
// certificate.
func (a *auditor) certified(height uint64, c *tlog.Certificate) error {
	err := a.Trust.Check(a.signatures, c)
	if err == nil {
		return nil
	}
	quorum, failed := state.QuorumAt(&view{State: a.state}, height)
	if failed != nil {
		return err
	}
	return governance.Certified(a.signatures, a.Trust, quorum, c)
}

// outgrown returns an explanation if the quorum in force signed c but the trust bundle
// predates that configuration. Otherwise it returns "".
func (a *auditor) outgrown(height uint64, c *tlog.Certificate) string {
	v := &view{State: a.state}
	config, err := state.GetConfig(v)
	if err != nil || config == nil {
		return ""
	}
	quorum, err := state.QuorumAt(v, height)
	if err != nil || !governance.Predates(a.Trust, config) || quorum.Check(a.signatures, c) != nil {
		return ""
	}
	return fmt.Sprintf("configuration %d is in force, but the trust bundle is older: "+
		"update it (\"lacre trust update\") and audit again", config.Message.GetHeader().GetSequence())
}

func cosigners(c *tlog.Certificate) []string {
	names := make([]string, len(c.Cosignatures))
	for i, s := range c.Cosignatures {
		names[i] = s.Name
	}
	return names
}
