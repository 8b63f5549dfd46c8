package keyfile

// This file converts every accepted form of a file to PEM.

import (
	"bytes"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/internal/settings/certfile"
)

// Labels of PEM blocks.
const (
	AgeLabel       = "AGE ENCRYPTED FILE"
	EncryptedLabel = "ENCRYPTED PRIVATE KEY" // PKCS#8
	OpenSSHLabel   = "OPENSSH PRIVATE KEY"
	TPMLabel       = "LACRE TPM KEY"

	privateLabel = "PRIVATE KEY" // PKCS#8
	publicLabel  = "PUBLIC KEY"
	ecLabel      = "EC PRIVATE KEY"
	rsaLabel     = "RSA PRIVATE KEY"
	curveLabel   = "EC PARAMETERS"
)

// ageHeader begins an age file that is not armoured.
const ageHeader = "age-encryption.org/v1\n"

// PEM returns the file as text without empty lines or indentation. It converts DER, a binary age file and an
// unencrypted OpenSSH key to PEM blocks. It keeps text outside blocks, so the result may have no block at all.
func (f *File) PEM() ([]byte, error) {
	if bytes.HasPrefix(f.content, []byte(ageHeader)) {
		return encode(AgeLabel, f.content), nil
	}
	if converted := fromDER(f.content); converted != nil {
		return converted, nil
	}
	text, err := f.Text()
	if err != nil {
		return nil, err
	}
	converted, err := fromOpenSSH([]byte(strings.Join(certfile.SplitLines(text), "\n") + "\n"))
	if err != nil {
		return nil, fmt.Errorf("%s has an OpenSSH key that cannot be used: %w", f.path, err)
	}
	return converted, nil
}

func encode(label string, content []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: label, Bytes: content})
}

// derLabels maps the tags of the first two elements of a SEQUENCE to the label of the structure that begins so.
var derLabels = map[[2]int]string{
	{asn1.TagInteger, asn1.TagSequence}:     privateLabel,
	{asn1.TagInteger, asn1.TagOctetString}:  ecLabel,
	{asn1.TagInteger, asn1.TagInteger}:      rsaLabel,
	{asn1.TagSequence, asn1.TagOctetString}: EncryptedLabel,
	{asn1.TagSequence, asn1.TagBitString}:   publicLabel,
	{asn1.TagSequence, asn1.TagSequence}:    certfile.Label,
}

// fromDER converts concatenated keys and certificates to PEM. It returns nil if der has anything else.
func fromDER(der []byte) []byte {
	var text []byte
	for len(bytes.TrimSpace(der)) > 0 {
		var start struct{ First, Second asn1.RawValue } // package asn1 ignores further elements
		rest, err := asn1.Unmarshal(der, &start)
		label := derLabels[[2]int{start.First.Tag, start.Second.Tag}]
		if err != nil || label == "" {
			return nil
		}
		text = append(text, encode(label, der[:len(der)-len(rest)])...)
		der = rest
	}
	return text
}

// FirstBlock returns the file's first PEM block, and ignores what follows it.
func (f *File) FirstBlock() (*pem.Block, error) {
	block, _, err := f.decode()
	return block, err
}

// onlyBlock is like FirstBlock, but refuses anything after the block.
func (f *File) onlyBlock() (*pem.Block, error) {
	block, rest, err := f.decode()
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("%s: %d bytes follow the PEM block %.40q; want one key and nothing else",
			f.path, len(rest), block.Type)
	}
	return block, nil
}

func (f *File) decode() (block *pem.Block, rest []byte, err error) {
	text, err := f.PEM()
	if err != nil {
		return nil, nil, err
	}
	block, rest = pem.Decode(text)
	if block != nil && block.Type == curveLabel { // "openssl ecparam -genkey" writes it before the key
		block, rest = pem.Decode(rest)
	}
	switch {
	case block != nil:
		return block, bytes.TrimSpace(rest), nil
	case len(bytes.TrimSpace(text)) == 0:
		return nil, nil, fmt.Errorf("%s is empty, so it has no PEM block", f.path)
	case bytes.Contains(text, []byte(certfile.BeginPrefix)):
		return nil, nil, fmt.Errorf("%s has no PEM block with a whole key or certificate; copy it again, with its "+
			"BEGIN and END lines", f.path)
	}
	return nil, nil, fmt.Errorf("%s has no PEM block, and is not in DER or OpenSSH's format; is it the right file?",
		f.path)
}
