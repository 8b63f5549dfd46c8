package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// Place returns the position of the next statement on a subject, such as "meter/ID" or "algorithm/SHA-256". Package
// statement needs it to draft that statement.
func (c *Client) Place(ctx context.Context, subject string) (place statement.Place, err error) {
	if err := checkSubject(subject); err != nil {
		return place, err
	}
	err = c.read(ctx, c.present(), func(v *replicaView) error {
		s, err := v.State(ctx)
		if err != nil {
			return err
		}
		last, err := state.LastStatement(s, subject)
		if err != nil {
			return err
		}
		place = statement.Place{NetworkID: v.history.NetworkID, Sequence: last.GetSequence() + 1}
		copy(place.Predecessor[:], last.GetDigest())
		return nil
	})
	return place, err
}

// checkSubject refuses a text that is not a subject.
func checkSubject(subject string) error {
	_, err := state.LastStatement(emptyState{}, subject)
	return err
}

// emptyState is a state without any value.
type emptyState struct{ state.View }

// Get implements state.View.
func (emptyState) Get([]byte) ([]byte, error) { return nil, nil }

// Submit records a signed statement, and returns its index in the log once a replica has proven it. Submitting a
// statement again returns the same index, so after an error that leaves the outcome unknown, repeat the call.
func (c *Client) Submit(ctx context.Context, signed *envelope.Envelope) (index uint64, err error) {
	if len(c.approvers.nodes) == 0 {
		return 0, errors.New("the configuration has no ApprovalServices")
	}
	if signed == nil || len(signed.Signatures) == 0 {
		return 0, reason.New(reason.Unsigned, "the statement has no signature")
	}
	err = c.ask(ctx, &c.approvers, untilTimeout, func(n *node) error {
		response, err := statement.Submit(ctx, approvalv1.NewApprovalServiceClient(n), signed)
		if err != nil {
			return err
		}
		index = response.GetIndex()
		return c.proveStatement(ctx, index, signed.Digest())
	})
	if err != nil {
		return 0, err
	}
	return index, nil
}

// proveStatement checks that the certified ledger has a statement at an index.
func (c *Client) proveStatement(ctx context.Context, index uint64, want digest.Digest) error {
	var leaf []byte
	err := c.read(ctx, view.History(), func(v *replicaView) (err error) {
		if v.Ledger.Head.Size <= index {
			return view.Behind("it lacks record %d", index)
		}
		leaf, _, err = v.Ledger.Record(ctx, index)
		return err
	})
	if err != nil {
		return fmt.Errorf("it reports the statement as record %d, which no replica proves: %w", index, err)
	}
	r, err := record.Parse(leaf)
	if err != nil || r.GetStatement() == nil || record.ToEnvelope(r.GetStatement()).Digest() != want {
		return fmt.Errorf("it reports the statement as record %d, but the ledger has another record there", index)
	}
	return nil
}

// Statements returns every statement on a subject in ledger order.
func (c *Client) Statements(ctx context.Context, subject string) (list []receipt.Stated, err error) {
	if err := checkSubject(subject); err != nil {
		return nil, err
	}
	err = c.read(ctx, c.present(), func(v *replicaView) error {
		chronicle := history.NewChronicle(history.NoRecord, subject)
		s, err := v.State(ctx, chronicle)
		if err != nil {
			return err
		}
		list = chronicle.On(subject, s.Head().Height)
		return nil
	})
	return list, err
}

// Meter is a registered meter.
type Meter struct {
	ID       string
	Standing state.MeterStanding // for a capture at the time that Client.AsOf returns
}

// Meters returns every registered meter, sorted by ID.
func (c *Client) Meters(ctx context.Context) ([]Meter, error) {
	return listAll(ctx, c, state.PrefixMeter, func(s state.View, id string, unixNano int64) (Meter, error) {
		meter, err := state.GetMeter(s, id)
		if err != nil {
			return Meter{}, err
		}
		return Meter{ID: id, Standing: state.MeterStandingAt(meter, unixNano)}, nil
	})
}

// Module is a module that has or had an approval.
type Module struct {
	Approval *approval.Approval // the newest one
	Standing state.Standing     // for a capture at the time that Client.AsOf returns
}

// Modules returns every module that has or had an approval, sorted by digest.
func (c *Client) Modules(ctx context.Context) ([]Module, error) {
	return listAll(ctx, c, state.PrefixAlgorithm, func(s state.View, id string, unixNano int64) (Module, error) {
		module, err := digest.Parse(id)
		if err != nil {
			return Module{}, err
		}
		return moduleAt(s, module, unixNano)
	})
}

func moduleAt(s state.View, module digest.Digest, unixNano int64) (Module, error) {
	algorithm, err := state.GetAlgorithm(s, module)
	if err != nil {
		return Module{}, err
	}
	if algorithm == nil {
		return Module{}, reason.New(reason.UnknownAlgorithm, "module %s has no approval on the ledger", module)
	}
	terms, err := approval.ParseAccepted(algorithm.GetApprovalPayload())
	if err != nil {
		return Module{}, fmt.Errorf("the approval of module %s: %w", module, err)
	}
	return Module{Approval: terms, Standing: state.AlgorithmStanding(algorithm, terms, unixNano)}, nil
}

// listAll describes every entry of the register under a prefix.
func listAll[T any](ctx context.Context, c *Client, prefix string,
	describe func(s state.View, id string, unixNano int64) (T, error)) ([]T, error) {
	var all []T
	err := c.read(ctx, c.present(), func(v *replicaView) error {
		s, err := v.State(ctx)
		if err != nil {
			return err
		}
		if err := s.Load(ctx, state.WithPrefix(prefix)); err != nil {
			return err
		}
		all = nil
		for _, id := range s.IDs(prefix) {
			entry, err := describe(s, id, max(v.Ledger.AsOfUnixNano, s.Head().BlockTimeUnixNano))
			if err != nil {
				return err
			}
			all = append(all, entry)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}
