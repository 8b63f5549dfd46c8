package web

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

func TestNoticeCodeGivesItsBundleAlone(t *testing.T) {
	content, err := os.ReadFile("../../../../core/testdata/receipts/measurement.bundle")
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := receipt.ParseBundle(content)
	if err != nil {
		t.Fatal(err)
	}
	r, err := receipt.Parse(bundle.GetReceipt())
	if err != nil {
		t.Fatal(err)
	}
	code := notice.Code{MeterID: r.Sample.MeterID, Counter: r.Sample.Counter,
		Check: notice.CheckOf(r.Message.GetSignature())}
	other := code
	other.Check[0] ^= 1
	// an open network, which looks at no code; raw vectors have expired
	s := newSite(t, nil, func(_ int, replica *ledgertest.Replica) {
		replica.BundleRegisterProof = []byte("proof")
		replica.OnBundle = func(request *ledgerv1.GetBundleRequest) ([]byte, error) {
			if !request.GetWithoutRawVector() {
				return nil, reason.New(reason.RawVectorExpired, "expired")
			}
			return content, nil
		}
	})
	for name, c := range map[string]struct {
		question string
		status   int
		says     string
	}{
		"right":     {fmt.Sprintf(`{"code":%q}`, code), http.StatusOK, string(content)},
		"another's": {fmt.Sprintf(`{"code":%q}`, other), http.StatusNotFound, `"NOT_FOUND"`},
		"no code":   {`{"code":"hello"}`, http.StatusBadRequest, `"reason"`},
		"no JSON":   {`hello`, http.StatusBadRequest, `"MALFORMED"`},
		"with the register file": {fmt.Sprintf(`{"code":%q,"register":true}`, code), http.StatusOK,
			fmt.Sprintf(`{"bundle":%q,"register":%q}`, base64.StdEncoding.EncodeToString(content),
				base64.StdEncoding.EncodeToString([]byte("lacre/register-proof/v1\nproof")))},
	} {
		response := s.ask("/api/bundle", func(r *http.Request) {
			r.Method, r.Body = http.MethodPost, io.NopCloser(strings.NewReader(c.question))
		})
		got, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != c.status || !strings.Contains(string(got), c.says) {
			t.Errorf("%s: %s, %.200q, %v", name, response.Status, got, err)
		}
		if caching := response.Header.Get("Cache-Control"); caching != "no-store" {
			t.Errorf("%s: a measurement may be kept on the way: %q", name, caching)
		}
	}
}

func TestVerifierAndPageAsOneFileAreServed(t *testing.T) {
	s := newSite(t, nil)
	read := func(path, contentType string) []byte {
		response := s.ask(path)
		content, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK ||
			!strings.HasPrefix(response.Header.Get("Content-Type"), contentType) {
			t.Fatalf("%s: %s, %s, %v", path, response.Status, response.Header.Get("Content-Type"), err)
		}
		return content
	}
	if program := read("/check/verifier.wasm", "application/wasm"); !bytes.HasPrefix(program, []byte("\x00asm")) {
		t.Errorf("the program begins with %x", program[:4])
	}
	read("/check/bill.wasm", "application/wasm")
	read("/check/wasm_exec.js", "text/javascript")
	page := read("/check.html", "text/html")
	want := fmt.Sprintf("%x  check.html\n", sha256.Sum256(page))
	if got := read("/check.html.sha256", "text/plain"); string(got) != want {
		t.Errorf("the digest told is %q, that of the file %q", got, want)
	}
}
