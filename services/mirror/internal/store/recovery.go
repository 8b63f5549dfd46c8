package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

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

// Abandon contests every measurement that a recovery dropped, or whose use depended on a dropped statement, and
// announces that in the change feed. The recovered ledger reuses the dropped record numbers, so the database cannot
// continue: after a success, Abandon and every later Open return a *RefusedError.
func (s *Store) Abandon(ctx context.Context, loss Loss) error {
	const why = "a recovery dropped this record from the ledger"
	recovery := loss.Recovery
	dropped := receipt.Span{From: int64(loss.From), Until: always.Until}
	err := s.transact(ctx, func() error {
		if err := s.release(ctx); err != nil {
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

		if err := s.contestCorrected(ctx, dropped.From, cursor); err != nil {
			return err
		}
		if err := s.restoreLifted(ctx, dropped.From); err != nil {
			return err
		}
		if err := s.holdCorrections(ctx, loss.From); err != nil {
			return err
		}
		return s.exec(ctx, "INSERT INTO changes VALUES ($1, 'statement')", cursor)
	})
	if err != nil {
		return err
	}
	return abandonedError(dropped.From)
}

// contestCorrected contests the kept measurements that a dropped correction left usable. A job may have judged them
// by the corrected site, and the mirror cannot tell whether it has. statement is the record of the recovery.
func (s *Store) contestCorrected(ctx context.Context, firstDropped, statement int64) error {
	return s.exec(ctx, `INSERT INTO objections
		(statement, meter, reason, effect, why, from_record, until_record, from_ns, until_ns)
		SELECT DISTINCT CAST($1 AS BIGINT), meter, 'correctionDropped', 'contested',
			'a recovery dropped a correction of these parameters', 0, CAST($2 AS BIGINT), from_ns, until_ns
		FROM objections WHERE reason = $3 AND effect = 'caveat' AND statement >= $2`,
		statement, firstDropped, string(receipt.ParametersCorrected))
}

// restoreLifted raises again the objections to kept measurements that dropped statements lifted.
func (s *Store) restoreLifted(ctx context.Context, firstDropped int64) error {
	for _, kind := range []struct{ column, table string }{{"meter", "parameters"}, {"module", "approvals"}} {
		ids, err := s.texts(ctx, fmt.Sprintf(`SELECT DISTINCT %[1]s FROM statements
			WHERE record >= $1 AND %[1]s IN (SELECT %[1]s FROM %[2]s WHERE record < $1)`, kind.column, kind.table),
			firstDropped)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if err := s.restoreLiftedOf(ctx, kind.column, id, firstDropped); err != nil {
				return fmt.Errorf("restore the objections of %s %s: %w", kind.column, id, err)
			}
		}
	}
	return nil
}

// restoreLiftedOf is like restoreLifted for one meter or module. column is as for assess.
func (s *Store) restoreLiftedOf(ctx context.Context, column, id string, firstDropped int64) error {
	life, err := s.life(ctx, column, id)
	if err != nil {
		return err
	}
	life = slices.DeleteFunc(life, func(st receipt.Stated) bool { return int64(st.Index) >= firstDropped })
	x, err := s.indexOfLife(life)
	if err != nil {
		return err
	}
	set, err := setOf(x, column, id)
	if err != nil {
		return err
	}
	stored, err := s.storedRanges(ctx, column, id)
	if err != nil {
		return err
	}

	for _, lifted := range without(s.rangesOf(set), stored) {
		lifted.spans[records] = lifted.spans[records].And(receipt.Span{Until: firstDropped})
		if lifted.spans[records].Empty() {
			continue
		}
		if err := s.insertRange(ctx, column, id, lifted); err != nil {
			return err
		}
	}
	return nil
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
