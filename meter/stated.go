package meter

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/platform/tabular"
)

var (
	// rateSetting matches a sample interval or rate in cells that are joined by tabs. The groups are the label of an
	// interval, a unit in the label, the number, its decimals, its exponent and a unit after it.
	rateSetting = regexp.MustCompile(`(?i)(?:^|[\t#,;]) *(?:(delta[ _]?[xt]|dt|x? ?incr(?:ement)?|hresolution|` +
		`(?:time|sampl(?:e|ing))[ _]?(?:interval|period|step)|interval|(?:intervalo|período) de amostragem)|` +
		`(?:(?:sampl(?:e|ing)|scan)[ _]?)?rate|sampl(?:e|ing)[ _]?freq(?:uency)?|fs|abtastrate|` +
		`(?:taxa|frequência) de amostragem)(?:[ _(\[]+([\pL/]+)[)\]]?)?[\t :=]+(?:ch\d:)?` +
		`\+?((?:\d{1,3}(?:\p{Zs}\d{3}\b)+|\d+)(?:[.,](\d+))?(?:e([-+]?\d{1,3}))?)[\t ]*([\pL/]*)`)
	// unitSetting matches a setting of units, or a row that ends with a unit such as mA and gives it no number.
	unitSetting = regexp.MustCompile(`(?:(?:\b|_|\b[VH])(?i:units?(?:_label)?|unidades?|einheit)[\t :=]+(.*))|` +
		`\pL[\t :=(\[]+([kmµμu][VA])[)\].\t]*$`)
	// unitInHeading matches text in brackets, and the words that cannot be names, as "Ua" and "A" can.
	unitInHeading = regexp.MustCompile(`[(\[](?:in )?([^)\]]+)[)\]]|(?:^|\PL)((?i:[km][vaw]|` +
		`(?:kilo|mill?i|micro)(?:volt|amp)\pL*)|[µμun][VA])(?:rms)?(?:$|\PL)`)
	// weakUnit matches a unit that might be a name, as in "Volts (mV)".
	weakUnit = regexp.MustCompile(`(?:^|[ _/])(V|W|%|(?i:volts?|amps?|amp[eè]res?|counts|lsb|divs?))$`)
	// notUnit matches the names of phases, channels, quantities and settings.
	notUnit = regexp.MustCompile(`(?i)^(?:(?:[^x\PL]\pL*[ _]?)?\d+|(?:ph|f)ase .|rms|ac|dc|[bcinrtu]|l-?n|` +
		`(?:volta|tens|curr|corr|vertical|horizontal|unit|time).*|)$`)
	word = regexp.MustCompile(`[\pL\pN%/]+`)
)

// A unit matches the multiples of a unit. Its groups capture the prefix.
type unit struct{ *regexp.Regexp }

const prefix = `^([kKmµμun]|(?i:kilo|mill?i|micro))?`

var (
	rateUnit   = unit{regexp.MustCompile(`^([kKMG]?)(?i:hz|sps|(?:s|sa|samples)/s(?:ec)?|)$`)}
	timeUnit   = unit{regexp.MustCompile(prefix + `(?i:s|secs?|seconds?|segundos?)$|^(min|h)$`)}
	electrical = map[string]unit{
		"V": {regexp.MustCompile(prefix + `(?i:v(?:olts?)?[ _]?(?:rms|ac|dc)?)$`)},
		"A": {regexp.MustCompile(prefix + `(?i:a(?:mps?|mp[eè]res?)?[ _]?(?:rms|ac|dc)?)$`)},
	}
	prefixes = map[string]float64{"G": 1e9, "M": 1e6, "k": 1e3, "kilo": 1e3, "": 1, "m": 1e-3, "mili": 1e-3,
		"milli": 1e-3, "µ": 1e-6, "μ": 1e-6, "u": 1e-6, "micro": 1e-6, "n": 1e-9, "min": 60, "h": 3600}
)

// size returns the size of a multiple of u, or 0 if text is not one.
func (u unit) size(text string) float64 {
	if m := u.FindStringSubmatch(text); m != nil {
		return cmp.Or(prefixes[cmp.Or(m[1:]...)], prefixes[strings.ToLower(m[1])])
	}
	return 0
}

func otherRate(line int, statement string, stated, given float64) error {
	return &LineError{Line: line, Reason: fmt.Sprintf("the file states a rate of %s Hz (%.60q), but the given rate is "+
		"%s Hz: give the rate of the recording, or record at the meter's rate", short(stated), statement, short(given))}
}

