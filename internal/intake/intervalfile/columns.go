package intervalfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var directions = [2]string{"import", "export"}

// A source is a column of energies, possibly limited to some rows.
type source struct {
	direction, column int
	where             int            // the column that selects the rows, or -1
	pattern           *regexp.Regexp // what that column must contain
}

var (
	notWord = regexp.MustCompile(`[^\pL\pN]+`)
	// usual matches the names of energy columns that need no flag. The groups are the direction and the tariff.
	usual = regexp.MustCompile(`^(import|export)(?: (?:t|tariff ?)(\d))?$`)
)

// words returns a heading in lower case, without its unit and its punctuation.
func words(heading string) string {
	return strings.TrimSpace(notWord.ReplaceAllString(strings.ToLower(withoutUnit(heading)), " "))
}

// name describes a column for a message.
func (r *reader) name(column int) string {
	return fmt.Sprintf("column %d (%.60q)", column+1, r.headings[column])
}

func (r *reader) names(columns []int) string {
	var list []string
	for _, c := range columns[:min(len(columns), 12)] {
		list = append(list, fmt.Sprintf("%d %.60q", c+1, r.headings[c]))
	}
	if len(list) < len(columns) {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}

// A column is what the reader knows about one column of the body.
type column struct {
	words   string   // the folded heading, without its unit
	unit    string   // according to the heading
	texts   []string // the first distinct cells that are not empty
	role    string   // what the reader takes from it, or ""
	ignored bool     // by --ignore-column
	// ignoredBefore is set if the meter remembers --ignore-column. That only answers what the column means, so that
	// it cannot hide a contradiction in a later table.
	ignoredBefore bool
	silent        bool // its cells say nothing about other columns
	marks         markStyle
	declared      bool               // it has marks only according to --measured-mark or --skip-mark
	meanings      map[string]meaning // cached by meaningAt

	hasLengths bool          // its heading announces lengths, so they may be plain numbers
	timeUnit   time.Duration // of those numbers according to the heading, or 0
	dismissed  bool          // its lengths are not those of the rows
}

// maxDistinct bounds the texts that are kept for a column.
const maxDistinct = 200

// Roles of columns and notes, as the user sees them.
const (
	roleEnergy = "the energy"
	roleLength = "the length of the intervals"
	roleMarks  = "the marks of estimates"
	roleMeter  = "the meter number"
	roleUnit   = "the unit"
	roleZone   = "the time zone"
)

// use records a column's first role.
func (col *column) use(role string) { col.role = cmp.Or(col.role, role) }

func (col *column) has(text string) bool { return slices.Contains(col.texts, text) }

func foldWithoutUnit(heading string) string { return fold(withoutUnit(heading)) }

// chosen reports whether the options name the columns of energy.
func (r *reader) chosen() bool { return len(r.Columns[0])+len(r.Columns[1]) > 0 }

func (r *reader) hasDirection(direction int) bool {
	return slices.ContainsFunc(r.sources, func(s source) bool { return s.direction == direction })
}

// chooseColumns finds the meaning of each column, from the options or else from the headings.
func (r *reader) chooseColumns() error {
	stages := []func() error{
		r.narrowColumnOptions, r.surveyColumns, r.chooseTimeColumns, r.applyColumnOptions, r.findUsualColumns,
	}
	for _, stage := range stages {
		if err := stage(); err != nil {
			return err
		}
	}
	for _, s := range r.sources {
		r.columns[s.column].role = roleEnergy
		r.columns[s.column].silent = true
	}
	for c := range r.columns {
		r.classify(c)
	}
	for _, stage := range []func() error{r.findLengthColumns, r.declareLengths, r.declareMarks, r.recallAnswers} {
		if err := stage(); err != nil {
			return err
		}
	}
	unclear := len(r.sources) == 0
	for c := range r.columns {
		if r.mayHaveEnergy(c) && !r.columns[c].ignoredBefore {
			unclear = true
		}
	}
	if unclear && !r.chosen() {
		return r.unclearColumns()
	}
	for d, c := range r.registers {
		if r.HasRegisters && c < 0 && r.hasDirection(d) {
			return fmt.Errorf(`the column "%s_register" is missing: give both registers, or neither`, directions[d])
		}
		if c >= 0 && !r.hasDirection(d) {
			return fmt.Errorf("the column %q is missing: add it, or remove its register", directions[d])
		}
	}
	return r.checkChosenDirections()
}

func (r *reader) unclearColumns() error {
	advice := ""
	if r.SeveralFiles {
		advice = "; " + ChooseByFile
	}
	return ask("it is unclear which columns have the energy: choose them with --import-column and --export-column, "+
		"from %s%s", r.names(r.matching("*")), advice)
}

// surveyColumns collects the heading and the texts of each column.
func (r *reader) surveyColumns() error {
	width := len(r.headings)
	if slices.ContainsFunc(r.body, func(t row) bool { return namesEstimate(t.cell(width)) }) {
		r.headings = append(r.headings, "") // some exports append the mark to the row
	}
	for _, heading := range r.headings {
		r.columns = append(r.columns,
			column{words: foldWithoutUnit(heading), unit: unitOf(heading), meanings: make(map[string]meaning)})
	}
	for _, t := range r.body {
		for c, cell := range t.Cells {
			if cell == "" {
				continue
			}
			unnamed := c >= width || r.headings[c] == "" && !r.chosen() && !slices.Contains(r.timeColumns, c)
			if unnamed && (c > width || !namesEstimate(cell)) {
				return faultAt(t.Line, c, "%.40q is in a column without a heading: name the column or, if numbers "+
					"have decimal commas, separate the columns with semicolons", cell)
			}
			if col := &r.columns[c]; len(col.texts) < maxDistinct && !col.has(cell) {
				col.texts = append(col.texts, cell)
			}
		}
	}
	return nil
}

// applyColumnOptions applies --ignore-column, --import-column and --export-column.
func (r *reader) applyColumnOptions() error {
	for _, name := range r.ownAnswers(ignoreFlag, r.IgnoredColumns, r.lacksColumn) {
		ignored, err := r.named(name)
		if err != nil {
			return ask("--ignore-column %q: %v", name, err)
		}
		for _, c := range ignored {
			r.columns[c].ignored = true
			r.noteAnswer(ignoreFlag, c, "")
		}
	}
	for d, list := range r.Columns {
		for _, text := range list {
			if err := r.addSources(d, text); err != nil {
				return ask("--%s-column %q: %v", directions[d], text, err)
			}
		}
	}
	return nil
}

// findUsualColumns finds the columns whose headings need no flag.
func (r *reader) findUsualColumns() error {
	seen := make(map[string]bool)
	var hasTariffs [2]bool
	for c, heading := range r.headings {
		col := &r.columns[c]
		name := words(heading)
		part := usual.FindStringSubmatch(name)
		register := slices.Index(directions[:], strings.TrimSuffix(name, " register"))
		switch {
		case col.role != "" || col.ignored:
			continue
		case part != nil && !r.chosen():
			direction := slices.Index(directions[:], part[1])
			r.sources = append(r.sources, source{direction: direction, column: c, where: -1})
			hasTariffs[direction] = hasTariffs[direction] || part[2] != ""
		case name == "status" && (!r.chosen() || slices.ContainsFunc(r.body, func(t row) bool {
			return isNumber(t.cell(c))
		})):
			r.status = c
			col.use("the status")
		case part == nil && register >= 0:
			r.registers[register] = c
			r.HasRegisters = true
			col.use("the " + name)
			col.silent = true
		default:
			continue
		}
		if seen[name] {
			return ask("there are two columns %q: rename one, or choose one by its number with --import-column", name)
		}
		seen[name] = true
	}
	for d, name := range directions {
		if seen[name] && hasTariffs[d] { // a total beside its parts
			return r.unclearColumns()
		}
	}
	return nil
}

// classify decides whether a column has marks of estimates, meter numbers or another quantity.
func (r *reader) classify(c int) {
	col := &r.columns[c]
	if !col.silent && r.isAboutOtherValues(col) {
		col.silent = true
	}
	switch {
	case col.silent:
	case col.ignored:
		col.marks = col.markStyle()
	case col.hasMeterNumbers(len(r.body)):
		r.meterColumns = append(r.meterColumns, c)
		col.use(roleMeter)
	default:
		col.marks = col.markStyle()
		if col.marks != noMarks {
			col.use(roleMarks)
		}
	}
	isOther := col.role == "" || col.role == roleEnergy && col.unit != r.columns[r.sources[0].column].unit
	if isOther && slices.ContainsFunc(col.texts, isNumber) {
		r.hasOtherNumbers = true
	}
}

// isAboutOtherValues reports whether a heading is like "Cost status", or like "Export quality" beside a column of
// export that is not chosen.
func (r *reader) isAboutOtherValues(col *column) bool {
	if otherSubject.MatchString(col.words) {
		return true
	}
	for _, pattern := range saysDirection {
		if !qualityHeading.MatchString(col.words) || !pattern.MatchString(col.words) {
			continue
		}
		var chosen, leftOut bool
		for _, other := range r.columns {
			if other.unit != "" && pattern.MatchString(other.words) {
				chosen = chosen || other.role == roleEnergy
				leftOut = leftOut || other.role == ""
			}
		}
		return leftOut && !chosen
	}
	return false
}

// mayHaveEnergy reports whether a column without a role might hold energy that the user wants to send.
func (r *reader) mayHaveEnergy(c int) bool {
	col := &r.columns[c]
	if col.role != "" || col.ignored || col.words == "remarks" || r.headings[c] == "" {
		return false
	}
	if first := r.body[0].cell(c); unitCell.MatchString(first) || minutesIn(first) != 0 {
		return false
	}
	unit := symbolOf(col.unit)
	return unit == "" || unit == counts || wattHours[unit] != nil || r.Energy == power && microwatts[unit] != nil
}

// parseChoice returns the columns that one option names, as in "3", "Tariff *" or "Volume where Register=Offtake*",
// and a source that selects their rows.
func (r *reader) parseChoice(text string) (columns []int, rows source, err error) {
	rows.where = -1
	name, condition, filtered := strings.Cut(text, " where ")
	columns, err = r.named(name)
	if err != nil || !filtered {
		return columns, rows, err
	}
	name, value, ok := strings.Cut(condition, "=")
	where, err := r.named(name)
	if err != nil {
		return nil, rows, err
	}
	if !ok || len(where) > 1 {
		return nil, rows, ask(`want one column and a value after "where", as in "Volume where Register=Offtake*"`)
	}
	rows.where = where[0]
	rows.pattern = wildcard(value)
	if !slices.ContainsFunc(r.body, rows.selects) {
		return nil, rows, ask("no row has that value in %s; the first has %.40q", r.name(rows.where),
			r.body[0].cell(rows.where))
	}
	return columns, rows, nil
}

// addSources adds the columns that one option names.
func (r *reader) addSources(direction int, text string) error {
	columns, s, err := r.parseChoice(text)
	if err != nil {
		return err
	}
	s.direction = direction
	if s.where >= 0 {
		r.columns[s.where].use("the choice of rows")
	}
	columns = slices.DeleteFunc(columns, func(c int) bool { return r.columns[c].ignored || c == r.numberColumn })
	if len(columns) == 0 {
		return ask("that column is ignored, or numbers the intervals: check --ignore-column and --time-column")
	}
	if len(columns) > 1 {
		r.remark("the %s is the sum of the columns %s", directions[direction], r.names(columns))
	}
	for _, s.column = range columns {
		r.sources = append(r.sources, s)
		r.columns[s.column].use(roleEnergy)
	}
	return nil
}

// named returns the columns that a number or a heading names. Only a heading with * may name several.
func (r *reader) named(name string) ([]int, error) {
	if n, err := strconv.Atoi(strings.TrimSpace(name)); err == nil && n >= 1 && n <= len(r.headings) {
		return []int{n - 1}, nil
	}
	columns := r.matching(name)
	switch {
	case len(columns) == 0:
		return nil, ask("no such column; give a heading or a number from %s", r.names(r.matching("*")))
	case len(columns) > 1 && !strings.Contains(name, "*"):
		return nil, ask("give the number of one of the columns %s", r.names(columns))
	}
	return columns, nil
}

// matching returns the columns whose headings match, except those of times.
func (r *reader) matching(name string) (columns []int) {
	pattern := wildcard(name)
	for c, heading := range r.headings {
		if (pattern.MatchString(heading) || pattern.MatchString(words(heading))) && !slices.Contains(r.timeColumns, c) {
			columns = append(columns, c)
		}
	}
	return columns
}

// wildcard returns a pattern that matches text in any case, with * standing for any characters.
func wildcard(text string) *regexp.Regexp {
	quoted := regexp.QuoteMeta(strings.TrimSpace(strings.ToValidUTF8(text, "\uFFFD")))
	return regexp.MustCompile(`(?i)^` + strings.ReplaceAll(quoted, `\*`, `.*`) + `$`)
}
