//go:build js

// Command verifier verifies receipts and bundles in a browser. It runs in a worker (pages/check/worker.js), which
// calls lacreVerify(name, content, trust, standing, register, key, current, more) with Uint8Arrays and receives an
// answer.Answer as JSON. The key is for the verifier of charging records. The object more has the files table, module,
// renewal and retirements, the time nowUnixMilli, and timeStamps, which is true once ../charging has the visitor's
// authorities.
package main

import (
	"encoding/json"
	"errors"
	"syscall/js"
	"time"

	"github.com/lacre-metrology/lacre/services/public/page/answer"
)

func main() {
	js.Global().Set("lacreVerify", js.FuncOf(func(_ js.Value, arguments []js.Value) any {
		more := arguments[7]
		q := answer.Question{Name: arguments[0].String(), Content: fromJS(arguments[1]), Trust: fromJS(arguments[2]),
			Standing: fromJS(arguments[3]), Register: fromJS(arguments[4]), Current: fromJS(arguments[6]),
			Renewal: fromJS(more.Get("renewal")), Retirements: fromJS(more.Get("retirements")),
			Table: fromJS(more.Get("table")), Module: fromJS(more.Get("module")),
			Now: time.UnixMilli(int64(more.Get("nowUnixMilli").Int())), Runner: engine{}, Reassess: true}
		if more.Get("timeStamps").Truthy() {
			q.Authorities = verifyTimeStamp
		}
		text, err := json.Marshal(answer.Check(q))
		if err != nil {
			text = []byte(`{"kind":"unknown","why":"the answer is no JSON"}`)
		}
		return string(text)
	}))
	js.Global().Call("lacreReady")
	select {}
}

// verifyTimeStamp calls ../charging, which runs in the same worker, so that this program needs no X.509 code.
func verifyTimeStamp(data, response []byte) (authority string, date, end time.Time, err error) {
	result := js.Global().Call("lacreTimeStamp", toJS(data), toJS(response))
	if result.Type() != js.TypeObject {
		return "", date, end, errors.New(result.String())
	}
	unix := func(name string) time.Time { return time.Unix(int64(result.Get(name).Int()), 0).UTC() }
	return result.Get("authority").String(), unix("dateUnix"), unix("endUnix"), nil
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
