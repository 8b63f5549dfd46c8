package evidence

import (
	"bufio"
	"bytes"
	"io"
	"strconv"
)

// maxFrameHead limits the length of the line that precedes a chunk, in bytes.
const maxFrameHead = 128

// unframe returns a piece as the meter sent it, removing any transfer framing that the store kept. Such pieces
// exist: at release 0.1.0, the AWS SDK sends each part of an upload as
//
//	SIZE CR LF bytes CR LF ... 0 CR LF x-amz-checksum-crc32:SUM CR LF CR LF
//
// (SIZE in hexadecimal), and stores that do not support "aws-chunked" keep that verbatim. Sealed evidence begins
// with a letter that is not a hexadecimal digit. The digest shows whether the resulting bytes are correct.
func unframe(r io.ReadCloser) io.ReadCloser {
	b := bufio.NewReaderSize(r, 32<<10)
	first, err := b.Peek(1)
	if err != nil || !bytes.ContainsAny(first, "0123456789abcdefABCDEF") {
		return &body{b, r}
	}
	return &body{&frames{from: b}, r}
}

type body struct {
	io.Reader
	io.Closer
}

// frames reads the bytes inside frames, and returns io.EOF when no frame follows.
type frames struct {
	from *bufio.Reader
	left int64 // bytes left in the current chunk
}

func (f *frames) Read(p []byte) (int, error) {
	for f.left == 0 {
		size, err := f.line()
		if err != nil {
			return 0, err
		}
		digits, _, _ := bytes.Cut(size, []byte(";"))
		if f.left, err = strconv.ParseInt(string(digits), 16, 64); err != nil || f.left < 0 {
			return 0, io.EOF
		}
		for trailer := f.left == 0; trailer; { // skip lines up to an empty one; another part may follow
			line, err := f.line()
			if err != nil {
				return 0, err
			}
			trailer = len(line) > 0
		}
	}
	n, err := f.from.Read(p[:min(int64(len(p)), f.left)])
	if f.left -= int64(n); f.left == 0 && err == nil {
		_, err = f.line() // the end of the chunk
	}
	return n, err
}

// line reads up to the next end of a line.
func (f *frames) line() ([]byte, error) {
	line, err := f.from.ReadSlice('\n')
	if err == bufio.ErrBufferFull { //nolint:errorlint // it is returned bare.
		err = io.EOF
	}
	return bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")), err
}
