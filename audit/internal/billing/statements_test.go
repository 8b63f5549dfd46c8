package billing

// This file builds the statements on an interval meter.

import (
	"math"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// The versions of the parameters, as indices of parameterVersions.
const (
	firstVersion = iota
	otherUncertainty
	doubleConstant
	coarseConstant
	coarseAndCorrected
	coarseAndRestated
)

var parameterVersions = [][]int64{
	firstVersion:       {1_000_000, 0, 5000, 15, 1_000_000_000},
	otherUncertainty:   {1_000_000, 0, 4000, 15, 1_000_000_000},
	doubleConstant:     {2_000_000, 0, 5000, 15, 1_000_000_000},
	coarseConstant:     {3200, 0, 5000, 15, 1_000_000_000},
	coarseAndCorrected: {3200, 1234, 5000, 15, 1_000_000_000},
	coarseAndRestated:  {3200, 0, 5000, 15, 1_000_000_000}, // as when a site is renamed
}

// inService returns one statement for each of parameterVersions. Bills do not read their times or their meter's id.
var inService = sync.OnceValue(func() *receipt.Lives {
	module := instrument.ModuleNamed("interval").Digest[:]
	lives := new(receipt.Lives)
	addStatement(lives, record.TypeMeterRegistration, &recordv1.MeterRegistration{Header: nextHeader(lives),
		Algorithm: module, Parameters: parameterVersions[firstVersion],
		Verification: &recordv1.Verification{ValidUntilUnixNano: math.MaxInt64}})
	for i := 1; i < len(parameterVersions); i++ {
		addStatement(lives, record.TypeMeterParameters, &recordv1.MeterParameters{Header: nextHeader(lives),
			Algorithm: module, Parameters: parameterVersions[i], Version: uint32(i + 1),
			EffectiveAtUnixNano: int64(i)})
	}
	return lives
})

func statementOf(version int) digest.Digest { return inService().Meter[version].Envelope.Digest() }

// decommissioned is like inService, for a meter whose service ended at the given time of the day.
func decommissioned(when time.Duration) *receipt.Lives {
	lives := new(receipt.Lives)
	lives.Meter = append(lives.Meter, inService().Meter...)
	addStatement(lives, record.TypeMeterStatus, &recordv1.MeterStatus{Header: nextHeader(lives),
		Action: recordv1.MeterAction_METER_ACTION_DECOMMISSION, EffectiveAtUnixNano: at(when)})
	return lives
}

func nextHeader(lives *receipt.Lives) *recordv1.StatementHeader {
	n := len(lives.Meter)
	h := &recordv1.StatementHeader{NetworkId: digest.Plain(nil).Bytes(), Sequence: uint64(n + 1)}
	if n > 0 {
		h.Predecessor = lives.Meter[n-1].Envelope.Digest().Bytes()
	}
	return h
}

func addStatement(lives *receipt.Lives, payloadType string, m proto.Message) {
	payload, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	lives.Meter = append(lives.Meter, receipt.Stated{Index: uint64(len(lives.Meter) + 1),
		Envelope: &envelope.Envelope{PayloadType: payloadType, Payload: payload}})
}

// decommissionedMeter is the id of a meter whose service has ended.
const decommissionedMeter = "gone"

var afterService = sync.OnceValue(func() *receipt.Lives { return decommissioned(0) })

// livesOf returns the statements that a replica sends with m. Only interval meters have any in these tests.
func livesOf(m *receipt.Measurement) *receipt.Lives {
	if len(m.Result.Values) != interval.ValueCount {
		return nil
	}
	if m.Sample.MeterID == decommissionedMeter {
		return afterService()
	}
	return inService()
}

// measuredWith is like measured, with one of parameterVersions.
func measuredWith(version int, meter string, counter uint64, s interval.Sample) *receipt.Measurement {
	m := measured(meter, counter, s)
	m.Claim.Registration = statementOf(version)
	m.Result = run(interval.Measure, abi.Input{SampleRateMillihertz: interval.RateMillihertz,
		Parameters: parameterVersions[version], Samples: s.Channels()})
	return m
}
