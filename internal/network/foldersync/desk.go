// Package foldersync is the protocol by which organisations found, change, join and recover a network through an
// untrusted shared folder (docs/adr/0051). It parses no flags and prints nothing.
//
// A front end fills in a [Desk], calls [Open], and then calls [Run.Sync], [Run.Recover] or [Run.AddNodes]. A run never
// waits for another organisation. It does what the folder and the organisation's directory allow now, and
// [Run.Awaited] returns what it lacks. The user repeats the run, so every step must be safe to repeat.
//
// Each procedure has one function to read first:
//
//   - founding: advanceFounding
//   - joining: advanceJoin
//   - a change: advanceChange, which also brings in new nodes with advanceNodes
//   - recovery: advanceRecovery
//
// Messages name an input by its flag on the command line. A wrong request gives a [usererr.InputError], and a wrong
// fingerprint or draft gives a [usererr.MismatchError].
package foldersync

import (
	"context"
	"crypto"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// A Desk holds the dependencies with which one organisation takes part in a procedure.
type Desk struct {
	// Dir is the path of the organisation's directory, which "lacre init" made.
	Dir     string
	Folder  Folder
	Ledger  Ledger
	Nodes   Nodes
	Keys    Keys
	User    User
	Display Display
	// Agrees reports whether the user accepts all of the questions. It returns an error if one cannot be answered.
	Agrees func(questions []statement.Question) (bool, error)
}

// Folder is the storage that the organisations share. Anyone may have written to it.
type Folder interface {
	// Path returns the folder's place in the file system.
	Path() string
	// Read calls visit for each entry, with a name that is safe to show. An entry is not readable unless it is a
	// regular file within the limits.
	Read(maxFileBytes, maxTotalBytes int64, visit func(name string, content []byte, readable bool)) error
	// Create adds a file atomically. It chooses another name if name is taken.
	Create(name string, content []byte) error
}

// Ledger is the ledger of the network that a directory describes.
type Ledger interface {
	// Read extends the directory's trust bundle. It returns the certified state, and a list of all nodes that were
	// ever registered. The list is no older than the state.
	Read(ctx context.Context) (*follower.Snapshot, []founding.Registered, error)
	// Submit submits a statement through an approval service.
	Submit(ctx context.Context, signed *envelope.Envelope) error
	// SubmitToReplica submits a statement directly, with the TLS key of one of the directory's replicas.
	SubmitToReplica(ctx context.Context, signed *envelope.Envelope) error
	// At returns the ledger that another directory describes.
	At(dir string) Ledger
	// Limit returns how long to wait for the network.
	Limit() (time.Duration, error)
	// Unreached reports whether err means that no node answered.
	Unreached(err error) bool
}

// Nodes asks single nodes. An spki is the digest of the TLS key that the node must prove.
type Nodes interface {
	// Answers reports whether a node answers at address.
	Answers(ctx context.Context, address, spki string) bool
	// Modules returns the names of an endorser's modules, by digest.
	Modules(ctx context.Context, address, spki string) (map[string]string, error)
	// WaitReady waits until a replica in the directory's address book follows the ledger.
	WaitReady(ctx context.Context, nodeID string) error
	// CallOwn calls use with a connection to one of the organisation's nodes. Both ends prove the TLS key of own.
	CallOwn(ctx context.Context, address string, own *identity.Node,
		use func(context.Context, grpc.ClientConnInterface) error) error
}

// Keys opens private keys, and asks for their passphrases if necessary.
type Keys interface {
	// Given returns the keys that the user has named.
	Given() KeyList
	// Each opens each key of list in turn, and closes it after use. It fails if list is empty.
	Each(ctx context.Context, list KeyList, use func(name string, key crypto.Signer) error) error
	// Open reads the key file of a node.
	Open(path string) (crypto.Signer, error)
}

// A KeyList names private keys.
type KeyList struct {
	Files    []string
	Programs []string // the command lines of external signers
}

func (l KeyList) isEmpty() bool { return len(l.Files)+len(l.Programs) == 0 }

// withFile returns a copy of l with one more key file.
func (l KeyList) withFile(path string) KeyList {
	return KeyList{Files: slices.Concat(l.Files, []string{path}), Programs: l.Programs}
}

// User is the person who acts for the organisation. The texts may contain other people's words: a front end must
// escape them.
type User interface {
	// Say presents a remark or a warning. It formats as escape.Sprintf does.
	Say(format string, args ...any)
	// SayError presents an error that does not end the run, with its remedies.
	SayError(err error)
	// Print presents a result: value to a program, or text to a person.
	Print(value any, text string) error
	// Ask returns the answer to prompt, or "" if there is none.
	Ask(prompt string) (string, error)
}

// Display shows drafts and results as the commands without a folder do. It never shows the fingerprint of a draft,
// which the signer must get from the drafter.
type Display interface {
	// Founding shows a founding draft.
	Founding(draft *founding.Draft) error
	// Installed shows the network that the directory has joined, and the nodes that were set up.
	Installed(book *founding.Book, report *founding.Report) error
	// Change shows how a change or a recovery differs from inForce, and who has signed it.
	Change(ctx context.Context, change *envelope.Envelope, inForce *signers.Basis, notes ...*batch.Note) error
	// ChangeWithEffects is like Change, but reads the certified ledger, and adds warnings. If the ledger cannot be
	// read, it shows the change alone and returns the error.
	ChangeWithEffects(ctx context.Context, change *envelope.Envelope) error
	// NodeStatement summarises the registration or revocation of a node.
	NodeStatement(ctx context.Context, draft *envelope.Envelope)
	// Losses warns if next stops measurements or leaves no redundancy.
	Losses(ctx context.Context, inForce *state.Config, next *recordv1.NetworkConfig)
	// Learnt shows what has changed in the directory.
	Learnt(lesson *founding.Lesson) error
}

// usage returns an error for a wrong request.
func usage(format string, args ...any) error {
	return &usererr.InputError{Err: fmt.Errorf(format, args...)}
}
