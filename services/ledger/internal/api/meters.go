package api

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
)

// ListMeters pages through the register, returning each meter's standing and its latest activity.
func (s *Server) ListMeters(ctx context.Context, request *ledgerv1.ListMetersRequest) (*ledgerv1.ListMetersResponse,
	error) {
	if request.GetCount() {
		return s.countMeters(ctx, s.Clock().UnixNano())
	}
	size, err := pageSize(request.GetPageSize())
	if err != nil {
		return nil, err
	}
	at := request.GetAtUnixNano()
	if at == 0 {
		at = s.Clock().UnixNano()
	}
	if wanted := request.GetMeterIds(); len(wanted) > 0 {
		return s.listMeters(ctx, wanted, at)
	}
	from := state.PrefixMeter
	if token := request.GetPageToken(); token != "" {
		id, err := base64.RawURLEncoding.DecodeString(token)
		if err != nil || record.CheckID(string(id)) != nil {
			return nil, reason.New(reason.Malformed, "page token %.32q was not issued by this service", token)
		}
		from = state.MeterKey(string(id))
	}
	var ids []string
	var next string
	if certificates := request.GetCertificates(); len(certificates) > 0 {
		ids, next, err = s.withCertificates(ctx, certificates, from, size, at)
	} else {
		ids, next, err = s.meterIDs(from, size)
	}
	if err != nil {
		return nil, err
	}
	response, err := s.listMeters(ctx, ids, at)
	if err != nil {
		return nil, err
	}
	response.NextPageToken = base64.RawURLEncoding.EncodeToString([]byte(next))
	return response, nil
}

// meterIDs returns the ids of at most size meters starting at a state key, and the next id after them, if any.
func (s *Server) meterIDs(from string, size int) (ids []string, next string, err error) {
	err = s.Store.Scan([]byte(state.PrefixMeter), []byte(from), func(key, _ []byte) bool {
		ids = append(ids, strings.TrimPrefix(string(key), state.PrefixMeter))
		return len(ids) <= size
	})
	if len(ids) > size {
		return ids[:size], ids[size], err
	}
	return ids, "", err
}

// listMeters returns a row for each of the given ids that is registered.
func (s *Server) listMeters(ctx context.Context, ids []string, atUnixNano int64) (*ledgerv1.ListMetersResponse,
	error) {
	if len(ids) > maxPage {
		return nil, reason.New(reason.Malformed, "%d meters at once, at most %d", len(ids), maxPage)
	}
	response := &ledgerv1.ListMetersResponse{}
	parsed := approvals{}
	for _, id := range ids {
		row, err := s.registered(id, atUnixNano, parsed)
		if reason.Of(err) == reason.NotFound {
			continue
		}
		if err != nil {
			return nil, err
		}
		if err := s.addCorrection(ctx, row); err != nil {
			return nil, fmt.Errorf("the corrections of meter %s: %w", id, err)
		}
		response.Meters = append(response.Meters, row.listed)
	}
	certified, err := s.certifiedVisible(ctx)
	if err != nil {
		return nil, err
	}
	response.CertifiedHeight = certified.Block.Height
	return response, nil
}

// approvals holds the modules of one answer's meters by digest, so that each is read and parsed once.
type approvals map[digest.Digest]parsedApproval

type parsedApproval struct {
	state *statev1.Algorithm
	terms *approval.Approval
}

func (a approvals) get(view state.View, id digest.Digest) (_ *statev1.Algorithm, _ *approval.Approval, err error) {
	p := a[id]
	if p.terms == nil {
		if p.state, err = state.GetAlgorithm(view, id); err == nil {
			p.terms, err = approval.ParseAccepted(p.state.GetApprovalPayload())
		}
		a[id] = p
	}
	return p.state, p.terms, err
}

// A meterRow is a row of the register with the state from which it was made.
type meterRow struct {
	listed     *ledgerv1.ListedMeter
	meter      *statev1.Meter
	parameters *claim.Parameters
	terms      *approval.Approval
}

