package witness

import (
	"bytes"
	"encoding/base64"
	"strconv"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// SizeType is the media type of a response in which a witness reports the last size that it cosigned.
const SizeType = "text/x.tlog.size"

// MaxAnswer limits how many bytes of a witness's response are read. A witness may sign with several keys besides
// the expected one.
const MaxAnswer = 64 << 10

// Request returns the body of an add-checkpoint request: the size that the witness last cosigned, the proof that the
// checkpoint extends that tree, and the checkpoint. It includes only the feeder's signature, because a witness
// ignores all other signatures.
func Request(old uint64, proof []digest.Digest, c tlog.Checkpoint, feeder tlog.LogSignature) []byte {
	b := strconv.AppendUint([]byte("old "), old, 10)
	b = append(b, '\n')
	for i := range proof {
		b = append(base64.StdEncoding.AppendEncode(b, proof[i][:]), '\n')
	}
	b = append(append(append(b, '\n'), c.Body()...), '\n')
	return append(append(b, feeder.Line()...), '\n')
}

// Size parses a response of type SizeType.
func Size(answer []byte) (uint64, error) {
	n, err := strconv.ParseUint(string(bytes.TrimSuffix(answer, []byte("\n"))), 10, 63)
	if err != nil {
		return 0, malformed("size %.30q is not a decimal number in range", answer)
	}
	return n, nil
}
