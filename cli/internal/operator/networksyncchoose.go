package operator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/digest"
)

// A fingerprint is a draft's digest, shortened to 40 digits. Anyone can put a draft into the shared folder, so the
// drafter reads the fingerprint out to the signers, and each signer enters it to choose the draft to sign.

// announceFingerprint prints the fingerprint of a draft. Only the command that made the draft may call it.
func announceFingerprint(a *base.App, draft digest.Digest) {
	a.Say("fingerprint %s\nread it out to every signer, and never put it into the folder", drafting.Fingerprint(draft))
}

func isFingerprintOf(typed string, draft digest.Digest) bool {
	return drafting.CheckFingerprint(typed, draft) == nil
}

// chooseDraft returns the draft whose fingerprint the signer enters, or nil if the signer enters none. It has called
// show for the draft that it returns.
func chooseDraft[Draft any](s *syncCommand, drafts []*Draft, digestOf func(*Draft) digest.Digest,
	show func(*Draft) error) (*Draft, error) {
	// Only a lone draft is shown before the prompt, because one draft could spell out the fingerprint of another.
	showFirst := len(drafts) == 1
	if showFirst {
		if err := show(drafts[0]); err != nil {
			return nil, err
		}
	}

	typed, err := s.askFingerprint(len(drafts))
	if err != nil {
		return nil, err
	}
	if typed == "" {
		return nil, nil
	}
	i := slices.IndexFunc(drafts, func(draft *Draft) bool { return isFingerprintOf(typed, digestOf(draft)) })
	if i < 0 {
		return nil, &drafting.MismatchError{Err: errors.New("not signed: no current draft in the folder has this " +
			"fingerprint; check its 40 digits with the drafter, who may have to draft again")}
	}

	if !showFirst {
		if err := show(drafts[i]); err != nil {
			return nil, err
		}
	}
	return drafts[i], nil
}

// askFingerprint returns the fingerprint on the command line, or else prompts for one.
func (s *syncCommand) askFingerprint(draftCount int) (string, error) {
	if s.fingerprint != "" {
		return s.fingerprint, nil
	}
	const prompt = "drafts in the folder: %d. To sign, type the fingerprint that the drafter read out:\n"
	return s.app.Ask(fmt.Sprintf(prompt, draftCount))
}
