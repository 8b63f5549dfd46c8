//go:build js

package bridge

import (
	"errors"
	"syscall/js"
	"time"
)

// FromJS copies a Uint8Array. It returns nil for null.
func FromJS(v js.Value) []byte {
	if v.IsNull() || v.IsUndefined() {
		return nil
	}
	b := make([]byte, v.Length())
	js.CopyBytesToGo(b, v)
	return b
}

// ToJS copies b to a new Uint8Array.
func ToJS(b []byte) js.Value {
	array := js.Global().Get("Uint8Array").New(len(b))
	js.CopyBytesToJS(array, b)
	return array
}

// VerifyTimeStamp calls the program charging, which runs in the same worker, so that the caller needs no X.509 code.
func VerifyTimeStamp(data, response []byte) (authority string, date, end time.Time, err error) {
	result := js.Global().Call("lacreTimeStamp", ToJS(data), ToJS(response))
	if result.Type() != js.TypeObject {
		return "", date, end, errors.New(result.String())
	}
	unix := func(name string) time.Time { return time.Unix(int64(result.Get(name).Int()), 0).UTC() }
	return result.Get("authority").String(), unix("dateUnix"), unix("endUnix"), nil
}
