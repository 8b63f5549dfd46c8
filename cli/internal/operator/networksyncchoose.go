package operator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/digest"
)

// choose shows the draft whose fingerprint the signer enters and returns its index, or -1 if the signer enters none.
// Only a lone draft is shown before the question, because one draft could spell out the fingerprint of another.
func (s *syncing) choose(drafts []digest.Digest, show func(i int) error) (i int, err error) {
	typed, lone := s.fingerprint, len(drafts) == 1
	if lone {
		err = show(0)
	}
	if err == nil && typed == "" {
		const prompt = "drafts in the folder: %d. To sign, type the fingerprint that the drafter read out:\n"
		typed, err = s.a.Ask(fmt.Sprintf(prompt, len(drafts)))
	}
	i = slices.IndexFunc(drafts, func(d digest.Digest) bool { return drafting.CheckFingerprint(typed, d) == nil })
	if i < 0 && typed != "" && err == nil {
		err = &drafting.MismatchError{Err: errors.New("not signed: no current draft in the folder has this fingerprint; " +
			"check its 40 digits with the drafter, who may have to draft again")}
	} else if i >= 0 && !lone {
		err = show(i)
	}
	return i, err
}
