package intervalfile

import (
	"cmp"
	"fmt"
	"strings"
)

// A markUsage is how the chosen numbers use the point, or the comma. Each text is an example, or "".
type markUsage struct {
	decimal  string // shows that this is the decimal mark
	doubtful string // has the mark before three digits
	groups   bool   // a flag or a number shows that it separates thousands
}

// surveyMark returns the usage of one mark.
func (r *reader) surveyMark(mark string) (usage markUsage) {
	for _, t := range r.body {
		for _, s := range r.sources {
			for _, cell := range []string{t.cell(s.column), t.cell(r.registers[s.direction])} {
				if strings.Contains(cell, mark) && s.selects(t) {
					usage.add(mark, cell, t.Line)
				}
			}
		}
	}
	return usage
}

func (u *markUsage) add(mark, cell string, line int) {
	number, _ := splitNumber(cell)
	example := &u.decimal
	switch {
	case number == "":
		return
	case !strings.Contains(number, mark):
		u.groups = true
		return
	case grouped.MatchString(number):
		example = &u.doubtful
	}
	if *example == "" {
		*example = fmt.Sprintf("%.40q in line %d", cell, line)
	}
}

// settleMarks checks that all energies have the same decimal mark, and decides what a number such as 1,234 means.
func (r *reader) settleMarks() error {
	const remedy = "write all numbers alike, or give the right one of --decimal-point and --decimal-comma"
	point := r.surveyMark(".")
	comma := r.surveyMark(",")
	// A wrong flag or one damaged number would multiply energies by 1000, so neither is enough.
	groupsAreCertain := r.Thousands || point.groups && comma.decimal != "" || comma.groups && point.decimal != ""
	if r.DecimalPoint {
		point.decimal = "--decimal-point"
		comma.groups = true
	}
	if r.DecimalComma {
		comma.decimal = "--decimal-comma"
		point.groups = true
	}
	anyPoint := cmp.Or(point.decimal, point.doubtful)
	anyComma := cmp.Or(comma.decimal, comma.doubtful)
	switch {
	case point.groups && point.decimal != "":
		return ask("%s suggests a decimal point, but another number or a flag does not: %s", point.decimal, remedy)
	case comma.groups && comma.decimal != "":
		return ask("%s suggests a decimal comma, but another number or a flag does not: %s", comma.decimal, remedy)
	case point.groups && comma.groups:
		return ask("both points and commas separate thousands: write all numbers alike")
	case point.groups:
		r.thousands = "."
	case comma.groups:
		r.thousands = ","
	case anyPoint != "" && anyComma != "":
		return ask("%s has a point, but %s has a comma: %s", anyPoint, anyComma, remedy)
	case comma.doubtful != "" && comma.decimal == "":
		return ask("the comma of %s may separate thousands: give --decimal-comma if it does not, or --decimal-point "+
			"if it does", comma.doubtful)
	case point.doubtful != "" && point.decimal == "" && (!r.commas || r.Thousands):
		return ask("the point of %s may separate thousands: give --decimal-point if it does not, or --decimal-comma "+
			"if it does", point.doubtful)
	}
	for _, usage := range []markUsage{point, comma} {
		if !usage.groups || usage.doubtful == "" {
			continue
		}
		if !groupsAreCertain {
			return ask("a flag or another number suggests that %s has a thousands separator: give --thousands if it "+
				"is a whole number of 1000 or more; otherwise %s", usage.doubtful, remedy)
		}
		r.remark("%s is read as a whole number with a thousands separator", usage.doubtful)
	}
	return nil
}
