package statement

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1" //nolint:gosec // PKCS#8 names HMAC-SHA-1 where it names nothing.
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"hash"
	"io"

	"filippo.io/age"
	"golang.org/x/crypto/scrypt"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// Key files are encrypted in three forms: as age files, which GenerateEncryptedKey and `age -p` write, in OpenSSH's
// format, and as PKCS#8 with the PBES2 scheme (RFC 5958 section 3, RFC 8018 section 6.2), which `openssl genpkey
// -aes256` writes. The last form is implemented here because github.com/youmark/pkcs8 panics on a damaged file and
// does not limit the cost of key derivation.

// decrypters has the function that decrypts each form, by the label of its PEM block.
var decrypters = map[string]func(content []byte, secret string) ([]byte, error){
	keyfile.AgeLabel:       decryptAge,
	keyfile.OpenSSHLabel:   keyfile.DecryptOpenSSH,
	keyfile.EncryptedLabel: decryptPKCS8,
}

// decrypt returns the content of an encrypted block of the file at path. It tries each form of the passphrase.
func decrypt(path string, block *pem.Block, passphrase string) (plain []byte, err error) {
	if passphrase == "" {
		return nil, fmt.Errorf("%w: no passphrase was given for %s", ErrPassphrase, path)
	}
	for _, form := range keyfile.PassphraseForms(passphrase) {
		plain, err = decrypters[block.Type](block.Bytes, form)
		if !isWrongPassphrase(err) {
			break
		}
	}
	switch {
	case err == nil:
		return plain, nil
	case errors.Is(err, errScheme):
		return nil, fmt.Errorf(`%w: %s: %w; "openssl pkcs8 -topk8 -v2 aes-256-cbc -in %s -out NEW" converts it`,
			ErrKeyFile, path, err, shell.Path(path))
	case isWrongPassphrase(err) && !keyfile.IsTypeable(passphrase):
		return nil, fmt.Errorf("%w: cannot decrypt %s: %w; the passphrase %s", ErrPassphrase, path, err,
			keyfile.NotTypeable)
	}
	return nil, fmt.Errorf("%w: cannot decrypt %s: %w", ErrPassphrase, path, err)
}

func isWrongPassphrase(err error) bool {
	_, noMatch := errors.AsType[*age.NoIdentityMatchError](err)
	return noMatch || errors.Is(err, errSecret) || errors.Is(err, x509.IncorrectPasswordError)
}

// decryptAge decrypts a passphrase-protected age file that is not armoured.
func decryptAge(content []byte, secret string) ([]byte, error) {
	identity, err := age.NewScryptIdentity(secret)
	if err != nil {
		return nil, err
	}
	r, err := age.Decrypt(bytes.NewReader(content), identity)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, keyfile.MaxKeyBytes))
}

type encryptedPrivateKeyInfo struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

type pbes2Parameters struct{ Derivation, Encryption pkix.AlgorithmIdentifier }

type pbkdf2Parameters struct {
	Salt       []byte
	Iterations int
	KeyBytes   int                      `asn1:"optional"`
	PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
}

type scryptParameters struct {
	Salt     []byte
	N, R, P  int
	KeyBytes int `asn1:"optional"`
}

// Limits on the cost of key derivation: a few seconds and 1 GiB.
const (
	maxIterations = 5_000_000
	maxScryptN    = 1 << 20
	maxScryptRP   = 8
)

var (
	hashes = map[string]func() hash.Hash{
		"": sha1.New, "1.2.840.113549.2.7": sha1.New, "1.2.840.113549.2.9": sha256.New, "1.2.840.113549.2.10": sha512.New384,
		"1.2.840.113549.2.11": sha512.New,
	}
	aesKeyBytes = map[string]int{ // in CBC mode
		"2.16.840.1.101.3.4.1.2": 16, "2.16.840.1.101.3.4.1.22": 24, "2.16.840.1.101.3.4.1.42": 32,
	}
)

var (
	errScheme = errors.New("its encryption is not PBES2 with AES-CBC")
	errSecret = errors.New("incorrect passphrase")
)

// decryptPKCS8 decrypts an EncryptedPrivateKeyInfo and returns the PKCS#8 key.
func decryptPKCS8(der []byte, secret string) ([]byte, error) {
	var info encryptedPrivateKeyInfo
	var scheme pbes2Parameters
	if err := parseWhole(der, &info); err != nil {
		return nil, err
	}
	if info.Algorithm.Algorithm.String() != "1.2.840.113549.1.5.13" {
		return nil, errScheme
	}
	if err := parseWhole(info.Algorithm.Parameters.FullBytes, &scheme); err != nil {
		return nil, err
	}
	size := aesKeyBytes[scheme.Encryption.Algorithm.String()]
	var vector []byte
	if size == 0 {
		return nil, errScheme
	}
	if err := parseWhole(scheme.Encryption.Parameters.FullBytes, &vector); err != nil {
		return nil, err
	}
	key, err := derive(scheme.Derivation, secret, size)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	if len(vector) != aes.BlockSize || len(info.Data) == 0 || len(info.Data)%aes.BlockSize != 0 {
		return nil, errors.New("the length of its encrypted data is not a multiple of the block size")
	}
	plain := make([]byte, len(info.Data))
	cipher.NewCBCDecrypter(block, vector).CryptBlocks(plain, info.Data)
	padding := int(plain[len(plain)-1])
	if padding == 0 || padding > aes.BlockSize ||
		!bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(padding)}, padding)) {
		return nil, errSecret
	}
	plain = plain[:len(plain)-padding]
	if err := parseWhole(plain, new(asn1.RawValue)); err != nil { // one in 256 wrong passphrases yields valid padding
		return nil, errSecret
	}
	return plain, nil
}

// derive derives an encryption key from a passphrase.
func derive(by pkix.AlgorithmIdentifier, secret string, size int) ([]byte, error) {
	switch by.Algorithm.String() {
	case "1.2.840.113549.1.5.12":
		var p pbkdf2Parameters
		if err := parseWhole(by.Parameters.FullBytes, &p); err != nil {
			return nil, err
		}
		h := hashes[p.PRF.Algorithm.String()]
		if h == nil {
			return nil, errScheme
		}
		if p.Iterations < 1 || p.Iterations > maxIterations {
			return nil, fmt.Errorf("it requires %d iterations of PBKDF2, more than %d", p.Iterations, maxIterations)
		}
		return pbkdf2.Key(h, secret, p.Salt, p.Iterations, size)
	case "1.3.6.1.4.1.11591.4.11":
		var p scryptParameters
		if err := parseWhole(by.Parameters.FullBytes, &p); err != nil {
			return nil, err
		}
		if p.N > maxScryptN || p.R < 1 || p.P < 1 || p.R > maxScryptRP || p.P > maxScryptRP {
			return nil, fmt.Errorf("it requires scrypt with N=%d, r=%d, p=%d, more than N=%d, r=%d, "+
				"p=%d", p.N, p.R, p.P, maxScryptN,
				maxScryptRP, maxScryptRP)
		}
		return scrypt.Key([]byte(secret), p.Salt, p.N, p.R, p.P, size)
	}
	return nil, errScheme
}

func parseWhole(der []byte, into any) error {
	rest, err := asn1.Unmarshal(der, into)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d unexpected bytes follow its end", len(rest))
	}
	return err
}
