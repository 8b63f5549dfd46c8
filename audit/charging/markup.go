package charging

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/charmap"
)

const (
	maxTagBytes     = 4096
	longDERSequence = "\x30\x82" // begins a sequence whose length takes two bytes
)

var errXMLCutShort = errors.New("this XML file is incomplete: copy it again")

func xmlCutShort(value int) error {
	if value == 0 {
		return errXMLCutShort
	}
	return fmt.Errorf("value %d of the XML file cannot be read: %w", value, errXMLCutShort)
}

var (
	formatAttribute   = regexp.MustCompile(`\sformat\s*=\s*["']([^"']*)`)
	encodingAttribute = regexp.MustCompile(`\sencoding\s*=\s*["']([^"']*)`)
)

func isTagStart(c int) bool {
	return c == '?' || c == '!' || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
}

// scanMarkup consumes the XML markup at a "<", and reports whether there was any. It does not validate the document,
// and it never expands an entity that the document defines.
func (s *scanner) scanMarkup() bool {
	switch {
	case s.has(0, "<![CDATA["):
		s.cdata = true
		s.skip(len("<![CDATA["))
		return true
	case s.has(0, "<!--"):
		for s.at(0) >= 0 && !s.has(0, "-->") {
			s.skip(1)
		}
		return true
	case !isTagStart(s.at(1)) && s.at(1) != '/':
		return false
	}
	n := 1
	for quote := 0; s.at(n) != '>' || quote != 0; n++ {
		switch c := s.at(n); {
		case c < 0 || c == '<' || n == maxTagBytes:
			return false
		case c == quote:
			quote = 0
		case quote == 0 && oneOf(c, `"'`):
			quote = c
		}
	}
	at := s.position
	tag := string(s.text[1:n])
	s.skip(n + 1)
	s.keyNamed = false
	switch {
	case tag[0] == '/':
		s.closeElement()
	case strings.HasPrefix(tag, "?xml"):
		s.charset = charsetOf(attribute(encodingAttribute, tag))
	case tag[0] != '?' && tag[0] != '!' && !strings.HasSuffix(tag, "/"):
		s.openElement(at, tag)
	}
	return true
}

func attribute(pattern *regexp.Regexp, tag string) string {
	if match := pattern.FindStringSubmatch(tag); match != nil {
		return match[1]
	}
	return ""
}

func (s *scanner) closeElement() {
	for len(s.found.scopes) > s.floor {
		kind := s.found.top().kind
		s.found.close()
		if kind >= elementScope {
			return
		}
	}
}

func (s *scanner) openElement(at Position, tag string) {
	name := tag[:strings.IndexAny(tag+" ", blanks)]
	name = name[strings.LastIndexByte(name, ':')+1:] // without the namespace
	if name == "value" {
		s.found.open(valueScope)
	} else {
		s.found.open(elementScope)
	}
	if format := foreignFields[name]; format != "" {
		s.found.add(at, nil, &FormatError{Format: format})
	}
	if name != "publicKey" && name != "signedData" && name != "encodedData" {
		return
	}
	// The content of these elements is one value, with white space anywhere.
	n := 0
	for n <= maxValueBytes && s.at(n) >= 0 && s.at(n) != '<' {
		n++
	}
	content := bytes.Join(bytes.Fields(s.text[:n]), nil)
	if len(content) == 0 || !s.has(n, "</") || bytes.ContainsAny(content, "|&;{") {
		return
	}
	before := s.found.count
	switch {
	case name == "publicKey" && !isText(decodePrefix(content)):
		s.found.top().add(s.found.parseKey(s.text[:n]))
	case name == "publicKey":
		s.scanEncoded(at, content, true)
	default:
		s.scanEncoded(at, content, false)
		if s.found.count == before {
			label := attribute(formatAttribute, tag)
			format := foreignLabel(label)
			if label == "OCMF" && bytes.HasPrefix(decodePrefix(content), []byte(longDERSequence)) {
				format = "sealed binary (SAFESeal, RSA)"
			}
			s.found.add(at, nil, &FormatError{Format: format})
		}
	}
	s.skip(n)
}

// charsetOf returns the single-byte character set with this name, or nil for Unicode.
func charsetOf(label string) *charmap.Charmap {
	plain := strings.NewReplacer(" ", "", "-", "", "_", "")
	label = plain.Replace(strings.ToLower(label))
	if label == "" || strings.HasPrefix(label, "utf") {
		return nil
	}
	for _, encoding := range charmap.All {
		if c, ok := encoding.(*charmap.Charmap); ok && c != charmap.ISO8859_1 &&
			plain.Replace(strings.ToLower(c.String())) == label {
			return c
		}
	}
	return charmap.Windows1252 // files labelled ISO-8859-1 usually use this character set
}

// fromXML decodes the characters of a record in an XML document.
func (s *scanner) fromXML(text string) string {
	if s.charset != nil {
		var b strings.Builder
		for i := range len(text) {
			b.WriteRune(s.charset.DecodeByte(text[i]))
		}
		text = b.String()
	}
	text = strings.ReplaceAll(text, "\r\n", "\n")
	if s.cdata {
		return text
	}
	return unescapeXML(text)
}
