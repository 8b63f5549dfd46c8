package foldersync

import (
	"context"
	"crypto"
	"errors"
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// A Run is one turn of an organisation. It serves for one call of [Run.Sync], [Run.Recover] or [Run.AddNodes].
type Run struct {
	desk    Desk
	user    User
	request Request

	dir     *organisationDir
	folder  *SharedFolder
	plan    *nodePlan
	ledger  *ledgerView // nil until the ledger is read
	learnt  founding.Lesson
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

// A Request is what the user asks of [Run.Sync]. Its functions are called only by a step that needs their results,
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

// Sync takes the next steps of a founding, of joining, or of a change, whichever the organisation is in.
func (s *Run) Sync(ctx context.Context, request Request) error {
	s.request = request
	signedDraft, err := s.publishOwnFiles()
	if err != nil {
		return err
	}

	switch {
	case s.dir.hasNetwork():
		return s.advanceChanges(ctx, signedDraft)
	case len(request.Founders) > 0:
		return s.draftFounding()
	case s.isJoining(signedDraft):
		return s.advanceJoin(ctx)
	default:
		return s.advanceFounding(ctx, signedDraft)
	}
}

// Awaited returns what a later run needs. It is empty if the procedure is complete.
func (s *Run) Awaited() []string { return s.awaited }

// givenKeysOrRoot returns the keys that the user has named, or else the root key if the organisation's directory has it.
func (s *Run) givenKeysOrRoot() KeyList {
	if given := s.desk.Keys.Given(); !given.isEmpty() {
		return given
	}
	return KeyList{Files: s.dir.rootKeyFiles()}
}

// signWith signs a statement with every key of list. basis must authorise the keys.
func (s *Run) signWith(ctx context.Context, list KeyList, basis *signers.Basis, e *envelope.Envelope) error {
	return s.desk.Keys.Each(ctx, list, func(name string, key crypto.Signer) error {
		return signers.Sign(basis, e, name, key)
	})
}

// publishOwnFiles publishes those of the organisation's files that the folder lacks, so that deleting them from the
// folder only causes a delay. A file that fails does not hold back the others. It returns the founding draft that the
// organisation has signed, or nil.
func (s *Run) publishOwnFiles() (*founding.Draft, error) {
	var failures []error
	signedDraft, err := s.publishSignedFounding()
	if err != nil {
		failures = append(failures, err)
	}
	for _, path := range s.dir.memberFiles() {
		if err := s.folder.PublishMember(path); err != nil {
			failures = append(failures, err)
		}
	}
	failures = append(failures, s.folder.publishAddresses(s.dir), s.publishPlan())
	return signedDraft, errors.Join(failures...)
}

// await notes what a later run needs, such as "the signature of institute".
func (s *Run) await(what ...string) {
	for _, item := range what {
		if !slices.Contains(s.awaited, item) {
			s.awaited = append(s.awaited, item)
		}
	}
}
