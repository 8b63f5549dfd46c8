// Package warn lists what a command that drafts, signs or sends may warn of.
//
// A script does not read warnings, so a warning never reports a guess, and never stands for a question. If the answer
// could change a value, ask a statement.Question or refuse. Each constant begins a warning, and states why that kind is
// harmless. The tests check that such commands have no other warnings.
//
// Source: docs/reference/commands.md.
package warn

const prefix = "warning: "

// The kinds of warning.
const (
	// NoEffect reports a flag or a variable that the command does not need.
	NoEffect = prefix
	// Refusal reports that the ledger or a node may refuse something, which then gives no value.
	Refusal = prefix
	// NotChecked reports a skipped comparison or a missing aid for the signers. The statement is as the user gave it.
	NotChecked = prefix
	// Omitted reports a description, such as a model's name or a test signal's photo, that is not recorded.
	Omitted = prefix
	// Gap reports readings that are missing or do not join. Nothing is filled in, and a bill lists them.
	Gap = prefix
	// Remaining reports something that the command leaves as it is, and that needs another command.
	Remaining = prefix
	// Key reports a weakness of a key, of its passphrase or of its proof.
	Key = prefix
	// Operation reports a problem with a node, a connection or a shared folder.
	Operation = prefix
)
