package rpcerror_test

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"

	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// errorsPage renders docs/reference/errors.md from the table.
func errorsPage() []byte {
	var out bytes.Buffer
	out.WriteString(`# Errors

Generated from the table in ` + "`platform/rpcerror/reasons.go`" + ` by ` + "`go test ./platform/rpcerror -update`" + `; do not edit.

Every refusal carries one of these reasons: in ` + "`google.rpc.ErrorInfo.reason`" + ` (domain ` + "`" + rpcerror.Domain + "`" + `) of a gRPC status, and in
the ` + "`reason`" + ` field of responses with several outcomes. The detail says what is wrong, with the
expected and actual values if there are any. *Permanent* means that the same bytes, sent again later, cannot be
accepted; a meter's outbox moves such a sample to its refused store, and keeps and resends all other samples.
`)
	for _, part := range []struct {
		permanent bool
		title     string
	}{{true, "Permanent"}, {false, "Not permanent"}} {
		fmt.Fprintf(&out, "\n## %s\n\n| Reason | gRPC code | Meaning | What to do |\n|---|---|---|---|\n", part.title)
		for _, entry := range rpcerror.Reasons {
			if entry.Permanent == part.permanent {
				fmt.Fprintf(&out, "| `%s` | %s | %s | %s |\n", entry.Reason, wireName(entry.Code.String()), entry.Meaning,
					entry.Remedy)
			}
		}
	}
	out.WriteString(`
## Without a reason

| gRPC code | Meaning | What to do |
|---|---|---|
| UNAVAILABLE | There is no connection: no server answered, or its key is not the pinned one. | Follow the remedy in the detail. Clients of this project use the proxy in ` + "`HTTPS_PROXY`" + ` for all hosts but this machine and those in ` + "`NO_PROXY`" + `. |
| DEADLINE_EXCEEDED | The call did not end in time. The request may have been carried out. | Retry with the same bytes: every request is idempotent. |
| CANCELLED | The caller, or a stopping server, ended the call. | Retry. |
| UNIMPLEMENTED | The server does not implement the method; it runs a different version. | Compare versions. |
| INTERNAL | A server error. The details are only in the server log. | Report it. |
`)
	return out.Bytes()
}

// wireName returns the name of a code as gRPC's specification writes it: InvalidArgument becomes INVALID_ARGUMENT.
func wireName(goName string) string {
	var name strings.Builder
	for i, letter := range goName {
		if i > 0 && unicode.IsUpper(letter) {
			name.WriteByte('_')
		}
		name.WriteRune(unicode.ToUpper(letter))
	}
	return name.String()
}
