package base

import (
	"bytes"
	"crypto"
	"crypto/ecdh"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// This file lets flags take a key as a file. They take hexadecimal too, but a public key, its SPKI digest and its id
// look alike, so that a command can rarely tell whether it was given the right one.

// A KeyForm is one of the hexadecimal values that describe a key.
type KeyForm string

// The forms of a key, as messages name them.
const (
	SigningKey  KeyForm = "public key"
	TLSDigest   KeyForm = "SPKI digest"
	EvidenceKey KeyForm = "evidence key"
	keyID       KeyForm = "key id"
)

const publicKeyLabel = "PUBLIC KEY"

// PublicOutVar declares --public-out.
func PublicOutVar(f *pflag.FlagSet, into *string) {
	f.StringVar(into, "public-out", "", "`file` to write the public key to, in PEM, for passing to others")
}

// WritePublicKey writes public to a new file. It does nothing if path is empty, or if the file has that key already.
func (a *App) WritePublicKey(path string, public crypto.PublicKey) error {
	if path == "" {
		return nil
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: publicKeyLabel, Bytes: der})
	if present, err := userfile.Read(path, int64(len(text))); err == nil && bytes.Equal(present, text) {
		return nil
	}
	return a.CreateFile(path, text)
}

// ResolveKey returns the given form of the key in the file that text names. It returns any other text unchanged, for
// the caller to parse, and warns if that text is hexadecimal.
func (a *App) ResolveKey(text string, form KeyForm) (string, error) {
	read := func(path string) (crypto.PublicKey, error) { return a.PublicHalf(path, "") }
	if form == EvidenceKey {
		read = readEvidenceKey
	}
	value, err := resolveKey(text, form, read)
	if err == nil {
		a.warnIfTyped(text, form)
	}
	return value, err
}

// ResolveNamedKeys applies ResolveKey to the values of a flag, which have the form NAME=KEY.
func (a *App) ResolveNamedKeys(flag string, entries []string, form KeyForm) ([]string, error) {
	var resolved []string
	for _, entry := range entries {
		if name, key, ok := strings.Cut(entry, "="); ok {
			value, err := a.ResolveKey(key, form)
			if err != nil {
				return nil, Usage("--%s %s: %w", flag, name, err)
			}
			entry = name + "=" + value
		}
		resolved = append(resolved, entry)
	}
	return resolved, nil
}

// thresholdSuffix matches the :M after a list of keys, but not the colon of a path such as C:\keys.
var thresholdSuffix = regexp.MustCompile(`:[^:/\\.]*$`)

// ParseBody is like founding.ParseBody, but each key may be a file.
func (a *App) ParseBody(text string) (founding.Body, error) {
	who, list, _ := strings.Cut(text, "=")
	threshold := thresholdSuffix.FindString(list)
	var keys []string
	for key := range strings.SplitSeq(strings.TrimSuffix(list, threshold), ",") {
		value, err := a.ResolveKey(key, SigningKey)
		if err != nil {
			return founding.Body{}, err
		}
		keys = append(keys, value)
	}
	return founding.ParseBody(who + "=" + strings.Join(keys, ",") + threshold)
}

// PublicKeyVar declares a flag for the public key of a reader of evidence, given as a file or in hexadecimal. It
// stores the key in hexadecimal.
func PublicKeyVar(f *pflag.FlagSet, into *string, name, usage string) {
	f.Var(&evidenceKeyValue{Value: notation.KeyFlag(into)}, name, usage)
}

// WarnOfTypedEvidenceKey warns if --evidence-key is hexadecimal. It is for a command that introduces the key.
func (a *App) WarnOfTypedEvidenceKey(c *cobra.Command) {
	if value, ok := c.Flags().Lookup("evidence-key").Value.(*watchedValue); ok {
		a.warnIfTyped(value.text, EvidenceKey)
	}
}

type evidenceKeyValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v *evidenceKeyValue) Set(text string) error {
	value, err := resolveKey(text, EvidenceKey, readEvidenceKey)
	if err != nil {
		return err
	}
	return v.Value.Set(value)
}

// ResolveTLSDigest is like ResolveKey for the parser of a flag: it reads only a public key's file, and does not warn.
func ResolveTLSDigest(text string) (string, error) {
	return resolveKey(text, TLSDigest, statement.ReadPublicKey)
}

type keyReader func(path string) (crypto.PublicKey, error)

func resolveKey(text string, form KeyForm, read keyReader) (string, error) {
	if isTypedKey(text) {
		return text, checkTypedKey(notation.Key(text), form)
	}
	if _, err := os.Stat(text); err != nil && !strings.ContainsAny(text, `./\`) {
		return text, nil // probably mistyped digits, which the caller's parser explains
	}
	public, err := read(text)
	if err != nil {
		return "", err
	}
	forms, err := formsOf(public)
	return forms[form], err
}

func isTypedKey(text string) bool {
	raw, err := hex.DecodeString(notation.Key(text))
	return err == nil && len(raw) >= sha256.Size
}

func (a *App) warnIfTyped(text string, form KeyForm) {
	if !isTypedKey(text) {
		return
	}
	command := "key show"
	if form == EvidenceKey {
		command = "evidence key"
	}
	a.Say(warn.Key+"%.8s... is taken as the %s, but a key's other values look the same; to be sure, give the file "+
		"that \"lacre %s KEY --public-out FILE\" writes", notation.Key(text), form, command)
}

// checkTypedKey returns an error if digits are another form of a key in the current directory. The digits alone prove
// nothing, because many digests are also valid public keys.
func checkTypedKey(digits string, want KeyForm) error {
	paths, _ := filepath.Glob("*.p[eu][mb]") // *.pem and *.pub; the pattern is well formed
	for _, path := range paths {
		for form, value := range formsInFile(path) {
			if value == digits && form != want {
				return fmt.Errorf("%.8s... is the %s of %s, want the %s: give the key's file instead of digits",
					digits, form, path, want)
			}
		}
	}
	return nil
}

// formsInFile returns the forms of the key in a file, or nil if it cannot be read without a passphrase.
func formsInFile(path string) map[KeyForm]string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	for _, read := range []keyReader{statement.ReadPublicKey, readEvidenceKey, readUnencryptedKey} {
		if public, err := read(path); err == nil {
			forms, _ := formsOf(public) // an invalid key has no forms
			return forms
		}
	}
	return nil
}

func formsOf(public crypto.PublicKey) (map[KeyForm]string, error) {
	if key, ok := public.(*ecdh.PublicKey); ok {
		return map[KeyForm]string{EvidenceKey: hex.EncodeToString(key.Bytes())}, nil
	}
	d, err := DescribeKey("", public)
	if err != nil {
		return nil, err
	}
	return map[KeyForm]string{SigningKey: d.PublicKey, TLSDigest: d.SPKI, keyID: d.KeyID}, nil
}

func readUnencryptedKey(path string) (crypto.PublicKey, error) {
	key, err := statement.ReadKey(path)
	if err != nil {
		return nil, err
	}
	return key.Public(), nil
}

func readEvidenceKey(path string) (crypto.PublicKey, error) {
	file, err := keyfile.Read(path, keyfile.MaxKeyBytes)
	if err != nil {
		return nil, err
	}
	key, err := parseEvidenceKey(path, file)
	if err != nil {
		return nil, fmt.Errorf("%w; \"lacre evidence key KEY --public-out FILE\" writes the right file", err)
	}
	return key, nil
}

func parseEvidenceKey(path string, file *keyfile.File) (*ecdh.PublicKey, error) {
	parsed, err := file.PublicKey()
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(*ecdh.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%s: a key for signing, want an X25519 key for evidence", path)
	}
	return key, nil
}
