package api

import (
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// ListMeasuredValues pages through a meter's measurements as decoded values. It decodes them as every verifier does,
// using the bundle of the first measurement under each approval, version of the parameters and version of the
// national table.
func (s *Server) ListMeasuredValues(ctx context.Context,
	request *ledgerv1.ListMeasuredValuesRequest) (*ledgerv1.ListMeasuredValuesResponse, error) {
	list, token, err := s.page(ctx, request, request.GetUntilCounter(), sizeWithValues)
	if err != nil {
		return nil, err
	}
	v := values{server: s, receipts: request.GetWithReceipts(), tables: map[string]*statev1.Table{}}
	v.reader.OwnLedger = true
	v.reader.BundleWithRegister = v.bundle
	tested, err := s.testedCounters(request.GetMeterId())
	if err != nil {
		return nil, err
	}
	v.reader.MayBeCanary = func(counter uint64) bool {
		_, found := slices.BinarySearch(tested, counter)
		return found
	}
	if v.reader.Equivocations, err = s.equivocationsOf(request.GetMeterId()); err != nil {
		return nil, err
	}
	response := &ledgerv1.ListMeasuredValuesResponse{NextPageToken: token}
	for _, found := range list {
		m, err := v.of(ctx, found)
		if err != nil {
			return nil, err
		}
		response.Measurements = append(response.Measurements, m)
	}
	return response, nil
}

// sizeWithValues returns an upper bound on the size of a decoded measurement with its receipt: the record in base 64
// with proof and certificate, and at most 64 values.
func sizeWithValues(leaf []byte) int { return 2*len(leaf) + 8<<10 }

// values holds the state for reading one page.
type values struct {
	server   *Server
	receipts bool
	reader   receipt.Reader
	index    uint64 // index of the measurement being read

	tables map[string]*statev1.Table // by id; read after the page was listed, so they cover all of it

	by     *tlog.Certificate // first certificate that covers the record whose index is in the next field
	from   uint64            // index for which the certificate above was looked up
	prover *tlog.Prover      // proves against the certificate
}

func (v *values) of(ctx context.Context, found *ledgerv1.ListedMeasurement) (*ledgerv1.MeasuredValues, error) {
	m, err := receipt.ParseMeasurement(found.GetRecord())
	if err != nil {
		return nil, err
	}
	table, err := v.table(m)
	if err != nil {
		return nil, err
	}
	v.index = found.GetIndex()
	reading, err := v.reader.Read(ctx, m, found.GetIndex(), table)
	if err != nil {
		return nil, err
	}
	if err := v.certify(found.GetIndex()); err != nil {
		return nil, err
	}
	out := &ledgerv1.MeasuredValues{
		Counter: m.Sample.Counter, Index: found.GetIndex(), CapturedAtUnixNano: m.Sample.CapturedAtUnixNano,
		CertifiedAtUnix: v.by.MedianTime(), Disposition: m.Message.GetDisposition(),
		Code: reading.Code, CodeName: reading.CodeName, Considered: consideredOf(&reading.Considered, table),
		Against: reading.Against, StandingUnknown: reading.StandingUnknown,
		Outcome: string(reading.Assessment.Outcome), Use: string(reading.Assessment.Use),
	}
	for _, value := range reading.Measured {
		out.Values = append(out.Values, valueOf(value))
	}
	if v.receipts {
		out.Receipt, err = receipt.BuildBy(v.prover, found.GetRecord(), found.GetIndex())
	}
	return out, err
}

func valueOf(m receipt.Measured) *ledgerv1.MeasuredValue {
	return &ledgerv1.MeasuredValue{Name: m.Name, Unit: m.Unit, Scale: int32(m.Scale), Number: m.Number, Text: m.Text,
		ExpandedUncertainty: m.Uncertainty}
}

func consideredOf(c *receipt.Considered, table uint32) *ledgerv1.ConsideredValue {
	out := &ledgerv1.ConsideredValue{PermissibleError: c.PermissibleError, TableVersion: table, None: c.Why}
	if c.Table != nil {
		out.TableId = c.Table.ID
	}
	if value, ok := c.Value(); ok {
		out.Value = valueOf(receipt.Measured{Value: value})
	}
	if value, ok := c.Withheld(); ok {
		out.NotToBeUsed = valueOf(receipt.Measured{Value: value})
	}
	return out
}

// table returns the version of the national table in force at the capture, or 0 if there is none.
func (v *values) table(m *receipt.Measurement) (uint32, error) {
	meter, err := state.GetEnrolled(v.server.Store, m.Sample.MeterID)
	if err != nil {
		return 0, err
	}
	captured := m.Sample.CapturedAtUnixNano
	parameters, err := state.GetParameters(v.server.Store, meter, captured)
	if err != nil || parameters.NationalTable == "" {
		return 0, err
	}
	table, ok := v.tables[parameters.NationalTable]
	if !ok {
		if table, err = state.GetTable(v.server.Store, parameters.NationalTable); err != nil {
			return 0, err
		}
		v.tables[parameters.NationalTable] = table
	}
	versions := table.GetVersions() // the first is version 1
	return uint32(slices.Index(versions, state.VersionAt(versions, captured)) + 1), nil
}

// certify finds the first certificate that covers a record.
func (v *values) certify(index uint64) (err error) {
	if v.by != nil && index >= v.from && index < v.by.Checkpoint.Size {
		return nil
	}
	if v.by, err = v.server.covering(index); err != nil {
		return err
	}
	v.from = index
	v.prover, err = tlog.NewProver(v.server.Store, v.by)
	return err
}

// bundle returns the bundle of the measurement being read.
func (v *values) bundle(ctx context.Context, m *receipt.Measurement) (bundle, registerProof []byte, err error) {
	response, err := v.server.bundle(ctx, m, v.index, &ledgerv1.GetBundleRequest{WithoutRawVector: true,
		WithStanding: true, WithCorrections: true, WithRegisterProof: true}, false)
	return response.GetBundle(), response.GetRegisterProof(), err
}
