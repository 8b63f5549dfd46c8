package charging

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// encodedHeaders are the beginnings of a record in base64 and hexadecimal.
var encodedHeaders = [][]byte{[]byte("T0NNRn"), []byte("4f434d467c"), []byte("4F434D467C")}

func isHexByte(c int) bool { return c >= '0' && c <= '9' || c|0x20 >= 'a' && c|0x20 <= 'f' }

func isWordByte(c int) bool {
	return c >= '0' && c <= '9' || c|0x20 >= 'a' && c|0x20 <= 'z' || c == '+' || c == '/'
}

func isHex(word []byte) bool {
	return !slices.ContainsFunc(word, func(c byte) bool { return !isHexByte(int(c)) })
}

// isText reports whether b begins with printable ASCII characters, after an optional byte-order mark.
func isText(b []byte) bool {
	b = bytes.TrimPrefix(b, []byte("\uFEFF"))
	b = b[:min(len(b), 16)]
	return len(b) >= 12 && !slices.ContainsFunc(b, func(c byte) bool {
		return c > '~' || c < ' ' && !oneOf(int(c), blanks)
	})
}

// startsEncoded reports whether a word is the beginning of encoded text or of a SubjectPublicKeyInfo.
func startsEncoded(word []byte) bool {
	const ecPublicKey = "\x06\x07\x2a\x86\x48\xce\x3d\x02\x01"
	head := decodePrefix(word[:min(len(word), minEncodedBytes)])
	return isText(head) || bytes.Contains(head, []byte(ecPublicKey))
}

// decodePrefix decodes hexadecimal or base64 up to the first damage, so that a truncated record is still reported.
func decodePrefix(word []byte) []byte {
	if isHex(word[:min(len(word), minEncodedBytes)]) {
		b, _ := hex.AppendDecode(nil, word) // the valid prefix is wanted
		return b
	}
	b, _ := base64.RawStdEncoding.AppendDecode(nil, bytes.TrimRight(word, "=")) // as above
	return b
}

// char returns the character i bytes ahead and its width. It resolves the JSON escapes, of any depth, that encoders
// put into base64: \/, \u002B and line ends.
func (s *scanner) char(i int) (c, width int) {
	if c = s.at(i); c != '\\' {
		return c, 1
	}
	n := 1
	for n < 1<<maxEncodings && s.at(i+n) == '\\' {
		n++
	}
	switch next := s.at(i + n); {
	case next == '/':
		return '/', n + 1
	case oneOf(next, "nrt"):
		return int("\n\r\t"[strings.IndexByte("nrt", byte(next))]), n + 1
	case s.has(i+n, "u00") && isHexByte(s.at(i+n+3)) && isHexByte(s.at(i+n+4)):
		code, _ := strconv.ParseUint(string(s.text[i+n+3:i+n+5]), 16, 8) // two hexadecimal digits
		return int(code), n + 5
	}
	return '\\', n
}

// unescape removes the escaping of JSON strings, XML and CSV cells from a record. The way in which the payload's first
// quotation mark is written shows the outermost layer. A plain record is returned unchanged.
func unescape(record string) string {
	for range maxEncodings {
		switch i := strings.IndexAny(record, `"\&`); {
		case i < 0:
			return record
		case record[i] == '\\':
			record = unescapeJSON(record)
		case record[i] == '&':
			record = unescapeXML(record)
		case strings.HasPrefix(record[i:], `""`) && !strings.HasPrefix(record[i:], `"":`):
			record = strings.ReplaceAll(record, `""`, `"`)
		default:
			return record
		}
	}
	return record
}

func unescapeJSON(text string) string {
	unit := func(s string) (rune, bool) {
		if len(s) < 6 || !strings.HasPrefix(s, `\u`) {
			return 0, false
		}
		code, err := strconv.ParseUint(s[2:6], 16, 16)
		return rune(code), err == nil
	}
	var b strings.Builder
	for {
		i := strings.IndexByte(text, '\\')
		if i < 0 || i == len(text)-1 {
			return b.String() + text
		}
		b.WriteString(text[:i])
		text = text[i:]
		if r, ok := unit(text); ok {
			text = text[6:]
			if low, ok := unit(text); ok && utf16.IsSurrogate(r) {
				r = utf16.DecodeRune(r, low)
				text = text[6:]
			}
			b.WriteRune(r)
			continue
		}
		c := text[1]
		if i := strings.IndexByte("bfnrt", c); i >= 0 {
			c = "\b\f\n\r\t"[i]
		}
		b.WriteByte(c)
		text = text[2:]
	}
}

var (
	reference = regexp.MustCompile(`&(?:quot|apos|amp|lt|gt|#[0-9]{1,7}|#x[0-9A-Fa-f]{1,6});`)
	entities  = map[string]string{"&quot;": `"`, "&apos;": "'", "&amp;": "&", "&lt;": "<", "&gt;": ">"}
)

func unescapeXML(text string) string {
	return reference.ReplaceAllStringFunc(text, func(name string) string {
		if c, ok := entities[name]; ok {
			return c
		}
		digits := strings.Trim(name, "&#;")
		base := 10
		if digits[0] == 'x' {
			digits = digits[1:]
			base = 16
		}
		code, _ := strconv.ParseInt(digits, base, 32) // the pattern admits only such numbers
		return string(rune(code))
	})
}
