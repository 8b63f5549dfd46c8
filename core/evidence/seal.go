package evidence

import (
	"bytes"
	"crypto/ecdh"
	"crypto/hpke"
	"errors"
	"fmt"
	"io"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/internal/evidencekey"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/sample"
)

// Seal reads all of content, writes its sealed form, and returns the piece's entry for a sample header. After an
// error, the caller must discard the output. I/O errors are returned unchanged. Other errors are *reason.Error:
// Malformed (empty content or an invalid context), WeakKey or TooLarge.
func Seal(to io.Writer, recipient []byte, c Context, content io.Reader) (sample.Evidence, error) {
	none := sample.Evidence{}
	info, err := c.info()
	if err != nil {
		return none, err
	}
	key, err := evidencekey.Parse(recipient)
	if err != nil {
		return none, err
	}
	public, err := hpke.NewDHKEMPublicKey(key)
	if err != nil {
		return none, err
	}
	encapsulated, sender, err := hpke.NewSender(public, kdf(), aead(), info)
	if err != nil {
		return none, fmt.Errorf("HPKE: %w", err)
	}
	sum := digest.New(digest.Evidence)
	out := &counter{to: io.MultiWriter(to, sum)}
	for _, part := range [][]byte{[]byte(magic), recipient, encapsulated} {
		if _, err := out.Write(part); err != nil {
			return none, err
		}
	}
	if err := chunks(content, ChunkBytes, func(chunk []byte, last bool) error {
		sealed, err := sender.Seal(associated(last), chunk)
		if err != nil {
			return fmt.Errorf("HPKE: %w", err)
		}
		if out.n+int64(len(sealed)) > sample.MaxEvidenceBytes {
			return reason.New(reason.TooLarge, "evidence has more than %d bytes", MaxContentBytes)
		}
		_, err = out.Write(sealed)
		return err
	}); err != nil {
		return none, err
	}
	return sample.Evidence{Digest: sum.Digest(), Size: uint64(out.n), MediaType: c.MediaType}, nil
}

// Open decrypts a piece and writes its content. The output is valid only if Open returns nil, because truncation is
// detected only at the end. I/O errors are returned unchanged. Other errors are *reason.Error: EvidenceUnreadable
// if the bytes do not decrypt with this key and context, or TooLarge.
func Open(to io.Writer, key *ecdh.PrivateKey, c Context, sealed io.Reader) error {
	info, err := c.info()
	if err != nil {
		return err
	}
	private, err := hpke.NewDHKEMPrivateKey(key)
	if err != nil {
		return fmt.Errorf("evidence key: %w", err)
	}
	head := make([]byte, HeaderBytes)
	if n, err := io.ReadFull(sealed, head); err != nil {
		return shorter(err, "sealed evidence has %d bytes, want more than %d", n, HeaderBytes)
	}
	recipient, err := Recipient(head)
	if err != nil {
		return err
	}
	if own := key.PublicKey().Bytes(); !bytes.Equal(recipient, own) {
		return reason.New(reason.EvidenceUnreadable, "encrypted to the key %x.., but this is the key %x..", recipient[:8], own[:8])
	}
	opener, err := hpke.NewRecipient(head[HeaderBytes-KeySize:], private, kdf(), aead(), info)
	if err != nil {
		return reason.New(reason.EvidenceUnreadable, "cannot derive a secret from the encapsulated key")
	}
	total := int64(HeaderBytes)
	return chunks(sealed, ChunkBytes+tagBytes, func(chunk []byte, last bool) error {
		if total += int64(len(chunk)); total > sample.MaxEvidenceBytes {
			return reason.New(reason.TooLarge, "sealed evidence has more than %d bytes", int64(sample.MaxEvidenceBytes))
		}
		if len(chunk) <= tagBytes {
			return reason.New(reason.EvidenceUnreadable, "the last chunk has %d bytes, want more than %d", len(chunk), tagBytes)
		}
		content, err := opener.Open(associated(last), chunk)
		if err != nil {
			return reason.New(reason.EvidenceUnreadable,
				"cannot decrypt a chunk: the evidence was altered, or belongs to another network, meter or media type")
		}
		_, err = to.Write(content)
		return err
	})
}

// Judge reads a whole sealed piece and returns its digest and size. It is for callers that store a piece but cannot
// decrypt it.
func Judge(sealed io.Reader) (digest.Digest, int64, error) {
	sum := digest.New(digest.Evidence)
	n, err := io.Copy(sum, sealed)
	return sum.Digest(), n, err
}

// associated returns the associated data of a chunk.
func associated(last bool) []byte {
	if last {
		return []byte{1}
	}
	return []byte{0}
}

// chunks splits the data from r into chunks of size bytes and calls the callback for each. The last chunk has 1 to
// size bytes.
func chunks(r io.Reader, size int, take func(chunk []byte, last bool) error) error {
	buffer := make([]byte, size+1) // the extra byte shows whether another chunk follows
	held := 0
	for {
		n, err := io.ReadFull(r, buffer[held:])
		held += n
		switch {
		case err == nil:
			if err := take(buffer[:size], false); err != nil {
				return err
			}
			buffer[0], held = buffer[size], 1
		case held == 0:
			return shorter(err, "evidence is empty")
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			return take(buffer[:held], true)
		default:
			return err
		}
	}
}

// shorter returns an EvidenceUnreadable error if the input ended early, and err otherwise.
func shorter(err error, format string, args ...any) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return reason.New(reason.EvidenceUnreadable, format, args...)
	}
	return err
}

type counter struct {
	to io.Writer
	n  int64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	c.n += int64(n)
	return n, err
}
