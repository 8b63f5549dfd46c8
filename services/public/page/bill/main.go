//go:build js

// Command bill verifies bill files in a browser. It is separate from ../verifier, so that only a visitor with a bill
// downloads the billing engine and the time zones. It runs in the same worker, which calls lacreVerifyBill(message)
// and receives a household.Answer as JSON. The fields of message are named as the arguments of ../verifier.
package main

import (
	"encoding/json"
	"syscall/js"
	"time"

	"github.com/lacre-metrology/lacre/services/public/page/internal/bridge"
	"github.com/lacre-metrology/lacre/services/public/page/internal/household"
)

func main() {
	js.Global().Set("lacreVerifyBill", js.FuncOf(func(_ js.Value, arguments []js.Value) any {
		message := arguments[0]
		q := household.Question{
			Name:    message.Get("name").String(),
			Content: bridge.FromJS(message.Get("content")),
			Trust:   bridge.FromJS(message.Get("trust")),
			Current: bridge.FromJS(message.Get("current")),
		}
		q.Options.Retirements = bridge.FromJS(message.Get("retirements"))
		q.Options.Now = time.UnixMilli(int64(message.Get("nowUnixMilli").Int()))
		if message.Get("timeStamps").Truthy() {
			q.Options.Authorities = bridge.VerifyTimeStamp
		}
		text, err := json.Marshal(household.Check(q))
		if err != nil {
			return `{"why":"the answer cannot be written as JSON"}`
		}
		return string(text)
	}))
	js.Global().Call("lacreReady")
	select {}
}
