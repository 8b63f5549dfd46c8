package drafting

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file rules out conflicts with only an approval service, which names the newest statement on each subject.
//
// Source: docs/adr/0057-how-old-parameters-are-corrected.md.

const (
	// metersPerPage is the largest page of ApprovalService.ListMeters.
	metersPerPage = 1000
	// callsAtOnce bounds the concurrent calls to an approval service.
	callsAtOnce = 16
)

// guardedWithoutReplica is guarded with only an approval service. If that cannot rule out a conflict, only a user who
// chose that service can submit, and gets an [UncheckedError]. cause says why there is no replica.
func (d *Desk) guardedWithoutReplica(ctx context.Context, messages []proto.Message, dryRun bool,
	send func() (uint64, error), cause error) error {
	found, err := d.rivalsOf(ctx, messages)
	switch {
	case err != nil:
		return notCompared(unsent, err)
	case found == rivalDoubt:
		return notCompared(unsent, fmt.Errorf("the corrected statement was put in doubt, and %w", cause))
	case found == rivalsPossible && !d.NoReplica:
		return notCompared(unsent, cause)
	}
	if _, err := send(); err != nil {
		return err
	}

	outcome := unsent
	if !dryRun {
		outcome = sent
		if found, err = d.rivalsOf(ctx, messages); err != nil {
			return &UncheckedError{notCompared(outcome, err)}
		}
	}
	if found != noRivals {
		return &UncheckedError{notCompared(outcome, cause)}
	}
	return nil
}

// rivals classifies the statements that may conflict with a file.
type rivals int

const (
	noRivals rivals = iota
	rivalsPossible
	rivalDoubt // the file continues parameters that have, or had, a doubt
)

// A probe is a subject whose newest statement rules out a conflict.
type probe struct {
	subject   string
	newest    digest.Digest // zero if the subject must have no statement
	otherwise rivals
}

// rivalsOf asks an approval service whether any statement may conflict with the messages.
func (d *Desk) rivalsOf(ctx context.Context, messages []proto.Message) (found rivals, _ error) {
	probes, doubted, err := probesFor(messages)
	if err != nil {
		return found, err
	}
	var subjects []string
	for _, p := range probes {
		subjects = append(subjects, p.subject)
	}

	err = d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		newest, err := newestOn(ctx, client, subjects)
		if err != nil {
			return err
		}
		for i, p := range probes {
			if newest[i] != p.newest {
				found = max(found, p.otherwise)
			}
		}
		if found == noRivals && len(doubted) > 0 {
			found, err = rivalsOfDoubts(ctx, client, doubted)
		}
		return err
	})
	return found, err
}

// probesFor returns the probes for parameters and corrections, and the statements that doubts are about.
func probesFor(messages []proto.Message) (probes []probe, doubted []digest.Digest, _ error) {
	versions := make(map[string]bool) // by digest
	for _, m := range messages {
		// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus,
		// MeterKeyRollover, MeterReverification, NationalTable: see mayConflict.
		switch m := m.(type) {
		case *recordv1.Doubt:
			about, _ := doubtedStatement(m)
			doubted = append(doubted, about)
		case *recordv1.MeterParameters:
			versions[string(envelopeOf(m).Digest().Bytes())] = true
			if role, _ := timeline.RoleOf(m.GetReason()); role != "" {
				continue // the ledger orders the correction that comes with it
			}
			corrections := record.SubjectCorrection(m.GetMeterId())
			probes = append(probes, probe{subject: corrections, otherwise: rivalsPossible})
		case *recordv1.Correction:
			wrong, err := correctedBy(m)
			if err != nil {
				return nil, nil, err
			}
			p := probe{subject: record.SubjectMeter(m.GetMeterId()), newest: wrong.Digest(), otherwise: rivalsPossible}
			if versions[string(m.GetParameters())] {
				p = probe{subject: record.SubjectDoubt(record.SubjectStatement(wrong.Digest())), otherwise: rivalDoubt}
			}
			probes = append(probes, p)
		}
	}
	return probes, doubted, nil
}

// rivalsOfDoubts returns noRivals if each doubted statement is the newest on a meter, so that nothing continues it. A
// doubt does not name its meter, and only the first page of meters is searched.
func rivalsOfDoubts(ctx context.Context, client approvalv1.ApprovalServiceClient,
	doubted []digest.Digest) (rivals, error) {
	page, err := client.ListMeters(ctx, &approvalv1.ListMetersRequest{PageSize: metersPerPage})
	if err != nil {
		return rivalsPossible, err
	}
	var subjects []string
	for _, meter := range page.GetMeters() {
		subjects = append(subjects, record.SubjectMeter(meter.GetMeterId()))
	}
	newest, err := newestOn(ctx, client, subjects)
	if err != nil {
		return rivalsPossible, err
	}
	for _, about := range doubted {
		if !slices.Contains(newest, about) {
			return rivalsPossible, nil
		}
	}
	return noRivals, nil
}

// newestOn returns the digest of the newest statement on each subject, or zero if the subject has none.
func newestOn(ctx context.Context, client approvalv1.ApprovalServiceClient,
	subjects []string) ([]digest.Digest, error) {
	newest := make([]digest.Digest, len(subjects))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(callsAtOnce)
	for i, subject := range subjects {
		group.Go(func() error {
			place, err := statement.PlaceOf(ctx, client, subject)
			newest[i] = place.Predecessor
			return err
		})
	}
	err := group.Wait()
	return newest, err
}
