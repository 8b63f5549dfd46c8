//go:build js

// Command charging checks charging records in a browser. It runs in the same worker script as ../verifier, which calls
// lacreVerify(name, content, trust, standing, register, key) with Uint8Arrays and gets the JSON of a station.Answer.
// It also verifies time stamps for ../verifier, whose download would otherwise be 0.3 MB larger.
package main

import (
	"encoding/json"
	"syscall/js"
	"time"

	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/services/public/internal/station"
	"github.com/lacre-metrology/lacre/services/public/page/internal/bridge"
)

func main() {
	js.Global().Set("lacreVerify", js.FuncOf(func(_ js.Value, arguments []js.Value) any {
		q := station.Question{Content: bridge.FromJS(arguments[1]), Trust: bridge.FromJS(arguments[2]),
			Key: bridge.FromJS(arguments[5]), Now: time.Now()}
		if proof := bridge.FromJS(arguments[4]); proof != nil {
			if q.Proof = new(station.Proof); json.Unmarshal(proof, q.Proof) != nil {
				q.Proof = new(station.Proof) // an empty proof, which fails verification
			}
		}
		text, err := json.Marshal(station.Check(q))
		if err != nil {
			return js.Undefined()
		}
		return string(text)
	}))
	exportTimeStamps()
	js.Global().Call("lacreReady")
	select {}
}

// exportTimeStamps defines lacreAuthorities(file), which sets the trusted authorities, and lacreTimeStamp(data,
// response), which verifies a response against them. Both return an error as a string.
func exportTimeStamps() {
	var trusted *timestamp.Authorities
	js.Global().Set("lacreAuthorities", js.FuncOf(func(_ js.Value, arguments []js.Value) any {
		var err error
		if trusted, err = timestamp.ParseAuthorities(bridge.FromJS(arguments[0])); err != nil {
			return err.Error()
		}
		return ""
	}))
	js.Global().Set("lacreTimeStamp", js.FuncOf(func(_ js.Value, arguments []js.Value) any {
		if trusted == nil {
			return "no authority is trusted"
		}
		authority, date, end, err := trusted.Verify(bridge.FromJS(arguments[0]), bridge.FromJS(arguments[1]))
		if err != nil {
			return err.Error()
		}
		return map[string]any{"authority": authority, "dateUnix": date.Unix(), "endUnix": end.Unix()}
	}))
}
