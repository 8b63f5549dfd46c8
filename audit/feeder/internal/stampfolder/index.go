package stampfolder

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
)

const (
	maxIndexBytes  = 64 << 20 // hourly stamps by eight authorities for thirty years
	signerIDDigits = 16
)

// Entry is the line of the index that describes one stamp.
type Entry struct {
	Size     uint64        // number of records in the stamped checkpoint
	DateUnix int64         // date of the first response
	Hash     digest.Digest // the stamp's leaf hash in the tree of stamps
	Signers  []string      // for each response, the abbreviated SHA-256 of the signer's certificate
}

// parseEntry parses a line of the form "SIZE DATE HASH SIGNER...".
func parseEntry(line string) (Entry, error) {
	const (
		hashField        = 2
		firstSignerField = 3
	)
	fields := strings.SplitN(strings.TrimSpace(line), " ", firstSignerField+renewal.MaxResponses)
	if len(fields) <= firstSignerField {
		return Entry{}, fmt.Errorf("it has %d fields, want at least %d", len(fields), firstSignerField+1)
	}
	hash, err := digest.Parse(fields[hashField])
	if err != nil {
		return Entry{}, fmt.Errorf("%.70q is not a hash", fields[hashField])
	}
	entry := Entry{Hash: hash, Signers: fields[firstSignerField:]}
	if _, err := fmt.Sscanf(line, "%d %d", &entry.Size, &entry.DateUnix); err != nil {
		return Entry{}, errors.New("it does not begin with a size and a date")
	}
	return entry, nil
}

// index is the list of a folder's stamps, with their Merkle tree.
type index struct {
	entries []Entry // by the stamps' numbers
	tree    *tlog.Range
	nodes   treeNodes // for inclusion proofs; tree keeps only what it needs to compute the root
}

// treeNodes implements tlog.Nodes in memory.
type treeNodes map[tlog.NodeID]digest.Digest

func (n treeNodes) Node(id tlog.NodeID) (digest.Digest, error) { return n[id], nil }

func newIndex() index {
	return index{tree: tlog.NewRange(), nodes: make(treeNodes)}
}

func parseIndex(text []byte) (index, error) {
	parsed := newIndex()
	for line := range strings.Lines(string(text)) {
		entry, err := parseEntry(line)
		if err != nil {
			return index{}, fmt.Errorf("line %d of the file %q is malformed: %w", parsed.Len()+1, IndexFile, err)
		}
		parsed.add(entry)
	}
	return parsed, nil
}

// indexText returns the content of IndexFile.
func (x *index) indexText() []byte {
	var text []byte
	for _, e := range x.entries {
		text = fmt.Appendf(text, "%d %d %s %s\n", e.Size, e.DateUnix, e.Hash, strings.Join(e.Signers, " "))
	}
	return text
}

// Len returns the number of stamps.
func (x *index) Len() int { return len(x.entries) }

// Entry returns the entry of a stamp. number must be less than Len.
func (x *index) Entry(number int) Entry { return x.entries[number] }

// Lists reports whether the index has the hash of stamp under that stamp's number.
func (x *index) Lists(stamp *renewal.Stamp) bool {
	return stamp.Number < uint64(x.Len()) && x.entries[stamp.Number].Hash == stamp.Hash()
}

// ProveCover returns the inclusion proof of earlier in the tree of stamps that later covers.
func (x *index) ProveCover(earlier, later *renewal.Stamp) ([]digest.Digest, error) {
	return tlog.InclusionProof(x.nodes, earlier.Number, later.Number)
}

// checkNext checks that stamp covers exactly the listed stamps, and that its responses are correctly signed. It
// returns the entry to add.
func (x *index) checkNext(stamp *renewal.Stamp) (Entry, error) {
	if stamp.Number != x.tree.Size() {
		return Entry{}, fmt.Errorf("it covers %d earlier stamps, but there are %d", stamp.Number, x.tree.Size())
	}
	if root := x.tree.Root(); stamp.EarlierRoot != root {
		return Entry{}, fmt.Errorf("it covers stamps with root %s, but the earlier stamps have root %s",
			stamp.EarlierRoot.Short(), root.Short())
	}
	entry := Entry{Size: stamp.Certificate.Checkpoint.Size, Hash: stamp.Hash()}
	for position, response := range stamp.Responses {
		token, err := timestamp.Parse(stamp.Statement, response)
		if err != nil {
			return Entry{}, fmt.Errorf("response %d: %w", position+1, err)
		}
		if position == 0 {
			entry.DateUnix = token.Date.Unix()
		}
		fingerprint := digest.Plain(token.Signer.Raw).String()
		entry.Signers = append(entry.Signers, fingerprint[:signerIDDigits])
	}
	return entry, nil
}

func (x *index) add(entry Entry) {
	x.entries = append(x.entries, entry)
	keepNode := func(id tlog.NodeID, hash digest.Digest) { x.nodes[id] = hash }
	x.tree.AppendVisit([]digest.Digest{entry.Hash}, keepNode)
}
