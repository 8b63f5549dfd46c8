// Package base holds what all commands of lacre share:
//
//   - [App], the streams and output of one invocation (app.go, output.go, plain.go), and the exit codes (exit.go);
//   - prompts for answers and passphrases (prompt.go);
//   - sources: which network or node is queried ([Target]), which trust bundle is used ([TrustFlags]), and which
//     ledger or data directory is replayed ([ReplayRun]);
//   - flags for times, periods and zones (notation.go, zone.go);
//   - signing keys ([Signing]), modules (modulefile.go) and recordings ([RecordingFlags]).
//
// It defines no command that does any work, and imports no package that does.
//
// All commands use the same flag name for the same purpose:
//
//	--network DIR            the directory of a network, with its network.json
//	--ledger DIR|HOST:PORT   where the ledger is read: a replica's data directory, or a running replica
//	--server HOST:PORT       the node to query or submit to
//	--from, --until          the start (inclusive) and the end (exclusive) of a period
//	--at TIME                one moment
//	--out FILE               the file that is written; --draft FILE if the command submits by default
//	--recording FILE         signals of an instrument; --csv is a form of output
//	--state FILE             the saved state from which a later run resumes
//	--online                 also query the certified ledger; --follow waits for new data
package base
