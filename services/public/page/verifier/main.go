//go:build js

// Command verifier verifies receipts and bundles in a browser. It runs in a worker (pages/check/worker.js), which
// calls lacreVerify(name, content, trust, standing, register, key, current, more) with Uint8Arrays and receives an
// answer.Answer as JSON. The key is for the verifier of charging records. The object more has the files table, module,
// renewal and retirements, the time nowUnixMilli, and timeStamps, which is true once ../charging has the visitor's
// authorities.
package main

import (
	"encoding/json"
	"syscall/js"
	"time"

	"github.com/lacre-metrology/lacre/services/public/page/answer"
	"github.com/lacre-metrology/lacre/services/public/page/internal/bridge"
)

func main() {
	js.Global().Set("lacreVerify", js.FuncOf(func(_ js.Value, arguments []js.Value) any {
		more := arguments[7]
		q := answer.Question{
			Name:        arguments[0].String(),
			Content:     bridge.FromJS(arguments[1]),
			Trust:       bridge.FromJS(arguments[2]),
			Standing:    bridge.FromJS(arguments[3]),
			Register:    bridge.FromJS(arguments[4]),
			Current:     bridge.FromJS(arguments[6]),
			Renewal:     bridge.FromJS(more.Get("renewal")),
			Retirements: bridge.FromJS(more.Get("retirements")),
			Table:       bridge.FromJS(more.Get("table")),
			Module:      bridge.FromJS(more.Get("module")),
			Now:         time.UnixMilli(int64(more.Get("nowUnixMilli").Int())),
			Runner:      engine{},
			Reassess:    true,
		}
		if more.Get("timeStamps").Truthy() {
			q.Authorities = bridge.VerifyTimeStamp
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
