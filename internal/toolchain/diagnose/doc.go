// Package diagnose explains to a module's author why the sandbox refuses the module, or why a call of it fails.
//
// An explanation decides nothing. It must never enter a signed statement or a report, because its wording may change.
package diagnose
