package charging

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"golang.org/x/text/encoding/charmap"
)

const (
	minEncodedBytes = 32   // shorter words are not decoded
	maxKeyBytes     = 1024 // limit for a key, before decoding
	maxWrapWidth    = 132  // longer lines of base64 or hexadecimal are not treated as wrapped
	minWrappedBytes = 16   // a shorter word does not continue on the next line
	maxGapBytes     = 256  // limit for looking ahead over white space
)

var (
	errCutShort = errors.New("the record ends before its signature is complete: copy the whole record again")
	errTooLong  = errors.New("the record or encoded value is longer than the limit of 1 MiB: export single records")
	errTooDeep  = errors.New("the value has more than 4 layers of base64 or hexadecimal: decode it first")
)

// A scanner splits text into records, words and brackets, and reports them to a collector. It treats quotation marks
// and delimiters alike as separators, so that JSON inside a JSON string or a CSV cell needs no separate pass, and a
// damaged line does not affect the next one. A decoded word is scanned by a nested scanner.
type scanner struct {
	found *collector

	source   io.Reader
	err      error  // the error that ended reading from source
	text     []byte // read and not yet consumed
	buffer   []byte // backs text
	position Position

	layer int // number of enclosing encodings; nested scanners keep the outermost word's position
	floor int // scopes that were open before the text began

	xml, cdata bool
	charset    *charmap.Charmap // declared by the XML; nil for UTF-8

	word     []byte
	previous string // the last short word, in lower case
	keyNamed bool   // the next word is labelled as a public key
}

// at returns the byte i places ahead, or -1 at the end of the input.
func (s *scanner) at(i int) int {
	if i < len(s.text) {
		return int(s.text[i])
	}
	return s.fill(i)
}

func (s *scanner) fill(i int) int {
	for i >= len(s.text) {
		if s.err != nil {
			s.found.unfinished = s.found.unfinished || s.layer == 0
			return -1
		}
		if len(s.text) == cap(s.text) {
			if size := max(64<<10, 2*len(s.text)); size > len(s.buffer) {
				s.buffer = make([]byte, size)
			}
			s.text = s.buffer[:copy(s.buffer, s.text)]
		}
		var n int
		n, s.err = s.source.Read(s.text[len(s.text):cap(s.text)])
		s.text = s.text[:len(s.text)+n]
	}
	return int(s.text[i])
}

// has reports whether the text continues with prefix i places ahead.
func (s *scanner) has(i int, prefix string) bool {
	for j := range len(prefix) {
		if s.at(i+j) != int(prefix[j]) {
			return false
		}
	}
	return true
}

func (s *scanner) skip(n int) {
	if s.layer == 0 {
		s.position.Offset += int64(n)
		s.position.Lines += int64(bytes.Count(s.text[:n], []byte{'\n'}))
	}
	s.text = s.text[n:]
}

func oneOf(c int, set string) bool { return c >= 0 && strings.IndexByte(set, byte(c)) >= 0 }

const blanks = " \t\r\n"

// afterBlanks returns the index of the first byte from i on that is not white space. It looks a bounded way ahead.
func (s *scanner) afterBlanks(i int) int {
	for end := i + maxGapBytes; i < end && oneOf(s.at(i), blanks); {
		i++
	}
	return i
}

// scanStream scans the outermost text.
func (s *scanner) scanStream() {
	s.floor = 1
	s.scan()
	if s.xml && len(s.found.scopes) > 1 && errors.Is(s.err, io.EOF) {
		s.found.add(s.position, nil, xmlCutShort(s.found.value))
	}
	s.found.endLine(s.position)
}

func (s *scanner) scan() {
	for s.has(0, "\uFEFF") {
		s.skip(len("\uFEFF"))
	}
	first := s.afterBlanks(0)
	s.xml = s.at(first) == '<' && isTagStart(s.at(first+1))
	last := 0 // the last byte that is not white space
	for !s.found.stopped {
		c, width := s.char(0)
		switch {
		case c < 0:
			return
		case isWordByte(c):
			s.scanWord()
			last = c
			continue
		case c == '<' && s.xml && !s.cdata && s.scanMarkup():
			continue
		case c == ']' && s.cdata && s.has(0, "]]>"):
			s.cdata = false
			width = 3
		case c == '{':
			s.found.open(objectScope)
		case c == '[':
			s.found.open(arrayScope)
		case c == '}' || c == ']':
			kind := s.found.top().kind
			if len(s.found.scopes) > s.floor && (kind == objectScope || kind == arrayScope) {
				s.found.close()
			}
		}
		s.skip(width)
		endsLine := c == '\n' || (c == '\r' && s.at(0) != '\n')
		literal := width == 1 && s.layer == 0 // neither escaped nor encoded
		if endsLine && literal && !s.continues(last) {
			s.found.endLine(s.position)
		}
		if !oneOf(c, blanks) {
			last = c
		}
	}
}

