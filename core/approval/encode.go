package approval

import "github.com/lacre-metrology/lacre/core/reason"

// Encode calls Check and returns the encoded statement. The error is a *reason.Error.
func (a *Approval) Encode() ([]byte, error) {
	if err := a.Check(); err != nil {
		return nil, err
	}
	b, err := a.encode()
	if err != nil {
		return nil, err
	}
	if len(b) > MaxBytes {
		return nil, reason.New(reason.TooLarge, "approval has %d bytes, the limit is %d", len(b), MaxBytes)
	}
	return b, nil
}
