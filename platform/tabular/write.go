package tabular

import tables "github.com/lacre-metrology/lacre/internal/text/table"

// TextCell prepares text for a cell of a table that programs and spreadsheets read. It replaces line breaks with
// spaces, escapes control characters, and puts an apostrophe before whatever a spreadsheet could take for a formula.
func TextCell(text string) string { return tables.Guard(text) }
