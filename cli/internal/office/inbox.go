package office

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/review/dropfolder"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Anyone may have written to the inbox. Its files are untrusted bytes, and their names mean nothing: statements are
// grouped by digest, and keys are not named after files as in "lacre statement pending".
const maxInboxBytes = 2 * batch.MaxFileBytes // of all files together

// A skipped file is in the inbox but was not read as a statement. The field Why is the translation key of the reason.
type skipped struct{ Name, Why string }

// readInbox returns the files that contain statements for this network, and the files that it skipped.
func (o *Office) readInbox() (found []batch.Found, others []skipped, err error) {
	visit := func(name string, content []byte, skip dropfolder.Skip) {
		f := batch.Found{Path: name}
		why := "skipped." + string(skip)
		if skip == "" {
			f.Batch, f.Notes, why = parseStatements(content, o.Desk.NetworkID)
		}
		if why != "" {
			others = append(others, skipped{dropfolder.ShortName(name), why})
			return
		}
		found = append(found, f)
	}
	err = dropfolder.Read(o.Inbox, batch.MaxFileBytes, maxInboxBytes, visit)
	return found, others, err
}

// parseStatements parses a file of statements for a network, or returns the translation key of the reason to skip it.
func parseStatements(content []byte, networkID string) (b batch.Batch, notes []*batch.Note, why string) {
	b, notes, err := batch.ParseNoted(content)
	if err != nil {
		return nil, nil, "skipped.other"
	}
	for _, e := range b {
		network, err := batch.NetworkOf(e)
		_, unknown := state.SubjectOf(e)
		_, malformed := statement.Text(e)
		if errors.Join(err, unknown, malformed) != nil {
			return nil, nil, "skipped.other"
		}
		if network.String() != networkID {
			return nil, nil, "skipped.foreign"
		}
	}
	return b, notes, ""
}

// inboxID returns an id for use in URLs. It identifies the statements with the given digest without revealing it.
func (o *Office) inboxID(statements string) string {
	mac := hmac.New(sha256.New, []byte(o.access.entry))
	mac.Write([]byte(statements))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// A waiting entry is a statement or a batch, with what it still needs. It has no digest.
type waiting struct {
	ID, Kind string
	Action   string // a term, if the statements change a status and all have the same action
	State    string // a term: waiting, ready, recorded, passed, refused or unsignable
	Foreseen error  // why the ledger would refuse it, in the state "refused"
	About    []string
	More     int // subjects that About leaves out
	Parties  []batch.PendingParty
	Files    []string
}

// commonAction returns the action that all statements have, or "" if there is none.
func commonAction(b batch.Batch) (common string) {
	for i, e := range b {
		m, _ := statement.Decode(e) // a statement that cannot be decoded has no action.
		action := ""
		// Ignores governance, canaries, retention, oversight, Approval, MeterRegistration, MeterParameters,
		// MeterKeyRollover, MeterReverification, NationalTable, Correction, Doubt: they have no action.
		switch m := m.(type) {
		case *recordv1.MeterStatus:
			action = statement.Word(m.GetAction())
		case *recordv1.AlgorithmStatus:
			action = statement.Word(m.GetAction())
		}
		if action == "" || i > 0 && action != common {
			return ""
		}
		common = action
	}
	return common
}

func (r *request) newWaiting(p *batch.Pending, b batch.Batch) *waiting {
	w := &waiting{ID: r.office.inboxID(p.Digest), Kind: p.Says, State: p.Place, About: p.About[:min(len(p.About), 3)],
		Parties: p.Parties, Files: p.Files, Action: commonAction(b)}
	w.More = len(p.About) - len(w.About)
	if p.Place == batch.PlaceNext {
		w.Foreseen = r.desk.Foresee(r.Context(), b)
	}
	switch {
	case p.Place != batch.PlaceNext:
	case w.Foreseen != nil:
		w.State = "refused"
	case len(p.Parties) == 0:
		w.State = "unsignable"
	case p.Missing > 0:
		w.State = "waiting"
	default:
		w.State = "ready"
	}
	return w
}

func (o *Office) showInbox(r *request) error {
	found, others, err := o.readInbox()
	if err != nil {
		return err
	}
	byDigest := make(map[string]batch.Batch)
	for i, f := range found {
		found[i].Path = dropfolder.ShortName(f.Path) // errors quote the names too
		byDigest[f.Batch.Digest().String()] = f.Batch
	}
	pending, err := r.desk.Pending(r.Context(), &batch.Folder{Files: found, Holders: o.KeyNames})
	if err != nil {
		return err
	}
	var list []*waiting
	for _, p := range pending {
		list = append(list, r.newWaiting(p, byDigest[p.Digest]))
	}
	return r.render("inbox", r.say("nav.inbox"), map[string]any{"List": list, "Skipped": others, "Folder": o.Inbox})
}

// openInbox reads an entry of the inbox into a review, with the valid signatures of all its copies.
func (o *Office) openInbox(r *request) error {
	found, _, err := o.readInbox()
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(f batch.Found) bool {
		return o.inboxID(f.Batch.Digest().String()) != r.PathValue("id")
	})
	if len(found) == 0 {
		return errGone
	}
	merged, err := batch.Merge(found[0].Batch)
	if err != nil {
		return err
	}
	for _, e := range merged {
		e.Signatures = nil
	}
	for _, f := range found {
		_, err := r.desk.Signers(r.Context(), f.Batch...)
		if _, unreached := errors.AsType[*drafting.UnknownInForceError](err); unreached {
			return err
		}
		if err != nil {
			r.Note(fmt.Sprintf(warn.Operation+"the signatures in %s were left out: %v", dropfolder.ShortName(f.Path), err))
		} else if merged, err = batch.Merge(merged, f.Batch); err != nil {
			return err
		}
	}
	v, err := r.inspect(merged, found[0].Notes, "")
	if err != nil {
		return err
	}
	return r.redirect("review/" + o.reviews.put(v))
}