// registered returns a meter's row of the register, as it applies to a capture at the given time.
func (s *Server) registered(id string, atUnixNano int64, parsed approvals) (*meterRow, error) {
	meter, chain, err := s.meter(id)
	if err != nil {
		return nil, err
	}
	pulse, err := state.GetMeterPulse(s.Store, id)
	if err != nil {
		return nil, err
	}
	registration := new(recordv1.MeterRegistration)
	if err := wire.Decode(meter.GetRegistrationPayload(), registration); err != nil {
		return nil, err
	}
	// Reading a statement doubles the cost of a row, and is not needed if the meter has only its registration.
	verification := registration.GetVerification()
	by, err := digest.FromBytes(meter.GetRegistration())
	if len(meter.GetStatements()) > 1 || len(meter.GetCorrected()) > 0 {
		verification, by, err = s.verification(meter, atUnixNano)
	}
	if err != nil {
		return nil, err
	}
	parameters, err := state.ParametersAt(meter, atUnixNano)
	if err != nil {
		return nil, err
	}
	algorithm, terms, err := parsed.get(s.Store, parameters.Algorithm)
	if err != nil {
		return nil, err
	}
	doubted, err := s.doubted(atUnixNano, record.SubjectMeter(id), record.SubjectAlgorithm(parameters.Algorithm),
		record.SubjectStatement(parameters.Statement), record.SubjectStatement(by))
	if err != nil {
		return nil, err
	}
	listed := &ledgerv1.ListedMeter{
		MeterId: id, InService: !meter.GetBarred() && meter.GetDecommissionedAtUnixNano() == 0,
		NewestCounter: chain.GetNewestCounter(), NewestCapturedAtUnixNano: chain.GetNewestCapturedAtUnixNano(),
		HeartbeatAtUnixNano: pulse.GetAtUnixNano(), HeartbeatCounter: pulse.GetNewestCounter(),
		Standing: string(state.MeterStandingAt(meter, atUnixNano)),
		Model:    registration.GetModel(), TypeApproval: registration.GetTypeApproval(),
		Site: parameters.Site, Seal: parameters.Seal, Verification: verification,
		Algorithm: parameters.Algorithm.Bytes(), Module: terms.ModuleName + " " + terms.ModuleVersion,
		ModuleStanding:       string(state.AlgorithmStanding(algorithm, terms, atUnixNano)),
		SampleRateMillihertz: parameters.SampleRateMillihertz, Channels: parameters.Channels,
		NationalTable: parameters.NationalTable, ParametersVersion: parameters.Version,
		ParametersFromUnixNano: parameters.FromUnixNano, ParametersStatement: parameters.Statement.Bytes(), Doubted: doubted,
		Parameters: namedValues(parameters, terms),
	}
	return &meterRow{listed: listed, meter: meter, parameters: parameters, terms: terms}, nil
}

// namedValues returns a module's parameters with the names and units that its approval gives them.
func namedValues(p *claim.Parameters, terms *approval.Approval) (values []*ledgerv1.MeasuredValue) {
	for _, v := range approval.Values(terms.Schema.Parameters, p.Values) {
		values = append(values, valueOf(receipt.Measured{Value: v}))
	}
	return values
}

// addCorrection adds the right values to a row whose parameters a correction has declared wrong. GetMeter omits this
// step, which may have to build the index of statements, because meters and gateways wait for its answer.
func (s *Server) addCorrection(ctx context.Context, row *meterRow) error {
	newest := row.meter.GetLastCorrection()
	if newest == nil {
		return nil
	}
	end, err := epoch.BlockOf(s.Store, newest.GetIndex())
	if err != nil {
		return err
	}
	id := row.listed.GetMeterId()
	places, err := s.chainsOf(ctx, end, record.SubjectMeter(id), record.SubjectCorrection(id))
	if err != nil {
		return err
	}

	var stated []receipt.Stated
	for _, index := range places {
		e, err := s.statement(index)
		if err != nil {
			return err
		}
		stated = append(stated, receipt.Stated{Index: index, Envelope: e})
	}

	right, corrected, err := objections.AsCorrected(row.parameters, stated)
	if err != nil || !corrected {
		return err
	}
	row.listed.Corrected = &ledgerv1.CorrectedParameters{
		Site:                 right.Site,
		Seal:                 right.Seal,
		Parameters:           namedValues(right, row.terms),
		SampleRateMillihertz: right.SampleRateMillihertz,
		NationalTable:        right.NationalTable,
	}
	return nil
}

// doubted reports whether a notified body has stated a doubt that concerns any of the subjects and covers captures at
// the given time.
func (s *Server) doubted(atUnixNano int64, about ...string) (bool, error) {
	for _, subject := range about {
		doubts, err := state.GetDoubts(s.Store, subject)
		if err != nil || state.Covers(doubts.GetSpans(), atUnixNano) {
			return err == nil, err
		}
	}
	return false, nil
}

// verification returns the meter's newest verification that had begun by the given time, with corrections applied,
// and the digest of the statement that gave it. The state holds only the periods, so it reads the statements, newest
// first.
func (s *Server) verification(meter *statev1.Meter, atUnixNano int64) (first *recordv1.Verification, by digest.Digest,
	err error) {
	for _, index := range slices.Backward(meter.GetStatements()) {
		e, err := s.statement(index)
		if err != nil {
			return nil, by, err
		}
		named := e.Digest()
		at := slices.IndexFunc(meter.GetCorrected(), func(c *statev1.Corrected) bool {
			return bytes.Equal(c.GetStatement(), named[:])
		})
		if at >= 0 {
			if e, err = s.statement(meter.GetCorrected()[at].GetIndex()); err != nil {
				return nil, by, err
			}
		}
		m, err := receipt.DecodeOnMeter(e)
		if err != nil {
			return nil, by, err
		}
		given, ok := m.(interface {
			GetVerification() *recordv1.Verification
		})
		if !ok || given.GetVerification() == nil {
			continue
		}
		first = given.GetVerification()
		by = named
		if first.GetValidFromUnixNano() <= atUnixNano {
			break
		}
	}
	return first, by, nil
}

func (s *Server) statement(index uint64) (*envelope.Envelope, error) {
	leaf, err := s.Store.Record(index)
	if err != nil {
		return nil, err
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return nil, err
	}
	return record.ToEnvelope(r.GetStatement()), nil
}
