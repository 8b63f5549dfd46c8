package statement

import (
	"bufio"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/big"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// External is a signer that delegates to another program, for keys in a smart card, a PKCS#11 HSM or
// another machine. The program reads one request per line on standard input and writes one response per
// line on standard output (docs/adr/0009):
//
//	key                    key BASE64             SubjectPublicKeyInfo in DER
//	sign message BASE64    signature BASE64       Ed25519: of the message
//	sign sha256 BASE64     signature BASE64       P-256: of the digest, r and s in 32 bytes each
//	                       error TEXT             instead of either
//
// The program exits at the end of its input. It may use standard error and the terminal to interact with
// the user. Its output is not trusted: a signature counts only if it verifies. An External is not safe for
// concurrent use.
type External struct {
	command *exec.Cmd
	in      io.WriteCloser
	out     *bufio.Reader
	public  crypto.PublicKey
	cancel  context.CancelFunc
	silent  *time.Timer // kills the program if a response takes too long
}

// ErrExternal reports that the external signer failed or violated the protocol.
var ErrExternal = errors.New("external signer")

const (
	// externalTimeout is the timeout for one response. A person may have to enter a PIN or touch a key.
	externalTimeout = 5 * time.Minute
	maxAnswerBytes  = 4 << 10
)

// StartExternal runs command in sh, or in cmd.exe on Windows, and requests its public key. The command's standard
// error goes to diagnostics. The caller must call Close.
func StartExternal(ctx context.Context, command string, diagnostics io.Writer) (*External, error) {
	return startExternal(ctx, command, nil, diagnostics)
}

// StartExternalWithPIN is like StartExternal but passes a PIN in the environment variable PKCS11_PIN, so that the
// program needs no terminal. An empty PIN leaves the prompt to the token's own keypad.
func StartExternalWithPIN(ctx context.Context, command, pin string, diagnostics io.Writer) (*External, error) {
	return startExternal(ctx, command, []string{"PKCS11_PIN=" + pin}, diagnostics)
}

func startExternal(ctx context.Context, command string, env []string, diagnostics io.Writer) (*External, error) {
	ctx, cancel := context.WithCancel(ctx)
	e := &External{command: portable.ShellCommand(ctx, command), cancel: cancel}
	e.command.Env = append(e.command.Environ(), env...)
	e.command.Stderr = diagnostics
	e.command.WaitDelay = time.Second
	in, err := e.command.StdinPipe()
	if err != nil {
		cancel()
		return nil, err
	}
	out, err := e.command.StdoutPipe()
	if err != nil {
		cancel()
		return nil, err
	}
	e.in, e.out = in, bufio.NewReaderSize(out, maxAnswerBytes)
	if err := e.command.Start(); err != nil {
		cancel()
		return nil, fmt.Errorf("%w: %w", ErrExternal, err)
	}
	// Cancellation kills only the shell. If the program is the shell's child, as on Windows, the pipe stays open.
	context.AfterFunc(ctx, func() { _ = out.Close() })
	e.silent = time.AfterFunc(externalTimeout, cancel)
	der, err := e.ask("key", "key")
	if err == nil {
		e.public, err = x509.ParsePKIXPublicKey(der)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w: it did not return its public key: %w", ErrExternal, err), e.Close())
	}
	return e, nil
}

// Close ends the program.
func (e *External) Close() error {
	_ = e.in.Close() // it may have ended already
	err := e.command.Wait()
	e.silent.Stop()
	e.cancel()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrExternal, err)
	}
	return nil
}

// Public implements crypto.Signer.
func (e *External) Public() crypto.PublicKey { return e.public }

// Sign implements crypto.Signer for Ed25519 and ECDSA with SHA-256.
func (e *External) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	what := "message"
	if opts.HashFunc() != crypto.Hash(0) {
		what = "sha256"
	}
	sig, err := e.ask("sign "+what+" "+base64.StdEncoding.EncodeToString(digest), "signature")
	if err != nil {
		return nil, err
	}
	if want := ed25519.SignatureSize; len(sig) != want { // both key types have 64-byte signatures
		return nil, fmt.Errorf("%w: it returned a signature of %d bytes, want %d", ErrExternal, len(sig), want)
	}
	if _, ok := e.public.(*ecdsa.PublicKey); !ok {
		return sig, nil
	}
	var b cryptobyte.Builder
	b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddASN1BigInt(new(big.Int).SetBytes(sig[:32]))
		b.AddASN1BigInt(new(big.Int).SetBytes(sig[32:]))
	})
	return b.Bytes()
}

// ask sends a request and returns the decoded value of the response.
func (e *External) ask(request, word string) ([]byte, error) {
	e.silent.Reset(externalTimeout)
	if _, err := io.WriteString(e.in, request+"\n"); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrExternal, err)
	}
	line, err := e.out.ReadSlice('\n')
	if err != nil {
		return nil, fmt.Errorf("%w: it did not answer with one line of at most %d bytes: %w", ErrExternal,
			maxAnswerBytes, err)
	}
	got, value, _ := strings.Cut(strings.TrimRight(string(line), "\r\n"), " ")
	switch got {
	case word:
		b, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			return nil, fmt.Errorf("%w: its answer %q is not base64: %.40q: %w", ErrExternal, word, value, err)
		}
		return b, nil
	case "error":
		return nil, fmt.Errorf("%w: it reported an error: %.200q", ErrExternal, value)
	}
	return nil, fmt.Errorf("%w: it answered %.40q, want %q", ErrExternal, got, word)
}

var _ crypto.Signer = (*External)(nil)
