package logqueue

import "bytes"

// evidence lists how the messages begin on which docs/operate/incidents.md relies. The page has the same list, and a
// test compares both with the messages in the code. Each entry has a separate room, because a stranger can cause
// any number of some of these lines.
var evidence = []room{
	"another replica cosigned a conflicting history",
	"a replica signed two histories",
	"fetching a snapshot",
	"stored data is damaged",
	"part failed, stopping",

	"this replica's disk is older than what it has signed",
	"this replica's disk is outdated",

	"a part of this service hangs",

	"the disk is unresponsive",
	"the disk is not writable",
	"cold storage cannot be",
	"the check of cold storage found a problem",

	"applying a malformed proposal",
	"entering follower state",
	"a replica permanently refuses samples",
	"the engines differ on a sample",
	"finished call",

	"connected meters are not delivering samples",
	"a meter is held back",
	"a sample was not computed within the time limit",

	"this service has stopped following the ledger",
}

// roomOf returns the room for a line. It recognises the message in both formats of log/slog, where only the time and
// the level precede it, so the value of a field cannot claim a room.
func roomOf(line []byte) room {
	_, message, _ := bytes.Cut(line, []byte("msg"))
	message = bytes.TrimLeft(message, `":=`)
	for _, start := range evidence {
		if bytes.HasPrefix(message, []byte(start)) {
			return start
		}
	}
	return shared
}
