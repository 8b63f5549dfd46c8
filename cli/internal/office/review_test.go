package office

import (
	"bytes"
	"encoding/hex"
	"encoding/pem"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lacre-metrology/lacre/internal/review/dropfolder"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// saved puts the draft of a review into the inbox, and returns its file and its fingerprint.
func (e *examiner) saved(review answer) (file, digits string) {
	e.t.Helper()
	before := e.inboxFiles()
	page := e.do("Put in the inbox", review.path, "action=save", "key=0")
	file = slices.DeleteFunc(e.inboxFiles(), func(f string) bool { return slices.Contains(before, f) })[0]
	b, err := batch.Read(file)
	check(e.t, err)
	digits = fingerprint.Of(b.Digest())
	if !strings.Contains(page.body, digits) {
		e.t.Fatalf("the author does not see the fingerprint %s", digits)
	}
	return file, digits
}

func TestSignsTheBytesThatWereShown(t *testing.T) {
	inbox := t.TempDir()
	author, signer := start(t, inbox), start(t, inbox)
	file, fingerprint := author.saved(author.registration("shown"))
	review := signer.firstInInbox()
	other, otherFingerprint := author.saved(author.registration("exchanged"))
	check(t, os.Rename(other, file))

	signer.do("not the fingerprint", review.path, "action=sign", "key=0", "fingerprint="+otherFingerprint)
	signer.do(recorded, review.path, "action=sign", "key=0", "fingerprint="+fingerprint)
	signer.do("In service", "meter/shown")
	signer.do("not registered", "meter/exchanged")
}

func TestLaterSignerMustTypeTheFingerprint(t *testing.T) {
	inbox := t.TempDir()
	author, signer := start(t, inbox), start(t, inbox)
	file, fingerprint := author.saved(author.registration("confirmed"))
	b, notes, err := batch.ReadNoted(file)
	check(t, err)
	// A forger would like the page to spell the fingerprint: in the names of files, or in its unsigned notes.
	content, err := os.ReadFile(file)
	check(t, err)
	check(t, os.Remove(file))
	digits := strings.ReplaceAll(fingerprint, " ", "")
	check(t, os.WriteFile(filepath.Join(inbox, digits+".json"),
		bytes.ReplaceAll(content, []byte(notes[0].AsOf), []byte(fingerprint)), 0o600))
	check(t, os.WriteFile(filepath.Join(inbox, "a "+digits[:20]), content, 0o600))
	check(t, os.WriteFile(filepath.Join(inbox, "b "+digits[20:]), nil, 0o600))

	review := signer.firstInInbox()
	if seen := signer.seen.String(); strings.Contains(seen, digits[:20]) || strings.Contains(seen, digits[20:]) {
		t.Error("the names of two files give away the fingerprint")
	}
	signer.do("Enter the 40 digits", review.path, "action=sign", "key=0")
	signer.do("Enter the 40 digits", review.path, "action=sign", "key=0", "fingerprint="+digits[:39])
	signer.do("not the fingerprint", review.path, "action=sign", "key=0", "fingerprint="+strings.Repeat("1", 40))
	signer.do("Enter the 40 digits", review.path, "action=redraft", "key=0")
	for _, secret := range []string{fingerprint, digits, b.Digest().String()[:8]} {
		if strings.Contains(signer.seen.String(), secret) {
			t.Errorf("the pages give away %s", secret)
		}
	}
	if files := signer.inboxFiles(); len(files) != 1 {
		t.Errorf("the inbox has %q", files)
	}
	signer.do(recorded, review.path, "action=sign", "key=0", "fingerprint="+digits)
}

func TestRedraftOfSignedStatementsHasAFingerprintField(t *testing.T) {
	inbox := t.TempDir()
	author, signer := start(t, inbox), start(t, inbox)
	author.do("Signed", author.registration("late").path, "action=sign", "key=0", "hold=on")
	review := signer.firstInInbox()
	author.do(recorded, author.registration("late").path, "action=sign", "key=0")
	if page := signer.do(`id="redraft"`, review.path, "action=submit"); !strings.Contains(page.body, `id="fingerprint"`) {
		t.Errorf("the page offers to draft again, but has no field for the fingerprint:\n%s", page.body)
	}
}

func TestPossibleMistakesMustBeConfirmed(t *testing.T) {
	e := start(t, t.TempDir())
	review := e.registration("odd", "until=2072-01-01")
	e.do("Confirm that you have checked", review.path, "action=sign", "key=0")
	e.do(recorded, review.path, "action=sign", "key=0", "intended=on")
}

func TestConfirmationCoversOnlyTheQuestionsShown(t *testing.T) {
	e := start(t, t.TempDir())
	sign := []string{"action=sign", "key=0", "intended=on"}
	e.do(recorded, e.registration("asked-b", "certificate=C/asked").path, sign...)
	review := e.registration("asked-c", "certificate=C/asked")
	e.do("also given for meter asked-b", review.path)
	e.do(recorded, e.registration("asked-a", "certificate=C/asked").path, sign...)

	review = e.do("Not signed", review.path, sign...) // still one question, but a different one
	e.do("also given for meter asked-a", review.path)
	e.do(recorded, review.path, sign...)
}

func TestHoldSurvivesAFault(t *testing.T) {
	e := start(t, t.TempDir())
	review := e.registration("held")
	e.do(`name="hold">`, review.path)
	e.do(`name="hold" checked>`, review.path, "action=sign", "key=9", "hold=on")
}

func TestPassphraseIsAskedEachTimeAndNeverKept(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	const passphrase = "correct horse battery"
	n := network(t)
	if _, err := KeyFile(n.KeyPath(devnet.NotifiedBody), false); err == nil {
		t.Error("a key without a passphrase is accepted outside a development network")
	}
	private, err := os.ReadFile(n.KeyPath(devnet.NotifiedBody))
	check(t, err)
	encrypted, err := statement.Encrypt(private, passphrase)
	check(t, err)
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "key.age"), encrypted, 0o600))
	key, err := KeyFile(filepath.Join(dir, "key.age"), false)
	check(t, err)
	var logged bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	e := start(t, filepath.Join(dir, "inbox"), key)
	t.Setenv("TMPDIR", dir)

	review := e.registration("locked")
	e.do("passphrase is missing or incorrect", review.path, "action=sign", "key=0", "passphrase="+passphrase+"?")
	e.do(recorded, review.path, "action=sign", "key=0", "passphrase="+passphrase)
	review = e.do("Review", "form/suspend", "meter=locked")
	e.do("passphrase is missing or incorrect", review.path, "action=sign", "key=0")

	left := e.seen.String() + logged.String()
	for _, line := range strings.Split(string(encrypted), "\n")[1:3] {
		if strings.Contains(left, line) {
			t.Error("the key's file reached the browser or the log")
		}
	}
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		left += string(content)
		return err
	}))
	block, _ := pem.Decode(private)
	seed := block.Bytes[len(block.Bytes)-32:]
	for _, secret := range []string{passphrase, strings.Split(string(private), "\n")[1], hex.EncodeToString(seed)} {
		if strings.Contains(left, secret) {
			t.Errorf("%q is in a page, the log or a file", secret)
		}
	}
}

func TestPINGoesOnlyToTheSignersEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pin")
	e := start(t, t.TempDir(), KeyProgram("card",
		`read -r _; echo "$PKCS11_PIN $*" >>`+file+`; echo error no card # secret command line`, io.Discard))
	review := e.registration("carded")
	e.do("no card", review.path, "action=sign", "key=0", "passphrase=pin-4711")
	e.do("no card", review.path, "action=sign", "key=0")
	got, err := os.ReadFile(file)
	if err != nil || string(got) != "pin-4711 \n \n" {
		t.Errorf("the signer got %q: %v", got, err)
	}
	if seen := e.seen.String(); strings.Contains(seen, "pin-4711") || strings.Contains(seen, "secret command line") {
		t.Error("the PIN or the signer's command line reached the browser")
	}
}

func TestRefusedKeyLeavesNoSignature(t *testing.T) {
	n := network(t)
	var keys []Key
	for _, owner := range []string{devnet.Manufacturer, devnet.NotifiedBody} {
		key, err := KeyFile(n.KeyPath(owner), true)
		check(t, err)
		keys = append(keys, key)
	}
	e := start(t, t.TempDir(), keys...)
	review := e.registration("second-try")
	e.do("NOT_AUTHORISED", review.path, "action=sign", "key=0")
	e.do("Choose one of the options", review.path, "action=sign", "key=2")
	e.do(recorded, review.path, "action=sign", "key=1")
}

