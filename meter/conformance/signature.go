package conformance

import (
	"bytes"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// enoughLowS is the number of P-256 signatures that show that firmware normalises S. Each has a low S by chance half
// of the time.
const enoughLowS = 32

// signature checks the signed message and the signature.
func (j *judging) signature(given *Sample, h *sample.Sample) {
	if len(given.Signed) == 0 {
		j.optional(CheckSigned, "the submission does not include the signed bytes")
	} else {
		j.say(CheckSigned, bytes.Equal(given.Signed, h.Signed()),
			"submission %d bytes with SHA-256 %s, PAE(%s, header) %d with %s",
			len(given.Signed), digest.Plain(given.Signed).Short(), sample.PayloadType, len(h.Signed()),
			digest.Plain(h.Signed()).Short())
	}
	if len(given.Digest) == 0 {
		j.optional(CheckSampleDigest, "the submission does not include its digest")
	} else {
		j.say(CheckSampleDigest, bytes.Equal(given.Digest, h.Digest[:]), "submission %x, of the PAE %s",
			[]byte(given.Digest), h.Digest)
	}

	// A signature of the wrong form is verified in the right one, so that one run shows both mistakes.
	sig := j.signatureForm(given.Signature)
	switch {
	case sig == nil:
		j.add(CheckSignature, NotChecked, "the signature is malformed and cannot be checked")
	case !j.keyGood:
		j.add(CheckSignature, NotChecked, "the public key cannot be registered")
	case !j.verifies(h.Signed(), sig):
		j.say(CheckSignature, false, "under the %v over the PAE it does not verify%s", j.key, j.messageHint(h, sig))
	case !bytes.Equal(sig, given.Signature):
		j.add(CheckSignature, NotChecked, "it would verify in the right form")
	default:
		j.say(CheckSignature, true, "under the %v over the PAE it verifies", j.key)
		j.verified[h.Digest] = true
	}
}

// signatureForm checks the form of sig. It returns sig in the right form, or nil if sig cannot be converted.
func (j *judging) signatureForm(sig []byte) []byte {
	if err := sample.CheckSignatureForm(sig); err != nil {
		converted, derErr := signature.FromDER(sig)
		if derErr != nil {
			j.say(CheckSignatureForm, false, "%v", err)
			return nil
		}
		j.say(CheckSignatureForm, false, "%v; this signature is DER", err)
		return converted
	}
	hint := signature.Hint(j.key.Kind(), sig)
	j.say(CheckSignatureForm, hint == "", "%d bytes%s", len(sig), hint)
	if hint == "" {
		return sig
	}
	j.highS++
	converted, err := signature.FromDER(signature.ToDER(sig))
	if err != nil {
		return nil
	}
	return converted
}

func (j *judging) verifies(message, sig []byte) bool {
	return signature.Verify(j.key.Kind(), j.key, message, sig)
}

// messageHint returns a suffix that names the message that sig covers instead of the PAE, or "" if it finds none.
func (j *judging) messageHint(h *sample.Sample, sig []byte) string {
	switch {
	case j.verifies(h.Bytes, sig):
		return "; it verifies over the header alone: sign its PAE"
	case j.verifies(digest.Plain(h.Signed()).Bytes(), sig):
		return "; it verifies over the SHA-256 of the PAE: sign the PAE itself"
	case j.verifies(h.Digest[:], sig):
		return "; it verifies over the sample digest: sign the PAE itself"
	}
	return ""
}

// lowS checks that P-256 firmware normalises S. It runs after the samples were checked.
func (j *judging) lowS() {
	if j.key.Kind() != signature.P256 {
		return
	}
	low := len(j.verified)
	switch {
	case j.highS > 0:
		j.say(CheckLowS, false, "S is high in %d of %d signatures", j.highS, len(j.submission.Samples))
	case low >= enoughLowS:
		j.say(CheckLowS, true, "S is low in %d valid signatures, and high in none", low)
	case low == 0:
		j.optional(CheckLowS, "there is no valid signature")
	default:
		j.optional(CheckLowS, fmt.Sprintf("S is low in %s, but this happens by chance in 1 of %d runs; "+
			"repeat the last capture until the chain has %d samples, and check it without --vectors",
			plural.Count(low, "valid signature"), uint64(1)<<low, enoughLowS))
	}
}
