package batch

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/formats/fieldtree"
	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// Found is a file of statements.
type Found struct {
	Path  string
	Batch Batch
	Notes []*Note
}

// Folder holds the statements and public keys found in files and directories.
type Folder struct {
	Files   []Found
	Holders map[string]string // name of the public key's file, by key id
	Others  int               // number of files without a statement
}

// maxFiles limits the number of files in a directory.
const maxFiles = 10_000

// ReadFolder reads the statements in the given files and directories. It does not descend into
// subdirectories. The name of a public key file is used as the name of the key's holder.
func ReadFolder(paths ...string) (*Folder, error) {
	f := &Folder{Holders: make(map[string]string)}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			if err := f.take(path, true); err != nil {
				return nil, err
			}
			continue
		}
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, err
		}
		if len(entries) > maxFiles {
			return nil, fmt.Errorf("%s has %d files, want at most %d: name the files", path, len(entries), maxFiles)
		}
		for _, entry := range entries {
			if entry.Type().IsRegular() && !strings.HasPrefix(entry.Name(), ".") {
				if err := f.take(filepath.Join(path, entry.Name()), false); err != nil {
					return nil, err
				}
			}
		}
	}
	return f, nil
}

// shownKey matches a public key in the text or JSON output of "lacre key show".
var shownKey = regexp.MustCompile(`(?m)^\s*"?public[ _]key"?:?\s+"?([0-9a-f]+)"?,?\s*$`)

// publicKey reads a public key from a key file or from the saved output of "lacre key show".
func publicKey(path string) (key signature.Key, ok bool) {
	if public, err := statement.ReadPublicKey(path); err == nil {
		key, err = statement.VerifierKey(public)
		return key, err == nil
	}
	file, err := keyfile.Read(path, keyfile.MaxKeyBytes)
	if err != nil {
		return key, false
	}
	text, err := file.Text()
	if err != nil {
		return key, false
	}
	if found := shownKey.FindStringSubmatch(text); found != nil {
		public, err := founding.ParsePublicKey(found[1])
		return public.Key, err == nil
	}
	return key, false
}

// take reads one file. A file without a statement is an error if the caller named it, and is otherwise only
// counted.
func (f *Folder) take(path string, named bool) error {
	if key, ok := publicKey(path); ok {
		name := filepath.Base(path)
		f.Holders[key.ID()] = strings.TrimSuffix(name, filepath.Ext(name))
		return nil
	}
	b, notes, err := ReadNoted(path)
	if err == nil {
		for _, e := range b {
			if _, unknown := state.SubjectOf(e); unknown != nil {
				err = fmt.Errorf("%s: %w", path, unknown)
			}
		}
	}
	switch {
	case err == nil:
		f.Files = append(f.Files, Found{path, b, notes})
	case named || errors.Is(err, fs.ErrPermission):
		return err
	default:
		f.Others++
	}
	return nil
}

// The possible positions of a statement in its subject's chain (rule S4).
const (
	PlaceNext     = "next"
	PlaceRecorded = "recorded" // on the ledger
	PlacePassed   = "passed"   // another statement came first
	PlaceUnknown  = "unknown"
)

// PlaceOn reports whether a statement is already recorded, is next in its subject's chain, or was overtaken by
// another. The callback returns the ledger's statements on a subject.
func PlaceOn(ledger state.View, on func(subject string) []receipt.Stated, e *envelope.Envelope) (string, error) {
	subject, err := state.SubjectOf(e)
	if err != nil {
		return "", err
	}
	has := func(s receipt.Stated) bool { return s.Envelope.Digest() == e.Digest() }
	if slices.ContainsFunc(on(subject), has) {
		return PlaceRecorded, nil
	}
	sequence, predecessor, err := state.NextStatement(ledger, subject)
	if err != nil {
		return "", err
	}
	header, err := headerOf(e)
	if err != nil {
		return "", err
	}
	if header.Sequence == sequence && header.Predecessor == predecessor {
		return PlaceNext, nil
	}
	return PlacePassed, nil
}

