package approval

import (
	"slices"
	"strings"
)

// readable lists the units that equal another unit times a power of ten but are not written with an SI prefix.
var readable = map[string]struct {
	of    string
	power int
}{
	"t": {"g", 6}, "l": {"L", 0}, "m3": {"L", 3}, "m³": {"L", 3}, "dm3": {"L", 0}, "cm3": {"L", -3}, "cm³": {"L", -3},
	"%": {"1", -2}, "permille": {"1", -3}, "‰": {"1", -3}, "ppm": {"1", -6},
}

// siPrefixes maps prefixes to powers of ten. Each may precede any of siUnits (the SI brochure, tables 4 to 8).
var (
	siPrefixes = map[string]int{"G": 9, "M": 6, "k": 3, "h": 2, "d": -1, "c": -2, "m": -3, "u": -6, "µ": -6, "μ": -6,
		"n": -9}
	siUnits = []string{"m", "g", "s", "A", "K", "mol", "cd", "Hz", "N", "Pa", "J", "W", "C", "V", "F", "Ohm", "Ω", "S",
		"T", "lx", "Bq", "Gy", "Sv", "L", "l", "Wh", "VA", "var", "varh", "VAh", "Ah", "bar"}
)

// baseUnit splits a unit into its base unit and a power of ten.
func baseUnit(unit string) (of string, power int) {
	if r, ok := readable[unit]; ok {
		return r.of, r.power
	}
	if above, below, ok := strings.Cut(unit, "/"); ok {
		of, power = baseUnit(above)
		return of + "/" + below, power
	}
	if unit == "" {
		unit = "1"
	}
	if slices.Contains(siUnits, unit) {
		return unit, 0
	}
	for prefix, power := range siPrefixes {
		if rest, ok := strings.CutPrefix(unit, prefix); ok && slices.Contains(siUnits, rest) {
			if rest == "l" {
				rest = "L" // "l" and "L" both mean the litre
			}
			return rest, power
		}
	}
	return unit, 0
}