// continues reports whether the line that starts here belongs to an open document. If it does not, the line before it
// was complete or was cut short.
func (s *scanner) continues(last int) bool {
	if len(s.found.scopes) == 1 {
		return false
	}
	next := s.at(0)
	return s.xml || oneOf(next, blanks+"}],") || oneOf(last, "{[,:") && oneOf(next, `"{[`)
}

// scanWord consumes a run of base64 characters: a record's header, a name, a key or an encoded value.
func (s *scanner) scanWord() {
	at := s.position
	s.word = s.word[:0]
	width := s.appendRun()
	if bytes.HasSuffix(s.word, []byte("OCMF")) && s.at(0) == '|' {
		s.skip(1)
		s.scanRecord(at)
		return
	}
	if format := s.foreignWord(); format != "" {
		s.found.add(at, nil, &FormatError{Format: format})
	}
	s.appendGroups(width)
	if len(s.word) >= minEncodedBytes {
		s.scanEncoded(at, s.word, s.keyNamed)
		s.previous = ""
		s.keyNamed = false
		return
	}
	if name := strings.ToLower(string(s.word)); name != "quot" {
		s.keyNamed = strings.HasSuffix(name, "publickey") || name == "key" && s.previous == "public"
		s.previous = name
	}
}

// appendRun moves a run of base64 characters to s.word, up to one more than the limit, and returns its length.
func (s *scanner) appendRun() (n int) {
	for {
		plain := 0
		for plain < len(s.text) && isWordByte(int(s.text[plain])) {
			plain++
		}
		s.word = append(s.word, s.text[:min(plain, maxValueBytes+1-len(s.word))]...)
		s.skip(plain)
		n += plain
		c, width := s.char(0)
		if !isWordByte(c) {
			return n
		}
		if len(s.word) <= maxValueBytes {
			s.word = append(s.word, byte(c))
		}
		s.skip(width)
		n++
	}
}

// appendGroups continues a word that is written in groups ("30 59 30") or wrapped into lines of equal width.
func (s *scanner) appendGroups(width int) {
	grouped := (width == 2 || width == 4 || width == 8) && isHex(s.word)
	wrapped := width >= minEncodedBytes && width <= maxWrapWidth && startsEncoded(s.word)
	if !grouped && !wrapped {
		return
	}
	for {
		gap, lineEnds := s.peekGap(grouped)
		length, after := s.peekGroup(gap, width, grouped)
		isGroup := length > 0 && length <= width && !isWordByte(after) && after != '|'
		// Short numbers at the end of a log line must not join the next line.
		adjoins := lineEnds == 0 || (lineEnds == 1 && len(s.word) >= minWrappedBytes)
		if !isGroup || !adjoins {
			return
		}
		s.skip(gap)
		appended := s.appendRun()
		if appended != width { // only the last group is shorter
			return
		}
	}
}

// peekGap returns the size in bytes of the white space ahead, and its number of line ends. If colons is set, colons
// count as white space.
func (s *scanner) peekGap(colons bool) (size, lineEnds int) {
	for {
		c, width := s.char(size)
		separates := oneOf(c, blanks) || (colons && c == ':')
		if !separates || size >= maxGapBytes {
			return size, lineEnds
		}
		size += width
		if c == '\n' {
			lineEnds++
		}
	}
}

// peekGroup counts the base64 characters, or with hexOnly the hexadecimal digits, that start offset bytes ahead. It
// stops at one more than limit, and also returns the character after those that it counted.
func (s *scanner) peekGroup(offset, limit int, hexOnly bool) (length, after int) {
	for {
		c, width := s.char(offset)
		if length > limit || !isWordByte(c) || (hexOnly && !isHexByte(c)) {
			return length, c
		}
		length++
		offset += width
	}
}

