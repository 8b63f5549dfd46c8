package foldersync

import (
	"context"
	"crypto"
	"errors"
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// A Run is one turn of an organisation. It serves for one call of [Run.Sync], [Run.Recover] or [Run.AddNodes], and has
// the state that all procedures share.
type Run struct {
	desk Desk
	user User // desk.User

	dir     *organisationDir
	folder  *SharedFolder
	plan    *nodePlan
	awaited []string
}

// Open reads the organisation's directory and the shared folder.
func Open(desk Desk) (*Run, error) {
	dir, err := openOrganisationDir(desk.Dir)
	if err != nil {
		return nil, err
	}
	plan, err := dir.readPlan()
	if err != nil {
		return nil, err
	}
	folder, err := ReadSharedFolder(desk.Folder, desk.User, desk.Dir)
	if err != nil {
		return nil, err
	}
	return &Run{desk: desk, user: desk.User, dir: dir, folder: folder, plan: plan}, nil
}

// A Request holds the arguments of [Run.Sync]. Its functions are called only by a step that needs their results,
// because the user may repeat a command line whose files no longer exist.
type Request struct {
	// Fingerprint chooses the draft to sign. If it is empty, the user is asked when a signature is due.
	Fingerprint string
	// Founders, if not empty, asks for a founding draft with these organisations.
	Founders []string
	// Terms returns the terms of that draft. A quorum of 0 selects the default.
	Terms func() (founding.Terms, error)
	// AdminPorts returns the admin ports of the nodes that are set up.
	AdminPorts func() (founding.Admin, error)
}

func (r Request) isDrafting() bool { return len(r.Founders) > 0 }

// Sync takes the next steps of a founding, of joining, or of a change, whichever the organisation is in.
func (r *Run) Sync(ctx context.Context, request Request) error {
	signedDraft, err := r.publishOwnFiles()
	if err != nil {
		return err
	}

	switch {
	case r.dir.hasNetwork():
		return advanceChange(ctx, r, request.Fingerprint, signedDraft)
	case !request.isDrafting() && r.isJoining(signedDraft):
		return advanceJoin(ctx, r, request)
	default:
		return advanceFounding(ctx, r, request, signedDraft)
	}
}

// Awaited returns what a later run needs. It is empty if the procedure is complete.
func (r *Run) Awaited() []string { return r.awaited }

// givenKeysOrRoot returns the keys that the user has named, or else the root key if the directory has it.
func (r *Run) givenKeysOrRoot() KeyList {
	if given := r.desk.Keys.Given(); !given.isEmpty() {
		return given
	}
	return KeyList{Files: r.dir.rootKeyFiles()}
}

// signWith signs a statement with every key of list. basis must authorise the keys.
func (r *Run) signWith(ctx context.Context, list KeyList, basis *signers.Basis, e *envelope.Envelope) error {
	return r.desk.Keys.Each(ctx, list, func(name string, key crypto.Signer) error {
		return signers.Sign(basis, e, name, key)
	})
}

// publishOwnFiles publishes those of the organisation's files that the folder lacks, so that deleting them from the
// folder only causes a delay. A file that fails does not hold back the others. It returns the founding draft that the
// organisation has signed, or nil.
func (r *Run) publishOwnFiles() (*founding.Draft, error) {
	var failures []error
	signedDraft, err := r.publishSignedFounding()
	if err != nil {
		failures = append(failures, err)
	}
	for _, path := range r.dir.memberFiles() {
		if err := r.folder.PublishMember(path); err != nil {
			failures = append(failures, err)
		}
	}
	failures = append(failures, r.folder.publishAddresses(r.dir), r.publishPlan())
	return signedDraft, errors.Join(failures...)
}

// await notes what a later run needs, such as "the signature of institute".
func (r *Run) await(what ...string) {
	for _, item := range what {
		if !slices.Contains(r.awaited, item) {
			r.awaited = append(r.awaited, item)
		}
	}
}

// The answers to a run's questions.
const (
	SignOwn       statement.Answer = "yes"
	RevokeGateway statement.Answer = "revoke-gateway"
)

// signingQuestion asks whether to sign what this run has drafted and shown.
func (r *Run) signingQuestion() statement.Question {
	return statement.Question{Answer: SignOwn, Text: "the draft above will be signed for " + r.dir.organisation()}
}

// askToSign reports whether the user agrees to sign what this run has drafted and shown. Such a draft has not been in
// the folder, so there is no fingerprint to compare.
func (r *Run) askToSign(others ...statement.Question) (bool, error) {
	if r.givenKeysOrRoot().isEmpty() {
		r.await("your signature: give the root key with --key or --signer")
		return false, nil
	}
	agreed, err := r.desk.Agrees(append(others, r.signingQuestion()))
	if !agreed {
		r.await("your signature")
	}
	return agreed, err
}

// publishPlan publishes what the organisation has signed for its plan.
func (r *Run) publishPlan() error {
	for _, signed := range r.plan.Statements {
		if err := r.folder.publish(r.dir.organisation()+"-node.dsse", signed); err != nil {
			return err
		}
	}
	if r.plan.Change == nil {
		return nil
	}
	return r.folder.publish(r.dir.organisation()+".dsse", r.plan.Change)
}
