package store

import (
	"context"
	"database/sql"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// droppedReason is the reason of the objection to the measurements that a recovery dropped.
const droppedReason = "droppedByRecovery"

// Configurations returns the stored network configurations, oldest first. Their envelopes have no signatures.
func (s *Store) Configurations(ctx context.Context) ([]governance.Configuration, error) {
	stated, err := s.life(ctx, "payload_type", record.TypeNetworkConfig)
	if err != nil {
		return nil, err
	}
	var list []governance.Configuration
	for _, st := range stated {
		message := new(recordv1.NetworkConfig)
		if err := record.Decode(st.Envelope.Payload, record.MaxBytes, message); err != nil {
			return nil, refused("the configuration in record %d: %w", st.Index, err)
		}
		list = append(list, governance.Configuration{Message: message, Envelope: st.Envelope,
			Digest: st.Envelope.Digest(), Index: st.Index})
	}
	return list, nil
}

// A Loss is the end of the database that a recovery has dropped.
type Loss struct {
	From     uint64 // the first dropped record
	Recovery governance.Configuration
}

// Abandon contests every measurement that a recovery dropped, and announces that in the change feed. The recovered
// ledger reuses their record numbers, so the database cannot continue: after a success, Abandon and every later Open
// return a *RefusedError.
func (s *Store) Abandon(ctx context.Context, loss Loss) error {
	const why = "a recovery dropped this record from the ledger"
	recovery := loss.Recovery
	dropped := receipt.Span{From: int64(loss.From), Until: always.Until}
	err := s.transact(ctx, func() error {
		if err := s.release(ctx); err != nil {
			return err
		}
		if err := s.holdCorrections(ctx, loss.From); err != nil {
			return err
		}

		// The recovery's own record number is taken, and consumers may have passed it.
		var cursor int64
		err := s.conn.QueryRowContext(ctx, `SELECT max(n) + 1 FROM (SELECT max(cursor) AS n FROM changes
			UNION ALL SELECT max(cursor) FROM consumers UNION ALL SELECT max(record) FROM statements
			UNION ALL SELECT dropped_through FROM mirror) used`).Scan(&cursor)
		if err != nil {
			return err
		}
		cursor = max(cursor, dropped.From)
		e := recovery.Envelope
		err = s.exec(ctx, "INSERT INTO statements VALUES ($1, $2, $3, $4, NULL, NULL, $5, $6, $7, $8)", cursor,
			s.dialect.time(max(s.AsOfUnixNano, recovery.Message.GetHeader().GetIssuedAtUnixNano())), kindOf(e),
			record.SubjectNetwork, "a recovery dropped records from the ledger", e.Digest().String(), e.PayloadType,
			e.Payload)
		if err != nil {
			return err
		}

		modules, err := s.texts(ctx, "SELECT DISTINCT module FROM approvals")
		if err != nil {
			return err
		}
		row := rangeRow{objection{statement: cursor, reason: droppedReason, effect: "contested", why: why},
			[3]receipt.Span{dropped, always, always}}
		for _, module := range modules {
			if err := s.insertRange(ctx, "module", module, row); err != nil {
				return err
			}
		}
		return s.exec(ctx, "INSERT INTO changes VALUES ($1, 'statement')", cursor)
	})
	if err != nil {
		return err
	}
	return abandonedError(dropped.From)
}

// checkNotAbandoned returns a *RefusedError if Abandon has marked the database.
func (s *Store) checkNotAbandoned(ctx context.Context) error {
	var from sql.NullInt64
	err := s.conn.QueryRowContext(ctx, "SELECT min(from_record) FROM objections WHERE reason = $1",
		droppedReason).Scan(&from)
	if err != nil || !from.Valid {
		return err
	}
	return abandonedError(from.Int64)
}

func abandonedError(firstDropped int64) error {
	return remedy.With(refused("a recovery dropped the records from %d on, and their measurements in this database "+
		"are now contested", firstDropped), "let your jobs read the change feed, keep the database as evidence, and "+
		"start the mirror with a new one (docs/operate/mirror.md#after-a-recovery)")
}
