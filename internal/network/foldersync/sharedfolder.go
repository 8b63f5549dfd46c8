package foldersync

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Limits on what is read from a shared folder.
const (
	maxSharedFileBytes   = 4 << 20
	maxSharedFolderBytes = 64 << 20
)

// A SharedFolder is the folder through which organisations exchange files (docs/adr/0051). It has the files that were
// there when it was opened, or when this run last published one.
//
// Anyone may have written to the folder, so files are known by their content and never by their names. Messages do not
// quote a rejected file, which could spell out a fingerprint.
type SharedFolder struct {
	storage Folder
	user    User

	members        []sharedMember
	foundingDrafts []*founding.Draft
	configurations []sharedConfiguration
	recoveryFiles  []sharedRecoveryFile
	nodeStatements []*nodeStatement
	addressFiles   []*addressFile
	contents       map[string]bool // the normalised content of each of these files
}

// A sharedFile is a file in a shared folder.
type sharedFile struct {
	name    string // safe to show
	content []byte // normalised
}

// A sharedMember is a member file. It may be an impostor's.
type sharedMember struct {
	sharedFile
	member *founding.Member
}

// A sharedConfiguration is a file whose first statement is a network configuration. It is either a change, or an
// organisation's signatures on a founding draft. Its signatures have not been verified.
type sharedConfiguration struct {
	sharedFile
	statement *envelope.Envelope
}

