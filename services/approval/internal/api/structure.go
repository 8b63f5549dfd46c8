package api

import "github.com/lacre-metrology/lacre/core/reason"

// maxStructure limits the JSON structure of all envelopes in a call, because two bytes of it can cost the parser 800
// bytes of memory. An envelope counts 3, and 3 more for each signature. A released client sends at most 2 MiB in a
// call, which is 12,100 signatures.
const maxStructure = 40_000

// checkStructure refuses envelopes that would be costly to parse. A single envelope needs no check, because
// envelope.MaxEncoded bounds it.
func checkStructure(envelopes [][]byte) error {
	total := 0
	for _, text := range envelopes {
		total += structureOf(text)
	}
	if total > maxStructure {
		return reason.New(reason.TooLarge, "the envelopes have %d JSON lists, objects and commas, the limit for a "+
			"call is %d: submit fewer statements at a time", total, maxStructure)
	}
	return nil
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
