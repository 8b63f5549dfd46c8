// Package base holds what all commands of lacre share:
//
//   - [App], the streams and output of one invocation (app.go, output.go, plain.go), and the exit codes (exit.go);
//   - prompts for answers and passphrases (prompt.go);
//   - sources: which network or node is queried ([Target]), which trust bundle is used ([TrustFlags]), and which
//     ledger or data directory is replayed ([ReplayRun]);
//   - flags for times, periods and zones (notation.go, zone.go), and old flag names (alias.go);
//   - signing keys ([Signing]), modules (modulefile.go) and recordings ([RecordingFlags]).
//
// It defines no command that does any work, and imports no package that does.
package base
