package foldersync

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
)

// A fingerprint is a draft's digest, shortened to 40 digits. Anyone can put a draft into the shared folder, so the
// drafter reads the fingerprint out to the signers, and each signer enters it to choose the draft to sign.

// AnnounceFingerprint prints the fingerprint of a draft. Only the command that made the draft may call it.
func AnnounceFingerprint(user User, draft digest.Digest) {
	user.Say("fingerprint %s\nread it out to every signer, and never put it into the folder",
		fingerprint.Of(draft))
}

func isFingerprintOf(typed string, draft digest.Digest) bool {
	return fingerprint.Check(typed, draft) == nil
}

// chooseDraft returns the draft whose fingerprint the signer enters, or nil if the signer enters none. It has called
// show for the draft that it returns. The signer is not asked if the fingerprint is given.
func chooseDraft[Draft any](user User, given string, drafts []*Draft, digestOf func(*Draft) digest.Digest,
	show func(*Draft) error) (*Draft, error) {
	// Only a lone draft is shown before the prompt, because one draft could spell out the fingerprint of another.
	showFirst := len(drafts) == 1
	if showFirst {
		if err := show(drafts[0]); err != nil {
			return nil, err
		}
	}

	typed, err := askFingerprint(user, given, len(drafts))
	if err != nil {
		return nil, err
	}
	if typed == "" {
		return nil, nil
	}
	i := slices.IndexFunc(drafts, func(draft *Draft) bool { return isFingerprintOf(typed, digestOf(draft)) })
	if i < 0 {
		return nil, &usererr.MismatchError{Err: errors.New("not signed: no current draft in the folder has this " +
			"fingerprint; check its 40 digits with the drafter, who may have to draft again")}
	}

	if !showFirst {
		if err := show(drafts[i]); err != nil {
			return nil, err
		}
	}
	return drafts[i], nil
}

// askFingerprint returns given, or prompts for a fingerprint if given is empty.
func askFingerprint(user User, given string, draftCount int) (string, error) {
	if given != "" {
		return given, nil
	}
	const prompt = "drafts in the folder: %d. To sign, type the fingerprint that the drafter read out:\n"
	return user.Ask(fmt.Sprintf(prompt, draftCount))
}
