// Package filelimit bounds what a user's file may expand to: its cells, its text, its values and its errors.
//
// Source: docs/reference/limits.md.
//
// Invariant: each allowance is a fixed part, which small files never reach, plus a part in proportion to the unpacked
// bytes. A reader applies it before it builds what is counted.
package filelimit

const (
	freeSheetCells    = 1 << 20
	bytesPerSheetCell = 2

	freeTextBytes    = 16 << 20
	textBytesPerByte = 4

	freeJSONItems    = 200_000
	bytesPerJSONItem = 12

	freeYAMLItems    = 100_000
	bytesPerYAMLItem = 16
)

// SheetCells returns how many cells a workbook may have after the given number of unpacked bytes.
func SheetCells(sizeBytes int) int { return freeSheetCells + sizeBytes/bytesPerSheetCell }

// TextBytes returns how much text the given number of unpacked bytes may expand to, if each repetition counts.
func TextBytes(sizeBytes int) int { return freeTextBytes + sizeBytes*textBytesPerByte }

// YAMLItems returns how many keys, list entries and comments a YAML file of the given size may have.
func YAMLItems(sizeBytes int) int { return freeYAMLItems + sizeBytes/bytesPerYAMLItem }
