package tabular

import tables "github.com/lacre-metrology/lacre/internal/text/table"

// TextCell prepares text for a cell of a table that programs and spreadsheets read. It replaces line breaks with
// spaces, and prefixes an apostrophe if a spreadsheet would take the text for a formula.
func TextCell(text string) string { return tables.Guard(text) }
