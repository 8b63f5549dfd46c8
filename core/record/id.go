package record

import (
	"strings"

	"github.com/lacre-metrology/lacre/core/reason"
)

// MaxIDBytes bounds the identifiers of organisations, nodes and meters.
const MaxIDBytes = 64

// CheckID checks that id is a valid name for an organisation, a node or a meter. It must have 1 to 64 characters
// from a-z, 0-9, '-' and '.', and must not begin or end with '-' or '.'. A valid id is safe to use in subjects,
// file names and note lines.
func CheckID(id string) error {
	bad := len(id) == 0 || len(id) > MaxIDBytes
	for i := 0; i < len(id) && !bad; i++ {
		c := id[i]
		alphanumeric := c >= 'a' && c <= 'z' || c >= '0' && c <= '9'
		inner := (c == '-' || c == '.') && i > 0 && i < len(id)-1
		bad = !alphanumeric && !inner
	}
	if !bad {
		return nil
	}
	if near := NearID(id); near != "" {
		return reason.New(reason.Malformed, "id %.80q is not 1 to %d of a-z, 0-9, '-' and '.': write %s", id, MaxIDBytes,
			near)
	}
	return reason.New(reason.Malformed, "id %.80q is not 1 to %d of a-z, 0-9, '-' and '.'", id, MaxIDBytes)
}

// NearID returns the id closest to a human-written name: "BR 001/a" becomes "br-001-a". It returns "" if the
// conversion would lose letters.
func NearID(name string) string {
	var id strings.Builder
	for _, c := range strings.ToLower(strings.TrimSpace(name)) {
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '.':
			id.WriteRune(c)
		case strings.ContainsRune(" \t_-/\\:,#\u00a0\u2010\u2011\u2012\u2013\u2014", c):
			if !strings.HasSuffix(id.String(), "-") {
				id.WriteByte('-')
			}
		default:
			return ""
		}
	}
	near := strings.Trim(id.String(), "-.")
	if len(near) > MaxIDBytes {
		return ""
	}
	return near
}
