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
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file rules out conflicts with only an approval service, which names the newest statement on each subject.
//
// Source: docs/adr/0057-how-old-parameters-are-corrected.md.

const (
	// metersPerPage is the largest page of ApprovalService.ListMeters.
	metersPerPage = 1000
	// probesAtOnce bounds the concurrent calls to an approval service.
	probesAtOnce = 16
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
	probes, doubts, err := probesFor(messages)
	if err != nil {
		return found, err
	}
	err = d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		found, err = runProbes(ctx, client, probes)
		if err == nil && found == noRivals && doubts {
			found, err = rivalsOfDoubts(ctx, client)
		}
		return err
	})
	return found, err
}

// probesFor returns the probes for the parameters and corrections among messages, and reports whether there are doubts.
func probesFor(messages []proto.Message) (probes []probe, doubts bool, _ error) {
	versions := make(map[string]bool) // by digest
	// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus, MeterKeyRollover,
	// MeterReverification, NationalTable: see mayConflict.
	for _, m := range messages {
		switch m := m.(type) {
		case *recordv1.Doubt:
			doubts = true
		case *recordv1.MeterParameters:
			versions[string(envelopeOf(m).Digest().Bytes())] = true
			if role, _ := roleOf(m.GetReason()); role == "" { // otherwise the ledger orders the correction that comes with it
				probes = append(probes, neverCorrected(m.GetMeterId()))
			}
		case *recordv1.Correction:
			wrong, err := correctedBy(m)
			if err != nil {
				return nil, false, err
			}
			p := probe{subject: record.SubjectMeter(m.GetMeterId()), newest: wrong.Digest(), otherwise: rivalsPossible}
			if versions[string(m.GetParameters())] {
				p = probe{subject: record.SubjectDoubt(record.SubjectStatement(wrong.Digest())), otherwise: rivalDoubt}
			}
			probes = append(probes, p)
		}
	}
	return probes, doubts, nil
}

func neverCorrected(meter string) probe {
	return probe{subject: record.SubjectCorrection(meter), otherwise: rivalsPossible}
}

// rivalsOfDoubts looks for a correction of any meter, because a doubt about a statement does not name its meter. It
// gives up on a network with more than one page of meters.
func rivalsOfDoubts(ctx context.Context, client approvalv1.ApprovalServiceClient) (rivals, error) {
	page, err := client.ListMeters(ctx, &approvalv1.ListMetersRequest{PageSize: metersPerPage})
	if err != nil || page.GetNextPageToken() != "" {
		return rivalsPossible, err
	}
	var probes []probe
	for _, meter := range page.GetMeters() {
		probes = append(probes, neverCorrected(meter.GetMeterId()))
	}
	return runProbes(ctx, client, probes)
}

// runProbes returns the worst result among the probes.
func runProbes(ctx context.Context, client approvalv1.ApprovalServiceClient, probes []probe) (rivals, error) {
	if len(probes) == 0 {
		return noRivals, nil
	}
	results := make([]rivals, len(probes))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(probesAtOnce)
	for i, p := range probes {
		group.Go(func() error {
			place, err := statement.PlaceOf(ctx, client, p.subject)
			if place.Predecessor != p.newest {
				results[i] = p.otherwise
			}
			return err
		})
	}
	err := group.Wait()
	return slices.Max(results), err
}