// save adds a file to the inbox. It replaces nothing, and the name reveals nothing about the statements.
func (o *Office) save(content []byte, extension string) error {
	path := filepath.Join(o.Inbox, dropfolder.NewName(extension))
	return durable.CreateFile(path, content, 0o644) // the folder decides who may read
}

// putAside moves the files with these statements to the folder of finished ones.
func (o *Office) putAside(statements digest.Digest) error {
	found, _, err := o.readInbox()
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(o.Inbox)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // it has nothing to flush.
	if err := makeFolder(root, dropfolder.Done); err != nil {
		return err
	}
	for _, f := range found {
		if f.Batch.Digest() != statements {
			continue
		}
		// The random prefix avoids replacing an earlier file. A long name loses its beginning to make room for it.
		const maxNameBytes = 200
		name := strings.ToLower(rand.Text()[:8]) + "-" + strings.ToValidUTF8(f.Path[max(len(f.Path)-maxNameBytes, 0):], "")
		if failed := root.Rename(f.Path, filepath.Join(dropfolder.Done, name)); failed != nil {
			if link, ok := errors.AsType[*os.LinkError](failed); ok {
				failed = link.Err // without the full name
			}
			err = errors.Join(err, fmt.Errorf("cannot move %s to the folder %q: %w", dropfolder.ShortName(f.Path),
				dropfolder.Done, failed))
		}
	}
	return err
}

// makeFolder creates a subfolder of the inbox if it is missing. It gets the inbox's permissions regardless of
// the umask, so that the other signers can move files into it too.
func makeFolder(root *os.Root, name string) error {
	inbox, err := root.Stat(".")
	if err != nil {
		return err
	}
	if err := root.Mkdir(name, inbox.Mode().Perm()); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	done, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	if info, err := done.Stat(); err == nil && info.IsDir() { // another user might have replaced it
		done.Chmod(inbox.Mode()) //nolint:errcheck // some shared file systems have no permissions.
	}
	return done.Close()
}
