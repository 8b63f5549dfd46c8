package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// change advances the changes in the folder, and updates the organisation's directory.
func (s *syncing) change(ctx context.Context) error {
	_, history, err := s.from.VerifiedHistory(ctx, &s.trust, "")
	if base.Unreached(err) {
		s.a.Say("%v\n       Remedy: your nodes are set up; start them, or run \"lacre doctor\"", err)
		s.awaited = append(s.awaited, "a running replica")
		return nil
	} else if err != nil {
		return err
	}
	basis := &signers.Basis{Config: history.InForce()}
	desk, pending := statements.NewDesk(s.a, &s.from, statements.Answered{}), s.pending(basis)
	if err := s.signChange(ctx, desk, basis, pending); err != nil {
		return err
	}
	for _, e := range pending {
		if missing := missingFrom(basis, e); len(missing) > 0 {
			s.awaited = append(s.awaited, missing...)
		} else if _, err = desk.Submit(ctx, e); err == nil {
			s.a.Say("the change is certified; every organisation now runs this command again")
			s.awaited = nil // no other draft can follow it
			break
		}
	}
	return errors.Join(err, s.learnMembers(ctx))
}

// missingFrom describes the signatures that a pending change lacks.
func missingFrom(basis *signers.Basis, e *envelope.Envelope) (missing []string) {
	parties, _ := basis.Parties(e) // pending has checked it
	for _, p := range parties {
		who := p.Who
		for _, o := range basis.Config.Message.GetOrganisations() {
			if lacks(e, p.Keys, o.GetRootKey()) {
				who += ", not yet " + o.GetId()
			}
		}
		if p.Missing > 0 {
			missing = append(missing, fmt.Sprintf("%d more of %s", p.Missing, who))
		}
	}
	return missing
}

// lacks reports whether an encoded key is among the given keys, and has not signed e.
func lacks(e *envelope.Envelope, keys []signature.Key, encoded []byte) bool {
	i := slices.IndexFunc(keys, func(k signature.Key) bool { return bytes.Equal(k.Bytes(), encoded) })
	return i >= 0 && e.Verify(signature.Direct{}, keys[i]) != nil
}

// keysFor returns the keys on the command line, and the root key and the local replicas' keys that a change lacks.
// It also reports whether there is any such key, even if the root key is elsewhere.
func (s *syncing) keysFor(basis *signers.Basis, e *envelope.Envelope) (keys base.Signing, wanted bool) {
	keys, wanted = s.keys, len(s.keys.Keys)+len(s.keys.Programs) > 0
	if lacks(e, basis.Keys(e), basis.Config.Organisation(s.me.Organisation).GetRootKey()) {
		keys, wanted = s.withRoot(), true
	}
	for _, path := range append(s.glob("nodes/*/cosigner.pem"), s.glob("nodes/*/log.pem")...) {
		if private, err := s.a.OpenKey(path, ""); err != nil {
			s.a.Say("warning: %v", err)
		} else if key, err := statement.VerifierKey(private.Public()); err == nil && lacks(e, basis.Keys(e), key.Bytes()) {
			keys.Keys, wanted = append(slices.Clip(keys.Keys), path), true
		}
	}
	return keys, wanted
}

// signChange signs and publishes the pending change whose fingerprint the signer enters.
func (s *syncing) signChange(ctx context.Context, desk *drafting.Desk, basis *signers.Basis, list batch.Batch) error {
	var digests []digest.Digest
	ask := s.fingerprint != "" && !s.repeatsFounding
	for _, e := range list {
		_, wanted := s.keysFor(basis, e)
		digests, ask = append(digests, e.Digest()), ask || wanted && len(missingFrom(basis, e)) > 0
	}
	if !ask || drafting.CheckFingerprint(s.fingerprint, basis.Config.Digest) == nil { // that change is in force already
		return nil
	}
	desk.Authority.Online = true
	i, err := s.choose(digests, func(i int) error {
		known, err := desk.Signers(ctx, list[i])
		warnOfLossIn(ctx, s.a, &s.from, list[i], known)
		return errors.Join(err, showChange(ctx, s.a, list[i], known, ""))
	})
	if err != nil || i < 0 {
		return err
	}
	if keys, wanted := s.keysFor(basis, list[i]); wanted || len(list[i].Signatures) == 0 {
		err = keys.Sign(ctx, s.a, basis, list[i])
	}
	signed, failed := list[i].Encode()
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	return s.publish(s.me.Organisation+".dsse", signed)
}
