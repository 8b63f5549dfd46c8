package operator

import (
	"context"
	"crypto"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/review/dropfolder"
	"github.com/lacre-metrology/lacre/internal/settings/lastsync"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// This file connects the protocol of the shared folder to the command line.

// newSyncDesk returns the desk of the organisation whose directory target names.
func newSyncDesk(a *base.App, target *base.Target, folderPath string, keys base.Signing,
	answers statements.Answered) foldersync.Desk {
	return foldersync.Desk{
		Dir:     target.Dir,
		Folder:  diskFolder{a, folderPath},
		Ledger:  targetLedger{target},
		Nodes:   targetNodes{target},
		Keys:    flagKeys{a, keys},
		User:    a,
		Agrees:  operatorUser{a, answers}.agrees,
		Display: printedDisplay{a, target},
	}
}

// An operatorUser answers questions at a terminal or with flags.
type operatorUser struct {
	*base.App
	answers statements.Answered
}

// agrees implements [foldersync.Desk.Agrees].
func (u operatorUser) agrees(questions []statement.Question) (bool, error) {
	err := u.answers.Ask(u.App, questions...)
	if refusal, ok := errors.AsType[*base.ExitError](err); ok && refusal.Code == base.ExitUsage && u.OnTerminal() {
		return false, nil // the user was asked, and declined
	}
	return err == nil, err
}

// rememberAwaited records what a run awaits, for "lacre status". It writes nothing to a directory without nodes, such
// as the medium with a root key.
func rememberAwaited(a *base.App, dir, folderPath string, lost, awaited []string) {
	if _, err := os.Stat(founding.NodeDir(dir, "")); err != nil {
		return
	}
	folder, err := filepath.Abs(folderPath)
	if err == nil {
		err = lastsync.Record(dir, lastsync.Unfinished{At: time.Now(), Folder: folder, Lost: lost, Awaited: awaited})
	}
	if err != nil {
		a.Say(warn.Operation+"\"lacre status\" will not know the outcome of this command: %v", err)
	}
}

// diskFolder implements [foldersync.Folder] with a directory.
type diskFolder struct {
	app  *base.App
	path string
}

func (f diskFolder) Path() string { return f.path }

func (f diskFolder) Read(maxFileBytes, maxTotalBytes int64, visit func(string, []byte, bool)) error {
	return dropfolder.Read(f.path, maxFileBytes, maxTotalBytes, func(name string, content []byte, why dropfolder.Skip) {
		visit(dropfolder.ShortName(name), content, why == "")
	})
}

func (f diskFolder) Create(name string, content []byte) error {
	return f.app.CreateFile(freeName(f.path, name), content)
}

// freeName returns a path for a new file in a shared folder. The name gets a random prefix if it is taken.
func freeName(folder, name string) string {
	if _, err := os.Lstat(filepath.Join(folder, name)); err == nil {
		name = strings.ToLower(rand.Text()[:8]) + "-" + name
	}
	return filepath.Join(folder, name)
}

// targetLedger implements [foldersync.Ledger]. The target supplies Limit and Unreached.
type targetLedger struct{ *base.Target }

func (l targetLedger) Read(ctx context.Context) (*follower.Snapshot, []founding.Registered, error) {
	// The snapshot is read first, so that the list of nodes is no older.
	snapshot, err := l.History().Certified(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	registered, err := askLedger(ctx, l.Target)
	return snapshot, registered, err
}

func (l targetLedger) Submit(ctx context.Context, signed *envelope.Envelope) error {
	_, err := l.Desk(nil).Submit(ctx, signed)
	return err
}

func (l targetLedger) SubmitToReplica(ctx context.Context, signed *envelope.Envelope) error {
	_, err := submitAsNode(ctx, l.Target, signed)
	return err
}

func (l targetLedger) At(dir string) foldersync.Ledger {
	return targetLedger{&base.Target{Dir: dir, Patience: l.Patience}}
}

// targetNodes implements [foldersync.Nodes].
type targetNodes struct{ target *base.Target }

func (n targetNodes) Answers(ctx context.Context, address, spki string) bool {
	return provesKey(ctx, n.target, address, spki)
}

func (n targetNodes) Modules(ctx context.Context, address, spki string) (map[string]string, error) {
	key, err := digest.Parse(spki)
	if err != nil {
		return nil, err
	}
	modules := make(map[string]string)
	list := func(ctx context.Context, connection grpc.ClientConnInterface) error {
		client := computev1.NewComputeServiceClient(connection)
		response, err := client.ListAlgorithms(ctx, &computev1.ListAlgorithmsRequest{})
		for _, module := range response.GetAlgorithms() {
			modules[string(module.GetAlgorithm())] = module.GetName()
		}
		return err
	}
	return modules, n.target.CallAt(ctx, address, identity.SPKI(key), nil, list)
}

func (n targetNodes) WaitReady(ctx context.Context, nodeID string) error {
	network, err := netdir.Load(n.target.Dir)
	if err != nil {
		return err
	}
	return network.WaitAble(ctx, nodeID)
}

func (n targetNodes) CallOwn(ctx context.Context, address string, own *identity.Node,
	use func(context.Context, grpc.ClientConnInterface) error) error {
	return n.target.CallAt(ctx, address, own.SPKI(), own, use)
}

// flagKeys implements [foldersync.Keys] with --key, --signer and --passphrase-file.
type flagKeys struct {
	app   *base.App
	given base.Signing
}

func (k flagKeys) Given() foldersync.KeyList {
	return foldersync.KeyList{Files: k.given.Keys, Programs: k.given.Programs}
}

func (k flagKeys) Each(ctx context.Context, list foldersync.KeyList, use func(string, crypto.Signer) error) error {
	signing := k.given // for its passphrase file
	signing.Keys = list.Files
	signing.Programs = list.Programs
	return signing.Each(ctx, k.app, use)
}

func (k flagKeys) Open(path string) (crypto.Signer, error) { return k.app.OpenKey(path, "") }

// printedDisplay implements [foldersync.Display].
type printedDisplay struct {
	app    *base.App
	target *base.Target
}

func (d printedDisplay) Founding(draft *founding.Draft) error { return printDraft(d.app, draft) }

func (d printedDisplay) Installed(book *founding.Book, report *founding.Report) error {
	return printJoined(d.app, d.target.Dir, book, report)
}

func (d printedDisplay) Change(ctx context.Context, change *envelope.Envelope, inForce *signers.Basis,
	notes ...*batch.Note) error {
	return showChange(ctx, d.app, change, inForce, "", notes...)
}

func (d printedDisplay) ChangeWithEffects(ctx context.Context, change *envelope.Envelope) error {
	desk := statements.NewDesk(d.app, d.target, statements.Answered{})
	desk.Authority.Online = true
	certified, ledgerErr := desk.Signers(ctx, change)
	warnOfLossIn(ctx, d.app, d.target, change, certified)
	showErr := d.Change(ctx, change, certified)
	return errors.Join(ledgerErr, showErr)
}

func (d printedDisplay) NodeStatement(ctx context.Context, draft *envelope.Envelope) {
	d.app.Say("%s", escape.Block(strings.TrimSpace(drafting.Brief(ctx, draft, nil))))
}

func (d printedDisplay) Losses(ctx context.Context, inForce *state.Config, next *recordv1.NetworkConfig) {
	causes, err := lossesOnLedger(ctx, d.target, inForce, next)
	warnOfLoss(d.app, causes, err)
}

func (d printedDisplay) Learnt(lesson *founding.Lesson) error { return printLesson(d.app, lesson) }
