package api

import (
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
)

const (
	// maxStructure limits the unusual JSON structure of all envelopes in a call, because two bytes of it can cost the
	// parser 800 bytes of memory. A single envelope needs no check, because envelope.MaxEncoded bounds it.
	maxStructure = 40_000
	// ordinaryStructure is the structure of an envelope without signatures, and also that of one signature.
	ordinaryStructure = 3
)

// structureCounter adds up the structure of a call's envelopes, apart from what ordinary envelopes need. A call can
// therefore have as many signatures as fit in a message.
type structureCounter struct{ total int }

// add counts an envelope that is about to be parsed, and refuses the call if it exceeds the limit.
func (c *structureCounter) add(file []byte) error {
	c.total += structureOf(file)
	if c.total > maxStructure {
		return reason.New(reason.TooLarge, "the envelopes have more than %d JSON lists, objects and commas outside "+
			"valid members: remove unknown members, or submit fewer statements at a time", maxStructure)
	}
	return nil
}

// forgive subtracts the ordinary structure of an envelope that has been parsed.
func (c *structureCounter) forgive(st *statement) {
	c.total -= ordinaryStructure
	for _, s := range st.Signatures {
		if len(s.Sig) >= signature.Size {
			c.total -= ordinaryStructure
		}
	}
	c.total = max(c.total, 0) // a signature without a key ID has less
}

// structureOf counts the opening brackets and the commas outside the strings of a JSON text, which may be invalid.
func structureOf(text []byte) int {
	count := 0
	inString := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++
		case inString:
		case c == '[', c == '{', c == ',':
			count++
		}
	}
	return count
}