// scanEncoded handles a value in base64 or hexadecimal: text to be scanned, a key, or data of another format.
func (s *scanner) scanEncoded(at Position, word []byte, keyNamed bool) {
	head := decodePrefix(word[:min(len(word), minEncodedBytes)])
	switch {
	case bytes.HasPrefix(head, []byte(smlEscape)):
		s.found.add(at, nil, &FormatError{Format: formatSML})
	case isText(head) && len(word) > maxValueBytes:
		s.found.add(at, nil, errTooLong)
	case isText(head) && s.layer == maxEncodings:
		s.found.add(at, nil, errTooDeep)
	case isText(head):
		inner := scanner{found: s.found, text: decodePrefix(word), err: io.EOF, position: at, layer: s.layer + 1,
			floor: len(s.found.scopes), keyNamed: keyNamed}
		inner.scan()
		s.found.closeTo(inner.floor)
	case keyNamed:
		s.found.top().add(s.found.parseKey(word))
	default:
		// An unlabelled word is a key only if it is a point on a curve.
		if len(word) >= 64 && len(word) <= maxKeyBytes {
			s.found.top().add(keySlot{key: s.found.parseKey(word).key})
		}
		// A record may follow a prefix such as "0x" or a path.
		for _, header := range encodedHeaders {
			if i := bytes.Index(word, header); i > 0 {
				if startsEncoded(word[i:]) {
					s.scanEncoded(at, word[i:], false)
				}
				break
			}
		}
	}
}

// scanRecord consumes a record after its header. After a fault it consumes nothing, so that the damaged record does
// not hide what follows. It stops at the next header, so no byte is visited more than twice.
func (s *scanner) scanRecord(at Position) {
	n, err := s.recordLength()
	var r *Record
	if err == nil {
		text := begin + string(s.text[:n])
		if s.xml {
			text = s.fromXML(text)
		}
		r, _, err = parse(unescape(text))
	}
	if err == nil {
		s.skip(n)
		s.found.add(at, r, nil)
		return
	}
	inTruncatedXML := s.xml && s.layer == 0 && s.found.unfinished && len(s.found.scopes) > 1
	if !inTruncatedXML { // scanStream reports that fault
		s.found.add(at, nil, err)
	}
}

// recordLength returns the length of the payload and the signature section.
func (s *scanner) recordLength() (int, error) {
	signature := false // the signature section has begun
	depth := 0         // of braces in that section
	last := 0          // the last byte that is not white space
	for i := range maxValueBytes {
		c := s.at(i)
		switch {
		case c < 0, c == 'O' && s.has(i, begin):
			return 0, errCutShort
		case c == '\n' && !oneOf(last, ":,") && !oneOf(s.at(i+1), blanks+`"{}[],:|\&`):
			return 0, errCutShort // the next line cannot be part of a JSON object
		case c == '|' && !signature:
			signature = true
		case c == '{' && signature:
			depth++
		case c == '}' && signature:
			depth--
			if depth <= 0 {
				return i + 1, nil
			}
		}
		if c > ' ' {
			last = c
		}
	}
	return 0, errTooLong
}

const (
	formatAlfen = "Alfen"
	formatSML   = "SML/EDL40"
	smlEscape   = "\x1b\x1b\x1b\x1b\x01\x01\x01\x01" // begins an SML transmission
)

// foreignFields are field names that only containers of another format have.
var foreignFields = map[string]string{
	"encodedMeterValue": formatSML, "MeasurementStart": "Mennekes SML/EDL40", "unitEncoded": "chargeIT (EDL40 or BSM)",
	"startreading": "ChargePoint",
}

// foreignWord returns the name of the format that the current word belongs to, or "".
func (s *scanner) foreignWord() string {
	switch {
	case string(s.word) == "AP" && s.at(0) == ';' && isHexByte(s.at(1)) && s.at(2) == ';' && isHexByte(s.at(3)):
		return formatAlfen
	case string(s.word) == "128" && s.has(0, ".8.0(ST:"):
		return "PCDF"
	case len(s.word) < minEncodedBytes && (s.previous == "encodingmethod" || s.previous == "method"):
		return foreignLabel(string(s.word))
	}
	return foreignFields[string(s.word)]
}

// foreignLabel returns the format that a container's label names, or "".
func foreignLabel(label string) string {
	label = strings.ToUpper(label)
	switch {
	case strings.HasPrefix(label, "ALFEN"):
		return formatAlfen
	case strings.HasPrefix(label, "EDL"), strings.HasPrefix(label, "SML"), strings.HasPrefix(label, "ISA_EDL"):
		return formatSML
	}
	return ""
}
