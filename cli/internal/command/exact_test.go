package command

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

// run runs a command line, and gives what it printed on both sides.
func run(t *testing.T, args ...string) (code int, says string) {
	t.Helper()
	var out, complaints bytes.Buffer
	code = Main(args, strings.NewReader(""), &out, &complaints)
	return code, out.String() + complaints.String()
}

func write(t *testing.T, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// measured is a certified measurement: its receipt, its bundle, and the trust bundle.
func measured(t *testing.T) (text, bundle, trusted []byte) {
	t.Helper()
	output, err := abi.EncodeOutput(abi.Output{Values: []int64{27_780}})
	if err != nil {
		t.Fatal(err)
	}
	n := receipttest.Found(t, receipttest.Algorithm{
		Module: []byte("module"), Schema: approval.Schema{Values: []approval.Field{{Name: "speed", Unit: "m/s", Scale: -3}}},
		Run: func([]byte, uint64) ([]byte, uint64) { return output, 7 },
	})
	n.Register("m-1")
	index := n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(100, 3)})[0]
	bundle, err = receipt.BuildBundle(n.Bundle(index))
	if err != nil {
		t.Fatal(err)
	}
	return n.Receipt(index), bundle, n.Trust().Bytes()
}

// Of a receipt, a bundle and a trust bundle every byte counts. What ordinary programs do
// to them on the way proves nothing against the measurement: the verdict is undecidable,
// with the cause and the remedy. What is false stays refuted.
func TestB2_AChangedFormIsUndecidableAndNotRefuted(t *testing.T) {
	t.Setenv(base.StrictVariable, "0") // the exit code is the verdict
	text, bundle, trusted := measured(t)
	dir := t.TempDir()
	trust, file := write(t, filepath.Join(dir, "trust"), trusted), filepath.Join(dir, "file")
	for _, good := range [][]byte{text, bundle} {
		code, says := run(t, "receipt", "verify", write(t, file, good), "--trust", trust)
		if code != base.ExitOK {
			t.Fatalf("exit code %d: %s", code, says)
		}
	}
	variants := append(userfiletest.Texts(text), userfiletest.Wrapped(text, 76), userfiletest.Wrapped(text, 998),
		userfiletest.TextMode(bundle),
		userfiletest.Variant{Name: "a bundle with a byte-order mark", Bytes: append([]byte("\uFEFF"), bundle...)},
		userfiletest.Variant{Name: "a bundle with a line end", Bytes: append(bytes.Clone(bundle), '\n')})
	for _, v := range variants {
		if bytes.Equal(v.Bytes, text) {
			continue // no line is that long
		}
		code, says := run(t, "receipt", "verify", write(t, file, v.Bytes), "--trust", trust)
		if code != base.ExitUndecidable || !strings.Contains(says, "\nundecidable: the file was changed: ") ||
			!strings.Contains(says, "fetch it again") || !strings.Contains(says, "The original would be verified: certified") {
			t.Errorf("%s: exit code %d, want %d with cause and remedy: %s", v.Name, code, base.ExitUndecidable, says)
		}
	}
	forged := bytes.Replace(text, []byte("\nindex "), []byte("\nindex 1"), 1)
	if code, says := run(t, "receipt", "verify", write(t, file, userfiletest.Texts(forged)[0].Bytes), "--trust",
		trust); code != base.ExitRefuted {
		t.Errorf("a false receipt with CR LF: exit code %d, want %d: %s", code, base.ExitRefuted, says)
	}
	write(t, file, text)
	for _, v := range append(userfiletest.Texts(trusted), userfiletest.Wrapped(trusted, 76)) {
		code, says := run(t, "receipt", "verify", file, "--trust", write(t, trust, v.Bytes))
		if code != base.ExitUndecidable || !strings.Contains(says, "is not in its original form: ") ||
			!strings.Contains(says,
				"fetch it again") {
			t.Errorf("trust bundle, %s: exit code %d, want %d with cause and remedy: %s", v.Name, code, base.ExitUndecidable,
				says)
		}
	}
}

func TestWhatIsNoReceiptIsNotRefuted(t *testing.T) {
	for content, want := range map[string]string{
		"":                  "neither a receipt nor a bundle",
		"<!doctype html>":   "neither a receipt nor a bundle",
		"%PDF-1.7\n":        "this is a PDF document",
		"PK\x03\x04xl/work": "this is an Excel workbook",
	} {
		code, says := run(t, "receipt", "verify", write(t, filepath.Join(t.TempDir(), "file"), []byte(content)))
		if code != base.ExitUndecidable || !strings.Contains(says, want) {
			t.Errorf("%q: exit code %d, %s; want %d with %q", content, code, says, base.ExitUndecidable, want)
		}
	}
}

// A statement that others have signed keeps their signatures when the next one signs,
// whatever programs it went through.
func TestSignaturesStayWhenTheNextSigns(t *testing.T) {
	dir, digest := signingNetwork(t)
	at := func(name string) string { return filepath.Join(dir, name) }
	sign := func(in, key, out string) (code int, says string) {
		return run(t, "statement", "sign", at(in), "--key", at(key), "--genesis", at("genesis"), "--digest", digest, "--out",
			at(out))
	}
	draft, err := os.ReadFile(at("draft"))
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range append(userfiletest.Texts(append(draft, '\n')), userfiletest.Wrapped(draft, 76)) {
		write(t, at("saved"), v.Bytes)
		if code, says := sign("saved", "a", "one"); code != base.ExitOK {
			t.Errorf("draft, %s: exit code %d: %s", v.Name, code, says)
		}
	}
	one, err := os.ReadFile(at("one"))
	if err != nil {
		t.Fatal(err)
	}
	indented := bytes.ReplaceAll(one, []byte(`,"`), []byte(",\r\n  \""))
	variants := slices.Concat(userfiletest.Texts(append(one, '\n')),
		[]userfiletest.Variant{userfiletest.Wrapped(one, 76), {Name: "indented", Bytes: indented}})
	for _, v := range variants {
		write(t, at("saved"), v.Bytes)
		if code, says := sign("saved", "c", "two"); code != base.ExitOK || !strings.Contains(says, "has 2 signatures") {
			t.Errorf("%s: exit code %d, want 2 signatures: %s", v.Name, code, says)
		}
	}
	digest = strings.ToUpper(digest[:32]) + " " + digest[32:] // as people copy it
	if code, says := sign("one", "c", "two"); code != base.ExitOK {
		t.Errorf("the digest in capitals with a blank: exit code %d: %s", code, says)
	}
	write(t, at("saved"), bytes.Replace(one, []byte(`"sig":"`), []byte(`"sig":"!`), 1))
	if code, says := sign("saved", "c", "three"); code != base.ExitFailed {
		t.Errorf("a damaged signature: exit code %d, want %d: %s", code, base.ExitFailed, says)
	}
}
