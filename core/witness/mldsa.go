//go:build !js

package witness

import "crypto/mldsa"

func verifyMLDSA(public, message, signature []byte) error {
	key, err := mldsa.NewPublicKey(mldsa.MLDSA44(), public)
	if err != nil {
		return err
	}
	return mldsa.Verify(key, message, signature, nil)
}