// ReadSharedFolder reads a folder. It refuses a folder that contains ownDir, the organisation's directory.
func ReadSharedFolder(storage Folder, user User, ownDir string) (*SharedFolder, error) {
	path := storage.Path()
	if isWithin(ownDir, path) {
		return nil, usage("the shared folder %s would contain your keys: keep your directory outside it", path)
	}
	f := &SharedFolder{storage: storage, user: user, contents: make(map[string]bool)}
	visit := func(name string, content []byte, readable bool) {
		outcome := fileRejected
		if readable {
			outcome = f.add(name, content)
		}
		if outcome == fileRejected {
			user.Say("ignored %q: not a regular, readable file with a valid member, draft or signature", name)
		}
	}
	err := storage.Read(maxSharedFileBytes, maxSharedFolderBytes, visit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("--folder: %w; mount or create the shared folder", err)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// isWithin reports whether dir is folder or is below it, following symbolic links. dir need not exist yet.
func isWithin(dir, folder string) bool {
	// Abs fails only without a working directory, where a relative path cannot be used either.
	ancestor, _ := filepath.Abs(dir)
	absoluteFolder, _ := filepath.Abs(folder)
	folderInfo, _ := os.Stat(folder) // a folder that does not exist is compared by its path
	for ancestor != filepath.Dir(ancestor) {
		if target, err := filepath.EvalSymlinks(ancestor); err == nil {
			ancestor = target
		}
		info, _ := os.Stat(ancestor)
		if ancestor == absoluteFolder || os.SameFile(info, folderInfo) {
			return true
		}
		ancestor = filepath.Dir(ancestor)
	}
	return false
}

// An addOutcome is the result of [SharedFolder.add].
type addOutcome int

const (
	fileRejected  addOutcome = iota // malformed, or of no known kind
	fileDuplicate                   // the folder has the same content already
	fileAdded
)

// add records a file in memory, unless it is a duplicate or is rejected.
func (f *SharedFolder) add(name string, content []byte) addOutcome {
	// Normalising undoes reformatting, such as of line endings, so that a reformatted copy is a duplicate.
	lines, err := signedfile.Values(content)
	if err != nil || len(lines) == 0 {
		return fileRejected
	}
	normalised := append(bytes.Join(lines, []byte("\n")), '\n')
	if f.contents[string(normalised)] {
		return fileDuplicate
	}
	outcome := f.addByKind(sharedFile{name: name, content: normalised}, lines[0])
	if outcome == fileAdded {
		f.contents[string(normalised)] = true
	}
	return outcome
}

// addByKind tries the parser of each kind of file, and appends file to the list of the first kind that accepts it.
func (f *SharedFolder) addByKind(file sharedFile, firstLine []byte) addOutcome {
	member, _, err := founding.ParseMember(file.content)
	if err == nil {
		f.members = append(f.members, sharedMember{sharedFile: file, member: member})
		return fileAdded
	}
	draft, err := founding.ParseDraft(file.content)
	if err == nil && founding.CheckName(draft.Terms.Name) == nil {
		f.foundingDrafts = append(f.foundingDrafts, draft)
		return fileAdded
	}
	addresses, err := parseAddressFile(file.content)
	if err == nil {
		f.addressFiles = append(f.addressFiles, addresses)
		return fileAdded
	}
	first, err := statement.ParseDraft(firstLine)
	if err != nil {
		return fileRejected
	}
	if aboutNode, err := parseNodeStatement(first); err == nil {
		f.nodeStatements = append(f.nodeStatements, aboutNode)
		return fileAdded
	}
	if first.PayloadType == record.TypeNetworkConfig {
		f.configurations = append(f.configurations, sharedConfiguration{sharedFile: file, statement: first})
		return fileAdded
	}
	if isRecoveryFile(first) {
		f.recoveryFiles = append(f.recoveryFiles, sharedRecoveryFile{sharedFile: file, statement: first})
		return fileAdded
	}
	return fileRejected
}

// publish writes content to a new file atomically. It writes nothing if the folder has that content already, or if a
// reader of the folder would reject it.
//
// It then reads the files that have arrived during this run. Of organisations that act at the same moment, the last
// one to publish therefore sees the files of all.
func (f *SharedFolder) publish(name string, content []byte) error {
	outcome := f.add(name, content)
	if outcome != fileAdded {
		return nil
	}
	if err := f.storage.Create(name, content); err != nil {
		return err
	}
	return f.storage.Read(maxSharedFileBytes, maxSharedFolderBytes, func(name string, content []byte, readable bool) {
		if readable {
			f.add(name, content)
		}
	})
}

// publishSigned is like publish for a signed statement.
func (f *SharedFolder) publishSigned(name string, signed *envelope.Envelope) error {
	content, err := signed.Encode()
	if err != nil {
		return err
	}
	return f.publish(name, content)
}

// PublishMember publishes the member file at path.
func (f *SharedFolder) PublishMember(path string) error {
	_, text, err := founding.ReadMember(path)
	if err != nil {
		return err
	}
	return f.publish(filepath.Base(path), text)
}

// membersOf returns the member files that claim to be those of organisation.
func (f *SharedFolder) membersOf(organisation string) []sharedMember {
	var files []sharedMember
	for _, file := range f.members {
		if file.member.Organisation == organisation {
			files = append(files, file)
		}
	}
	return files
}

// addressFilesOf returns the address files that claim to be those of a network.
func (f *SharedFolder) addressFilesOf(networkID string) []*addressFile {
	files := slices.Clone(f.addressFiles)
	return slices.DeleteFunc(files, func(file *addressFile) bool { return file.Book.NetworkID != networkID })
}

// authenticAddressFiles returns the address files that an active node has signed.
func (f *SharedFolder) authenticAddressFiles(ledger *ledgerView) []*addressFile {
	files := slices.Clone(f.addressFiles)
	return slices.DeleteFunc(files, func(file *addressFile) bool { return !ledger.isAuthentic(file) })
}

// changesNaming returns one copy of each change whose configuration has an organisation. They are not verified.
func (f *SharedFolder) changesNaming(organisation string) []*envelope.Envelope {
	var changes []*envelope.Envelope
	for _, file := range f.configurations {
		config, err := configdiff.ConfigurationOf(file.statement)
		if err == nil && (&state.Config{Message: config}).Organisation(organisation) != nil {
			changes = mergeChange(changes, file.statement)
		}
	}
	return changes
}

// foundingSignatures returns the valid signature files of draft, by organisation.
func (f *SharedFolder) foundingSignatures(draft *founding.Draft) map[string][]founding.Signatures {
	byOrganisation := make(map[string][]founding.Signatures)
	for _, file := range f.configurations {
		id := draft.Signer(file.content)
		if id != "" {
			byOrganisation[id] = append(byOrganisation[id], founding.Signatures{Name: file.name, Text: file.content})
		}
	}
	return byOrganisation
}

// pendingChanges returns the changes that follow the configuration in force, except recoveries. Each change appears
// once, with the signatures of all its valid copies.
func (f *SharedFolder) pendingChanges(inForce *signers.Basis) []*envelope.Envelope {
	var pending []*envelope.Envelope
	for _, file := range f.configurations {
		config, _ := configdiff.ConfigurationOf(file.statement) // Parties reports a malformed one
		isNext := bytes.Equal(config.GetHeader().GetPredecessor(), inForce.Config.Digest.Bytes())
		isRecovery := config.GetRecovery() != nil
		if !isNext || isRecovery {
			continue
		}
		if _, err := inForce.Parties(file.statement); err != nil {
			f.user.Say("ignored %q: the change or one of its signatures is not valid", file.name)
			continue
		}
		pending = mergeChange(pending, file.statement)
	}
	return pending
}

// withSignatures returns a pending change with the signatures of all its valid copies.
func (f *SharedFolder) withSignatures(change *envelope.Envelope, inForce *signers.Basis) *envelope.Envelope {
	merged := []*envelope.Envelope{change}
	for _, file := range f.configurations {
		if file.statement.Digest() != change.Digest() {
			continue
		}
		if _, err := inForce.Parties(file.statement); err == nil {
			merged = mergeChange(merged, file.statement)
		}
	}
	return merged[0]
}

// mergeChange adds the signatures of change to its copy in list, or appends change if list has no copy. If the
// signatures cannot be merged, the copy stays as it is.
func mergeChange(list []*envelope.Envelope, change *envelope.Envelope) []*envelope.Envelope {
	i := slices.IndexFunc(list, func(e *envelope.Envelope) bool { return e.Digest() == change.Digest() })
	if i < 0 {
		return append(list, change)
	}
	merged, err := batch.Merge(batch.Batch{list[i]}, batch.Batch{change})
	if err == nil {
		list[i] = merged[0]
	}
	return list
}
