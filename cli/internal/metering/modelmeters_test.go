package metering_test

import "slices"

// This file generates what can happen to a meter's number between two commands.

// beforeLaterFile may change how the meter's number is written, renumber the meter, or try another meter's table. The
// rows are those of the household's next file.
func (t *trial) beforeLaterFile(rows []row) {
	m := t.meters[0]
	if t.meterNumbers[0] == "" || t.replaced || !m.hasValidSample() {
		return
	}
	if t.quirk("a later file has another heading for the meter", 2) {
		i := slices.IndexFunc(t.columns, func(c column) bool { return slices.Contains(t.words.meters, c.heading) })
		t.columns[i].heading = pick(t.household, t.words.meters...)
	}
	if t.quirk("the user tries another meter's table", 2) {
		t.sendStrangersTable(m, rows)
	}
	if t.quirk("a later file has the number as a spreadsheet saves it", 2) {
		t.meterNumbers[0] = "'00" + t.meterNumbers[0]
	}
	if t.quirk("the meter is renumbered", 2) {
		t.meterNumbers[0] += "7"
		t.answer("--renumbered")
	}
}

// sendStrangersTable sends rows under another meter's number. The user answers every refusal as for the household's
// own file, but knows that the meter was not renumbered. Nothing may be signed.
func (t *trial) sendStrangersTable(m *signingMeter, rows []row) {
	own := t.meterNumbers[0]
	t.meterNumbers[0] = t.meterNumbers[1]
	files := t.write(rows, "of another meter, ")
	t.meterNumbers[0] = own

	confirmation := t.answers["--renumbered"]
	delete(t.answers, "--renumbered")
	signed := len(m.signed)
	truthful := t.attempts
	t.send(m, files, nil)
	t.attempts = truthful
	if len(m.signed) > signed {
		t.fault = &fault{"another meter's table is signed", "the meter's number is " + own}
	}
	if confirmation != nil {
		t.answer(confirmation...)
	}
}
