package metering

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// checkLack fails unless the user has confirmed the zero that is signed for the direction that a table lacks. An
// earlier confirmation counts only while nothing shows energy in that direction.
func (j *journal) checkLack(a *base.App, file string, lack *intervalfile.Lack) error {
	if lack == nil {
		return nil
	}
	name := intervalfile.DirectionName(lack.Direction)
	join := fmt.Sprintf("choose it with --%s-column, or give its file with another --recording in the same command",
		name)
	evidence := lack.Evidence
	if evidence == "" && j.hasEnergy(lack.Direction) {
		evidence = "this meter has signed " + name + " before"
	}
	switch {
	case j.confirmed.oneDirection && evidence == "":
		j.noEnergy = name
	case j.confirmed.oneDirection: // the zero applies to this command only
	case evidence != "":
		return base.Usage("%s gives no %s, but %s, and a signed zero cannot be replaced: %s; if the %[2]s was zero "+
			"throughout, give --one-direction", file, name, evidence, join)
	case j.noEnergy != name:
		return base.Usage("%s gives no %s, and a signed zero cannot be replaced: if the meter has %[2]s, %[3]s; if it "+
			"has none, give --one-direction once", file, name, join)
	}
	a.Say("%s gives no %s, so the %[2]s is signed as zero, as --one-direction has confirmed", file, name)
	return nil
}

// hasEnergy reports whether a valid sample has energy or a register above zero in a direction.
func (j *journal) hasEnergy(direction int) bool {
	for _, registers := range j.closing {
		if registers[direction] > 0 {
			return true
		}
	}
	return false
}

// agrees reports whether a version has the energy of a table's row, in the directions that the table has.
func (v version) agrees(row interval.Counts, lack *intervalfile.Lack) bool {
	if lack != nil {
		row.Energy[lack.Direction] = v.Energy[lack.Direction]
	}
	return v.Energy == row.Energy
}

// explainSignedZero returns an error if rows differ from what is signed only by energy in a direction that was signed
// as zero. Otherwise it returns nil.
func (j *journal) explainSignedZero(file string, conflicts []interval.Sample, lack *intervalfile.Lack) error {
	for _, direction := range []int{interval.Import, interval.Export} {
		differsOtherwise := func(row interval.Sample) bool {
			without := row.Intervals[0]
			without.Energy[direction] = 0
			return !slices.ContainsFunc(j.versions[row.StartMinute], func(v version) bool {
				return v.billed && v.minutes == j.minutes && v.agrees(without, lack)
			})
		}
		if slices.ContainsFunc(conflicts, differsOtherwise) {
			continue
		}
		err := fmt.Errorf("%s has %s in %d of its intervals, between %s and %s, but that time is already signed with "+
			"an %[2]s of zero, as happens when a file of %[6]s is sent alone; a signed interval cannot be replaced",
			file, intervalfile.DirectionName(direction), len(conflicts), notation.Time(conflicts[0].Start()),
			minuteText(conflicts[len(conflicts)-1].StartMinute+j.minutes), intervalfile.DirectionName(1-direction))
		return remedy.With(err, `ask the notified body for "lacre meter doubt" on that period and for a new meter id; `+
			"then send import and export to the new id in one command, with a --recording for each file")
	}
	return nil
}
