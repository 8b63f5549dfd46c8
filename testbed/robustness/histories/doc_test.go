// Package histories keeps an import path that releases had. It never exported a name.
//
// Deprecated: the operators' histories are in cli/tests/histories. Run them with "make histories".
package histories
