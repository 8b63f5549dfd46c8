package callers_test

import (
	_ "embed"
	"strings"
)

// head begins the page. tools/curl.sh runs its shell lines, then those of the calls.
//
//go:embed testdata/head.md
var head string

// call is a working call of one method, with a part of its answer.
type call struct {
	before  string // a line that it needs, or ""
	at      string // the node that is called
	request string // JSON; it may name variables of the shell
	as      string // the node whose TLS key is shown; "" for none
	command string // a command of lacre instead, where only a meter or a notified body can sign what the method takes
	answer  string
}

func (c call) shell(method string) string {
	line := c.command
	if line == "" {
		quoted := "'" + c.request + "'"
		if strings.Contains(c.request, "$") {
			quoted = `"` + strings.ReplaceAll(c.request, `"`, `\"`) + `"`
		}
		line = strings.TrimSpace("call " + c.at + " " + method + " " + quoted + " " + c.as)
	}
	if c.before != "" {
		line = c.before + "\n" + line
	}
	return line + "  # answer: " + c.answer
}

const (
	approvals = "lacre.approval.v1.ApprovalService/"
	compute   = "lacre.compute.v1.ComputeService/"
	ingest    = "lacre.ingest.v1.IngestService/"
	evidence  = "lacre.evidence.v1.EvidenceService/"
	ledger    = "lacre.ledger.v1.LedgerService/"
	replica   = "lacre.replica.v1.ReplicaService/"

	first = `{"measurement":{"meter_id":"my-meter","counter":1}}`
	none  = `{"digests":["AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="]}`
	mine  = `{"meter_id":"my-meter"}`
)

var calls = map[string]call{
	approvals + "SubmitStatement": {command: "lacre statement submit .lacre/dev/approval.dsse", answer: "is record"},
	approvals + "SubmitStatements": {
		before: `signed=$(base64 <.lacre/dev/approval.dsse | tr -d '\n')`,
		at:     "approval", request: `{"envelopes":["$signed"]}`, answer: "index",
	},
	approvals + "GetSubject":    {at: "approval", request: `{"subject":"meter/my-meter"}`, answer: "predecessor"},
	approvals + "ListApprovals": {at: "approval", request: "{}", answer: "payload"},
	approvals + "ListMeters":    {at: "approval", request: `{"page_size":10}`, answer: "my-meter"},

	compute + "Endorse": {
		before: "module=$(call endorser-institute " + compute + "ListAlgorithms '{}' | field algorithm)",
		at:     "endorser-institute", request: `{"algorithm":"$module","samples":[{}]}`, as: "gateway", answer: "outcomes",
	},
	compute + "InstallAlgorithm": {command: "lacre module install speed", answer: "installed"},
	compute + "GetAlgorithm":     {at: "endorser-institute", request: `{"algorithm":"$module"}`, answer: "module"},
	compute + "ListAlgorithms":   {at: "endorser-institute", request: "{}", answer: "speed"},

	ingest + "Submit":          {at: "gateway", request: "{}", as: "gateway", answer: "refusal"},
	ingest + "SubmitStream":    {command: "lacre meter simulate my-meter --passes 1 --seed 2", answer: "measured"},
	ingest + "SubmitHeartbeat": {command: "lacre meter heartbeat my-meter", answer: "heartbeat of my-meter"},
	ingest + "GetHead":         {at: "gateway", request: mine, as: "gateway", answer: "told"},
	ingest + "GetNetwork":      {at: "gateway", request: "{}", as: "gateway", answer: "configurations"},
	ingest + "AwaitChange":     {at: "gateway", request: mine, as: "gateway", answer: "version"},
	ingest + "GetRegistration": {at: "gateway", request: mine, answer: "registerProof"},

	evidence + "Put": {
		before:  "sealed=$(lacre evidence key $keys/authority.evidence.pem)",
		command: "lacre evidence put report.json --meter my-meter --evidence-key $sealed --json | tee put.json",
		answer:  "digest",
	},
	evidence + "PutPart": {
		at: "gateway", request: `{"piece":{"digest":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=","size":1}}`,
		as: "gateway", answer: "evidence of 1 bytes",
	},
	evidence + "Get": {
		before: "lacre evidence reader reader --organisation authority --key $keys/authority.pem",
		command: "lacre evidence get $(field digest <put.json) --meter my-meter --key $keys/authority.evidence.pem " +
			`--purpose "case 17" --out opened && cmp report.json opened && echo same bytes`,
		answer: "same bytes",
	},
	evidence + "Stat": {at: "gateway", request: none, answer: "STANDING_ABSENT"},

	ledger + "Submit": {
		before: "record=$(call replica-authority " + ledger + `GetRecord '{"index":0}' | field record)`,
		at:     "replica-authority", request: `{"records":["$record"]}`, as: "gateway", answer: "DUPLICATE",
	},
	ledger + "GetStatus":           {at: "replica-authority", request: "{}", answer: "nodeId"},
	ledger + "GetCheckpoint":       {at: "replica-institute", request: `{"height":1}`, answer: "certificate"},
	ledger + "GetTrust":            {at: "replica-operator", request: "{}", answer: "trust"},
	ledger + "ListConfigurations":  {at: "replica-authority", request: "{}", answer: "history"},
	ledger + "GetRecord":           {at: "replica-university", request: `{"index":0}`, answer: "proof"},
	ledger + "GetReceipt":          {at: "replica-authority", request: first, answer: "receipt"},
	ledger + "GetBundle":           {at: "replica-authority", request: first, answer: "bundle"},
	ledger + "GetConsistencyProof": {at: "replica-authority", request: `{"from_size":1,"to_size":2}`, answer: "proof"},
	ledger + "GetRegisterProof": {
		at: "replica-authority", request: `{"ranges":[{"from":"bS8=","until":"bTA="}]}`, answer: "proof",
	},
	ledger + "GetMeter":   {at: "replica-authority", request: mine, answer: "newestCounter"},
	ledger + "ListMeters": {at: "replica-authority", request: "{}", answer: "my-meter"},
	ledger + "ListStatements": {
		at: "replica-authority", request: `{"subject":"meter/my-meter","with_marks":true}`, answer: "blockTimeUnixNano",
	},
	ledger + "ListMeasurements": {
		at: "replica-authority", request: `{"meter_id":"my-meter","from_counter":2}`, answer: "record",
	},
	ledger + "ListMeasuredValues": {
		at: "replica-authority", request: `{"meter_id":"my-meter","page_size":10}`, answer: "km/h",
	},
	ledger + "ListEvents": {at: "replica-authority", request: "{}", answer: "certifiedHeight"},
	ledger + "StreamBlocks": {
		at: "replica-authority", request: `{"from_height":1,"stop_at_head":true}`, answer: "leaves",
	},

	replica + "Cosignatures": {at: "replica-authority", as: "replica-institute", answer: "{}"},
	replica + "Position":     {at: "replica-authority", request: "{}", as: "replica-institute", answer: "seenHeight"},
	replica + "Forward": {
		before: "leader=$(call replica-authority " + ledger + "GetStatus '{}' | field leader)",
		at:     "$leader", request: `{"submit":{"records":["$record"]}}`, as: "replica-institute", answer: "DUPLICATE",
	},
	replica + "FetchBlocks": {
		at: "replica-authority", request: `{"from_height":1,"to_height":1}`, as: "replica-institute", answer: "records",
	},
	replica + "Snapshot": {at: "replica-authority", request: `{}`, as: "replica-institute", answer: "configurations"},
}
