//go:build js

// Command verifier verifies receipts and bundles in a browser. It runs in a worker (pages/check/worker.js), which
// calls lacreVerify(name, content, trust, standing, register, key, current) with Uint8Arrays and receives an
// answer.Answer as JSON. The key is for the verifier of charging records.
package main

import (
	"encoding/json"
	"syscall/js"

	"github.com/lacre-metrology/lacre/services/public/page/answer"
)

func main() {
	js.Global().Set("lacreVerify", js.FuncOf(func(_ js.Value, arguments []js.Value) any {
		found := answer.Today(arguments[0].String(), fromJS(arguments[1]), fromJS(arguments[3]), fromJS(arguments[4]),
			fromJS(arguments[2]), fromJS(arguments[6]), engine{})
		text, err := json.Marshal(found)
		if err != nil {
			text = []byte(`{"kind":"unknown","why":"the answer is no JSON"}`)
		}
		return string(text)
	}))
	js.Global().Call("lacreReady")
	select {}
}

// fromJS copies a Uint8Array. It returns nil for null.
func fromJS(v js.Value) []byte {
	if v.IsNull() || v.IsUndefined() {
		return nil
	}
	b := make([]byte, v.Length())
	js.CopyBytesToGo(b, v)
	return b
}

func toJS(b []byte) js.Value {
	array := js.Global().Get("Uint8Array").New(len(b))
	js.CopyBytesToJS(array, b)
	return array
}