// Pending describes a statement or batch and what it still needs.
type Pending struct {
	Files    []string       `json:"files"` // sorted so that the file with the most signatures is first
	Digest   string         `json:"digest"`
	Says     string         `json:"says"` // statement type, such as MeterRegistration
	About    []string       `json:"about"`
	Parties  []PendingParty `json:"parties"` // empty if the required signers are unknown
	Missing  int            `json:"missing"` // missing signatures after merging all files
	Place    string         `json:"place"`   // one of the Place constants
	NextStep string         `json:"next_step"`
}

// PendingParty is a party that must sign a statement.
type PendingParty struct {
	Who     string   `json:"who"`
	Signed  []string `json:"signed"`   // key holders who have signed
	Missing int      `json:"missing"`  // number of missing signatures
	MaySign []string `json:"may_sign"` // holders of the other keys

	legend []string // the key of each holder who has a name
}

// Judge provides a statement's required signers and its position in its subject's chain.
type Judge struct {
	Parties func(*envelope.Envelope) ([]state.Party, error) // returns no parties if they are unknown
	Place   func(*envelope.Envelope) (string, error)
}

// Pending lists what still needs to be signed or submitted. It returns one entry per statement or batch,
// with all files that contain it.
func (f *Folder) Pending(judge func(Found) (*Judge, error)) ([]*Pending, error) {
	var order []digest.Digest
	groups := make(map[digest.Digest][]Found)
	for _, found := range f.Files {
		key := found.Batch.Digest()
		if groups[key] == nil {
			order = append(order, key)
		}
		groups[key] = append(groups[key], found)
	}
	list := []*Pending{}
	for _, key := range order {
		p, err := f.pending(groups[key], judge)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", groups[key][0].Path, err)
		}
		list = append(list, p)
	}
	return list, nil
}

// pending describes one statement or batch, combining the signatures of all its files.
func (f *Folder) pending(files []Found, judge func(Found) (*Judge, error)) (*Pending, error) {
	slices.SortStableFunc(files, func(a, b Found) int { return b.Batch.signatures() - a.Batch.signatures() })
	batches := make([]Batch, len(files))
	p := &Pending{Files: make([]string, len(files)), Digest: files[0].Batch.Digest().String(), Place: PlaceRecorded,
		Parties: []PendingParty{}}
	for i, file := range files {
		p.Files[i], batches[i] = file.Path, file.Batch
	}
	merged, err := Merge(batches...)
	if err != nil {
		return nil, err
	}
	if p.About, err = merged.subjects(); err != nil {
		return nil, err
	}
	tree, err := fieldtree.Builder{Schemas: statement.BuiltIn}.Of(merged[0])
	if err != nil {
		return nil, err
	}
	p.Says = tree.Label
	by, err := judge(Found{files[0].Path, merged, files[0].Notes})
	if err != nil {
		return nil, err
	}
	known := true
	due := make(map[string]bool) // the subjects on which a statement of this batch is next
	for i, e := range merged {
		place, err := by.Place(e)
		if err != nil {
			return nil, err
		}
		if due[p.About[i]] {
			place = PlaceNext
		}
		due[p.About[i]] = place == PlaceNext
		p.Place = worse(p.Place, place)
		parties, err := by.Parties(e)
		if err != nil {
			return nil, err
		}
		known = known && len(parties) > 0
		missing := 0
		for _, party := range parties {
			missing += party.Missing
		}
		if len(p.Parties) > 0 && missing <= p.Missing {
			continue // the statement that lacks the most signatures represents the batch
		}
		p.Missing, p.Parties = missing, p.Parties[:0]
		for _, party := range parties {
			p.Parties = append(p.Parties, f.party(party, e))
		}
	}
	var apart []string // files whose signatures still need merging
	if merged.signatures() > files[0].Batch.signatures() {
		for _, file := range files {
			if file.Batch.signatures() > 0 {
				apart = append(apart, file.Path)
			}
		}
	}
	p.NextStep = p.step(known, apart)
	if p.Place == PlacePassed && repeats(p.About) {
		p.NextStep = errCorrectAgain(merged).Error()
	}
	return p, nil
}

// worse returns the place that is further from being recorded. A batch is recorded only if all of its statements are.
func worse(a, b string) string {
	order := []string{PlaceRecorded, PlaceNext, PlaceUnknown, PlacePassed}
	if slices.Index(order, a) > slices.Index(order, b) {
		return a
	}
	return b
}