// checkStatedRate checks every sample interval and rate that the notes state, after or below its label.
func checkStatedRate(notes []tabular.Row, rateHz float64) error {
	for i, r := range notes {
		texts := []string{strings.Join(r.Cells, "\t")}
		above := notes[max(i-1, 0)]
		if above.Line == r.Line-1 && !rateSetting.MatchString(strings.Join(above.Cells, "\t")) {
			for c := range min(len(r.Cells), len(above.Cells)) {
				texts = append(texts, above.Cells[c]+"\t"+r.Cells[c])
			}
		}
		for _, m := range rateSetting.FindAllStringSubmatch(strings.Join(texts, "\n\t"), -1) {
			digits := strings.Join(strings.Fields(m[3]), "")                          // as in "1 000"
			number, _ := strconv.ParseFloat(strings.Replace(digits, ",", ".", 1), 64) // infinite if out of range
			exponent, _ := strconv.Atoi(m[5])                                         // 0 if there is none
			name := cmp.Or(m[2], m[6])
			stated, slack := number*rateUnit.size(name), 1e-4
			if seconds := timeUnit.size(cmp.Or(name, "s")); seconds != 0 && m[1]+name != "" {
				stated = 1 / (number * seconds)
				if digit := math.Pow10(exponent - len(m[4])); m[4] != "" && digit*seconds < 2e-6 {
					slack += min(digit/number/2, 0.025) // rounded to microseconds, or finer
				}
			}
			statement := strings.Join(strings.Fields(strings.TrimLeft(m[0], "#,;")), " ")
			if rateHz > 0 && stated == 0 {
				return &LineError{Line: r.Line, Reason: fmt.Sprintf("%.60q is not a rate in Hz or an interval in s: "+
					"correct the setting", statement)}
			} else if rateHz > 0 && math.Abs(stated/rateHz-1) > slack {
				return otherRate(r.Line, statement, stated, rateHz)
			}
		}
	}
	return nil
}

// settings returns the units that the notes state, in their order.
func settings(notes []tabular.Row) (units []string) {
	for _, r := range notes {
		if m := unitSetting.FindStringSubmatch(strings.Join(r.Cells, "\t")); m != nil {
			units = append(units, word.FindAllString(m[1]+m[2], -1)...)
		}
	}
	return slices.DeleteFunc(units, notUnit.MatchString)
}

// checkTimeUnit checks a column of times against the rate, if its heading or a setting states its unit.
func checkTimeUnit(table *tabular.Numbers, c tabular.Column, rateHz float64) error {
	if c.Clock || rateHz == 0 || len(c.Values) < 2 {
		return nil
	}
	step := stepOf(c, steps(c), rateHz)
	heading := strings.Join(c.Names, " ") + " " + c.TimeUnit
	for _, name := range append(word.FindAllString(heading, -1), settings(table.Notes)...) {
		seconds := timeUnit.size(name) * step
		if seconds > 0 && (named(c) || step != 1) && math.Abs(seconds*rateHz-1) > 1e-6 { // rows may be numbered
			return otherRate(table.Lines[1], "times "+short(step)+" "+name+" apart", 1/seconds, rateHz)
		}
	}
	return nil
}

// unitsOf returns the units that the file states for channel i. Settings apply to the channels in order if there
// is one for each, and otherwise by their quantity. A channel without a unit gets any that might be meant for it.
func unitsOf(channels []tabular.Column, i int, want unit, settings []string) (stated []string) {
	c, n := channels[i], len(channels)
	var weak []string
	for _, name := range c.Names {
		for _, m := range unitInHeading.FindAllStringSubmatch(name, -1) {
			stated = append(stated, m[1]+m[2])
		}
		if m := weakUnit.FindStringSubmatch(name); m != nil {
			weak = append(weak, m[1])
		}
	}
	if first := channels[0].Names; len(first) > 1 && len(c.Names) > 1 && electrical["V"].MatchString(first[0]) &&
		word.FindString(c.Names[0]) == c.Names[0] {
		weak = append(weak, c.Names[0]) // a row of units
	}
	settings = slices.DeleteFunc(slices.Clone(settings), timeUnit.MatchString)
	for at, name := range settings {
		if len(settings) == n && at == i || len(settings) != n && want.MatchString(name) {
			stated = append(stated, name)
		} else if !electrical["A"].MatchString(name) {
			weak = append(weak, name)
		}
	}
	if stated = slices.DeleteFunc(stated, notUnit.MatchString); len(stated) == 0 {
		weak = slices.DeleteFunc(weak, notUnit.MatchString)
		return weak[:min(len(weak), 1)]
	}
	return slices.Compact(slices.Sorted(slices.Values(stated)))
}

// convert converts each channel from the unit that the file states to the wanted one, and reports each conversion.
func convert(table *tabular.Numbers, channels []tabular.Column, names, wanted []string) (remarks []string, err error) {
	for i, c := range channels[:min(len(channels), len(wanted))] {
		want, known := electrical[wanted[i]]
		if !known {
			return nil, fmt.Errorf("unit %q: want V or A", wanted[i])
		}
		stated := unitsOf(channels, i, want, settings(table.Notes))
		factor := want.size(cmp.Or(append(stated, wanted[i])...))
		if factor == 0 || slices.ContainsFunc(stated, func(name string) bool { return want.size(name) != factor }) {
			return nil, &LineError{Line: table.Lines[0], Column: c.Number, Reason: fmt.Sprintf("the file states %.40q for "+
				"this column, want one unit that is %s or a multiple of it", strings.Join(stated, " and "), wanted[i])}
		}
		for row := range c.Values {
			c.Values[row] *= factor
		}
		if factor != 1 {
			remarks = append(remarks, fmt.Sprintf("%.60q is read in %s",
				cmp.Or(names[i], fmt.Sprint("column ", c.Number)), stated[0]))
		}
	}
	return remarks, nil
}
