package trust

import "errors"

// ErrReplaced indicates that a certificate is valid, but that its signers have been replaced.
var ErrReplaced = errors.New("the keys that signed the certificate have been replaced")