func TestInterruptedBatchCanBeResumed(t *testing.T) {
	e := start(t, t.TempDir())
	var both batch.Batch
	for _, id := range []string{"part-1", "part-2"} {
		e.do("Signed", e.registration(id).path, "action=sign", "key=0", "hold=on")
		b, err := batch.Read(e.inboxFiles()[0])
		check(t, err)
		check(t, os.Remove(e.inboxFiles()[0]))
		both = append(both, b...)
	}
	file, err := both.Encode()
	check(t, err)
	check(t, e.save(file, ".dsse"))
	_, err = e.Desk.SubmitAll(t.Context(), both[:1], false)
	check(t, err)

	review := e.firstInInbox()
	e.do(`data-state="ready"`, review.path)
	e.do(recorded, review.path, "action=submit")
	e.do("In service", "meter/part-2")
}

func TestInboxWithstandsItsFiles(t *testing.T) {
	e := start(t, t.TempDir())
	at := func(name string) string { return filepath.Join(e.Inbox, name) }
	e.do("Signed", e.registration("crowded").path, "action=sign", "key=0", "hold=on")
	file := e.inboxFiles()[0]
	b, err := batch.Read(file)
	check(t, err)
	b[0].Signatures[0].Sig[0]++
	forged, err := b.Encode()
	check(t, err)
	check(t, os.WriteFile(at("!forged.dsse"), forged, 0o600))
	check(t, os.Symlink(filepath.Base(file), at("link")))
	check(t, syscall.Mkfifo(at("pipe"), 0o600))
	check(t, os.WriteFile(at("<b>note"), []byte("private words"), 0o600))
	check(t, os.WriteFile(at("large"), nil, 0o600))
	check(t, os.Truncate(at("large"), batch.MaxFileBytes+1))
	for _, want := range []string{"link</code>: is a link", "pipe</code>: is a link", "large</code>: is too large",
		"<b>note</code>: contains no statement"} {
		if page := e.do(want, "inbox"); strings.Contains(page.body, "<b>") || strings.Contains(page.body, "private words") {
			t.Errorf("a file's name or content is in the page:\n%s", page.body)
		}
	}
	review := e.firstInInbox()
	e.do("the signatures in !forged.dsse were left out", review.path)
	e.do(recorded, review.path, "action=submit")
	e.do("No statement is waiting", "inbox")
}

func TestFinishedFilesMoveToASharedFolder(t *testing.T) {
	e := start(t, t.TempDir())
	check(t, os.Chmod(e.Inbox, 0o777))
	file, _ := e.saved(e.registration("aside"))
	check(t, os.Rename(file, filepath.Join(e.Inbox, strings.Repeat("7", 250)+".json")))
	review, done := e.firstInInbox(), filepath.Join(e.Inbox, dropfolder.Done)

	check(t, os.WriteFile(done, nil, 0o600))
	if page := e.do("cannot move", review.path, "action=aside", "key=0"); strings.Contains(page.body, "7777777777") {
		t.Errorf("the error shows the file's full name:\n%s", page.body)
	}
	check(t, os.Remove(done))
	e.do("No statement is waiting", review.path, "action=aside", "key=0")
	info, err := os.Stat(done)
	check(t, err)
	if info.Mode().Perm() != 0o777 {
		t.Errorf("the folder of finished files has mode %v, unlike the inbox", info.Mode())
	}
}

func TestShelfIsBounded(t *testing.T) {
	for _, c := range []struct{ bytes, want int }{{1, shelfSize}, {shelfBytes / 3, 3}, {shelfBytes + 1, 1}} {
		var s shelf[*review]
		var last string
		for range 2 * shelfSize {
			last = s.put(&review{bytes: c.bytes})
		}
		if _, err := s.get(last); err != nil || len(s.values) != c.want {
			t.Errorf("%d reviews of %d bytes are kept, want %d with the last one: %v", len(s.values), c.bytes, c.want, err)
		}
	}
}

func FuzzParseStatements(f *testing.F) {
	f.Add([]byte(`{"payloadType":"x","payload":"AA==","signatures":[],"ledger":{"as_of":"x"}}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		if b, _, why := parseStatements(content, ""); why == "" || b != nil {
			t.Error("a statement is accepted for no network")
		}
	})
}