// party describes a party, with the names of its key holders.
func (f *Folder) party(party state.Party, e *envelope.Envelope) PendingParty {
	described := PendingParty{Who: party.Who, Missing: party.Missing, Signed: []string{}, MaySign: []string{}}
	seen := make(map[string]bool)
	for _, key := range party.Keys {
		if key.IsZero() || seen[key.ID()] {
			continue
		}
		seen[key.ID()] = true
		name := cmp.Or(f.Holders[key.ID()], holder(key))
		if name != holder(key) {
			described.legend = append(described.legend, fmt.Sprintf("    %s (%s)\n", name, holder(key)))
		}
		if slices.ContainsFunc(e.Signatures, func(s envelope.Signature) bool { return s.KeyID == key.ID() }) {
			described.Signed = append(described.Signed, name)
		} else {
			described.MaySign = append(described.MaySign, name)
		}
	}
	slices.Sort(described.Signed)
	slices.Sort(described.MaySign)
	return described
}

// holder names an unnamed key by the first digits of its id, as the ledger's errors and a meter's history do.
func holder(key signature.Key) string { return fmt.Sprintf("key %.8s..", key.ID()) }

// step returns the next step. unmerged lists the files whose signatures still need merging.
func (p *Pending) step(known bool, unmerged []string) string {
	switch {
	case p.Place == PlaceRecorded:
		return "nothing: it is on the ledger"
	case p.Place == PlacePassed:
		return fmt.Sprintf("another statement came first: draft it again with \"lacre statement redraft %s\"",
			shell.Path(p.Files[0]))
	case !known:
		return "give the network with --network or --genesis to find out who must sign"
	case len(unmerged) > 0:
		var quotedFiles []string
		for _, file := range unmerged {
			quotedFiles = append(quotedFiles, shell.Path(file))
		}
		return fmt.Sprintf("merge the signatures with \"lacre statement merge %s --out FILE\"",
			strings.Join(quotedFiles, " "))
	case p.Missing > 0:
		return fmt.Sprintf("sign it with \"lacre statement sign %s --key KEY\"", shell.Path(p.Files[0]))
	}
	return fmt.Sprintf("submit it with \"lacre statement submit %s\"", shell.Path(p.Files[0]))
}

// Text formats the entry for display.
func (p *Pending) Text() string {
	var b strings.Builder
	about := strings.Join(p.About[:min(len(p.About), 3)], ", ")
	if more := len(p.About) - 3; more > 0 {
		about += fmt.Sprintf(" and %d more", more)
	}
	fmt.Fprintf(&b, "%s\n  %s: %s\n  digest %s\n", strings.Join(p.Files, ", "), p.Says, about, p.Digest)
	for _, party := range p.Parties {
		fmt.Fprintf(&b, "  %s: ", party.Who)
		if len(party.Signed) > 0 {
			fmt.Fprintf(&b, "signed by %s", strings.Join(party.Signed, ", "))
		} else {
			b.WriteString("not signed yet")
		}
		if party.Missing > 0 {
			fmt.Fprintf(&b, "; %d missing, to be signed by %s", party.Missing, strings.Join(party.MaySign, " or "))
		}
		b.WriteString("\n" + strings.Join(party.legend, ""))
	}
	fmt.Fprintf(&b, "  %s\n", p.NextStep)
	return b.String()
}

// Merge combines the signatures from several copies of the same statement or batch.
func Merge(files ...Batch) (Batch, error) {
	merged := make(Batch, len(files[0]))
	for i, e := range files[0] {
		merged[i] = &envelope.Envelope{PayloadType: e.PayloadType, Payload: e.Payload}
	}
	for _, b := range files {
		if b.Digest() != files[0].Digest() {
			return nil, fmt.Errorf("the files contain different statements: their digests are %s and "+
				"%s", files[0].Digest(), b.Digest())
		}
		for i, e := range b {
			for _, s := range e.Signatures {
				at, there := slices.BinarySearchFunc(merged[i].Signatures, s.KeyID, func(a envelope.Signature, id string) int {
					return strings.Compare(a.KeyID, id)
				})
				if !there {
					merged[i].Signatures = slices.Insert(merged[i].Signatures, at, s)
				}
			}
		}
	}
	return merged, nil
}
