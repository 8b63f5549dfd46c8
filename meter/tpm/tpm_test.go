package tpm

import (
	"bytes"
	"crypto/elliptic"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/testing/swtpmtest"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/meter/internal/tpmfile"
	"github.com/lacre-metrology/lacre/platform/userfile/userfiletest"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func write(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key.pem")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestAKeySignsOnlyInItsTPM(t *testing.T) {
	chip, path := must(swtpmtest.Start(t)), filepath.Join(t.TempDir(), "key.pem")
	key := must(Generate(chip.Socket, path))
	public := must(signature.KeyOf(signature.P256, key.Public()))
	signs := func(k *Key) {
		if sig, err := signature.Sign(k, signature.P256, nil); !signature.Verify(signature.P256, public, nil, sig) {
			t.Errorf("no valid signature: %v", err)
		}
	}
	for range 5 { // more power failures than the TPM's lockout allows
		var all sync.WaitGroup
		for range 10 { // more than the TPM has room for
			all.Go(func() { signs(key) })
		}
		all.Wait()
		if err := chip.Restart(t); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Generate(chip.Socket, path); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second key in the same file: %v", err)
	}
	if must(Generate(chip.Socket, path+"2")).public.Equal(key.public) {
		t.Error("two keys of one TPM are equal")
	}
	text := must(os.ReadFile(path))
	signs(must(Load(write(t, userfiletest.UTF16(strings.ReplaceAll(string(text), "\n", "\r\n"))))))
	for device, want := range map[string]string{must(swtpmtest.Start(t)).Socket: "belongs to another TPM",
		path: "want a device", path + ".missing": "cannot open"} {
		moved := must(Load(write(t, bytes.Replace(text, []byte(chip.Socket), []byte(device), 1))))
		if _, err := signature.Sign(moved, signature.P256, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", device, err, want)
		}
	}
}

func TestOtherMetersNeedNoTPMLibrary(t *testing.T) {
	testshort.StartsProcesses(t)
	all := must(exec.CommandContext(t.Context(), "go", "list", "-deps", "..", "../enrolment").Output())
	if bytes.Contains(all, []byte("go-tpm")) {
		t.Error("package meter or package enrolment depends on go-tpm")
	}
}

func FuzzLoad(f *testing.F) {
	point := must(testrand.ECDSA(f, elliptic.P256()).PublicKey.Bytes())
	for _, body := range [][]byte{nil, point, append(make([]byte, labelBytes), point...)} {
		f.Add(pem.EncodeToMemory(&pem.Block{Type: tpmfile.Type, Headers: map[string]string{"Device": "x"},
			Bytes: body}))
	}
	f.Fuzz(func(t *testing.T, text []byte) { // Load opens no device
		if k, err := Load(write(t, text)); err == nil && (k.public == nil || k.device == "") {
			t.Errorf("an incomplete key: %+v", k)
		}
	})
}
