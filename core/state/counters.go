package state

import (
	"bytes"
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// earlierSample searches the history for a leaf that already has the sample's counter. If that leaf holds the same
// sample, err is an *earlierError with DUPLICATE. If it holds a different sample, equivocationErr is the refusal, which
// applies only once the meter's signature is verified. Both results are nil if the counter is unused.
func (h *history) earlierSample(s *sample.Sample) (equivocationErr, err error) {
	index, ok, err := h.indexOf(s.MeterID, s.Counter)
	if err != nil || !ok {
		return nil, err
	}
	_, earlier, err := h.measurementAt(s.MeterID, s.Counter, index)
	if err != nil {
		return nil, err
	}
	if earlier.Digest == s.Digest {
		duplicateErr := reason.New(reason.Duplicate, "sample %s is already leaf %d", s.Digest.Short(), index)
		return nil, &earlierError{refusal: duplicateErr, index: index}
	}
	return reason.New(reason.Equivocation, "counter %d of meter %s is sample %s in leaf %d, this is %s",
		s.Counter, s.MeterID, earlier.Digest.Short(), index, s.Digest.Short()), nil
}

// measurementAt reads the measurement of a counter from the leaf at index, which comes from the counter's page. An
// error means that the state could not be read.
func (h *history) measurementAt(meter string, counter, index uint64) (*recordv1.Measurement, *sample.Sample, error) {
	leaf, err := h.recordAt(index)
	if err != nil {
		return nil, nil, err
	}
	return measurementIn(leaf, meter, counter, index)
}

// measurementIn decodes the leaf at index, which must be the measurement of the counter.
func measurementIn(leaf []byte, meter string, counter, index uint64) (*recordv1.Measurement, *sample.Sample, error) {
	r, err := record.Parse(leaf)
	if err != nil || r.GetMeasurement() == nil {
		return nil, nil, corrupt("counter %d of %s points to leaf %d, which is not a measurement",
			counter, meter, index)
	}
	s, err := sample.Parse(r.GetMeasurement().GetHeader())
	if err != nil || s.MeterID != meter || s.Counter != counter {
		return nil, nil, corrupt("counter %d of %s points to leaf %d, which is another measurement",
			counter, meter, index)
	}
	return r.GetMeasurement(), s, nil
}

// advance is the effect of one more sample on a meter's counters.
type advance struct {
	chain      *statev1.MeterChain
	givenUp    []*statev1.MissingRange // the gaps that the chain no longer lists
	startsPage bool
}

// advanceChain returns the meter's chain with the sample added, or the reason that it cannot be added (rule S3).
// first is the meter's first counter.
func (b *Block) advanceChain(chain *statev1.MeterChain, first uint64, s *sample.Sample) (advance, error) {
	if (s.Counter == first) != s.Previous.IsZero() {
		return advance{}, reason.New(reason.Malformed,
			"counter %d with previous sample %s; every sample except the meter's first, %d, needs a previous sample",
			s.Counter, s.Previous.Short(), first)
	}
	next, err := extend(chain, first, s)
	if err != nil {
		return advance{}, err
	}
	gaps := next.GetMissing()
	limits := b.config.Message.GetLimits()
	limit := int(limits.GetMaxMissingRanges())
	for len(next.GetMissing()) > max(limit, len(chain.GetMissing())) {
		// Some samples never arrive, because they are lost or permanently refused. Their gaps must not block the
		// meter permanently, so the oldest gap is abandoned to make room for a new one. A gap is abandoned only if
		// every sample that could still fill it would be late.
		if b.blockTimeUnixNano-next.Missing[0].GetNotAfterUnixNano() <= limits.GetLatenessBoundNano() {
			return advance{}, reason.New(reason.TooManyGaps,
				"counter %d would leave meter %s with %d gaps, the limit is %d; send the missing samples first",
				s.Counter, s.MeterID, len(next.GetMissing()), limit)
		}
		next.Missing = next.Missing[1:]
	}
	givenUp := gaps[:len(gaps)-len(next.GetMissing())]
	return advance{chain: next, givenUp: givenUp, startsPage: startsPage(chain, s.Counter)}, nil
}

// putAdvance records a sample that became the leaf at index.
func (b *Block) putAdvance(s *sample.Sample, a advance, index uint64) error {
	b.putMessage(ChainKey(s.MeterID), a.chain)
	if b.config.CommitsToRegister(b.height) {
		for _, gap := range a.givenUp {
			b.putRaw(givenUpKey(s.MeterID, gap.GetFirst()), encodeIndex(gap.GetLast()))
		}
		if a.startsPage { // a host might search its history for a page that it does not have (rule S11)
			b.putRaw(PageKey(s.MeterID, s.Counter), emptyPage)
		}
	}
	return b.setIndexOf(s.MeterID, s.Counter, index)
}

// extend returns a chain with the sample added, either above the newest counter or in a gap. It does not modify
// chain, which is nil before the first sample. The sample's counter must be unused.
func extend(chain *statev1.MeterChain, first uint64, s *sample.Sample) (*statev1.MeterChain, error) {
	if chain != nil && s.Counter <= chain.GetNewestCounter() {
		return fill(chain, s)
	}
	next := &statev1.MeterChain{
		NewestCounter: s.Counter, NewestSample: s.Digest.Bytes(), NewestCapturedAtUnixNano: s.CapturedAtUnixNano,
		Missing: chain.GetMissing(),
	}
	expected := first // the counter that would leave no gap
	if chain != nil {
		expected = chain.GetNewestCounter() + 1
	}
	if s.CapturedAtUnixNano < chain.GetNewestCapturedAtUnixNano() {
		return nil, reason.New(reason.TimeNotMonotonic,
			"counter %d of meter %s was captured at %s, but the earlier counter %d was captured at %s",
			s.Counter, s.MeterID, moment(s.CapturedAtUnixNano),
			chain.GetNewestCounter(), moment(chain.GetNewestCapturedAtUnixNano()))
	}
	if s.Counter == expected {
		return next, linksTo(s, chain.GetNewestSample())
	}
	next.Missing = append(slices.Clone(next.Missing), &statev1.MissingRange{
		First: expected, Last: s.Counter - 1,
		Expected: s.Previous.Bytes(), Previous: chain.GetNewestSample(),
		NotBeforeUnixNano: chain.GetNewestCapturedAtUnixNano(), NotAfterUnixNano: s.CapturedAtUnixNano,
	})
	return next, nil
}

// searchGaps returns the position of the gap that contains a counter.
func searchGaps(chain *statev1.MeterChain, counter uint64) (at int, found bool) {
	return slices.BinarySearchFunc(chain.GetMissing(), counter, func(r *statev1.MissingRange, counter uint64) int {
		switch {
		case r.GetLast() < counter:
			return -1
		case r.GetFirst() > counter:
			return 1
		}
		return 0
	})
}

// fill adds a sample to the gap that contains its counter.
func fill(chain *statev1.MeterChain, s *sample.Sample) (*statev1.MeterChain, error) {
	at, found := searchGaps(chain, s.Counter)
	if !found { // see advanceChain
		return nil, reason.New(reason.CounterOutOfRange, "counter %d of meter %s is in a gap that was given up: "+
			"the sample is late, and newer gaps have replaced that gap", s.Counter, s.MeterID)
	}
	gap := chain.GetMissing()[at]
	if s.CapturedAtUnixNano < gap.GetNotBeforeUnixNano() || s.CapturedAtUnixNano > gap.GetNotAfterUnixNano() {
		return nil, reason.New(reason.TimeNotMonotonic,
			"counter %d of meter %s was captured at %s, but its neighbours were captured at %s and %s",
			s.Counter, s.MeterID, moment(s.CapturedAtUnixNano),
			moment(gap.GetNotBeforeUnixNano()), moment(gap.GetNotAfterUnixNano()))
	}
	if s.Counter == gap.GetFirst() {
		if err := linksTo(s, gap.GetPrevious()); err != nil {
			return nil, err
		}
	}
	if s.Counter == gap.GetLast() && !bytes.Equal(s.Digest[:], gap.GetExpected()) {
		return nil, reason.New(reason.Equivocation, "counter %d of meter %s is sample %s, its successor names %s",
			s.Counter, s.MeterID, s.Digest.Short(), shortOf(gap.GetExpected()))
	}
	var rest []*statev1.MissingRange
	if s.Counter > gap.GetFirst() {
		rest = append(rest, &statev1.MissingRange{
			First: gap.GetFirst(), Last: s.Counter - 1,
			Expected: s.Previous.Bytes(), Previous: gap.GetPrevious(),
			NotBeforeUnixNano: gap.GetNotBeforeUnixNano(), NotAfterUnixNano: s.CapturedAtUnixNano,
		})
	}
	if s.Counter < gap.GetLast() {
		rest = append(rest, &statev1.MissingRange{
			First: s.Counter + 1, Last: gap.GetLast(),
			Expected: gap.GetExpected(), Previous: s.Digest.Bytes(),
			NotBeforeUnixNano: s.CapturedAtUnixNano, NotAfterUnixNano: gap.GetNotAfterUnixNano(),
		})
	}
	return &statev1.MeterChain{
		NewestCounter: chain.GetNewestCounter(), NewestSample: chain.GetNewestSample(),
		NewestCapturedAtUnixNano: chain.GetNewestCapturedAtUnixNano(),
		Missing:                  slices.Replace(slices.Clone(chain.GetMissing()), at, at+1, rest...),
	}, nil
}

// linksTo checks that s names previous, a stored digest, as its predecessor.
func linksTo(s *sample.Sample, previous []byte) error {
	if want := orZero(previous); !bytes.Equal(s.Previous[:], want) {
		return reason.New(reason.Equivocation,
			"counter %d of meter %s names %s as the previous sample, but the ledger has %s",
			s.Counter, s.MeterID, s.Previous.Short(), shortOf(want))
	}
	return nil
}

// setIndexOf records the leaf index of a measurement.
func (b *Block) setIndexOf(meter string, counter, index uint64) error {
	key := PageKey(meter, counter)
	page, err := b.raw(key)
	if err != nil {
		return err
	}
	if page == nil {
		page = emptyPage
	}
	before, _, after, ok := splitPage(page, counter)
	if !ok {
		return corrupt("page of counter %d of %s is malformed: %x", counter, meter, page)
	}
	b.putRaw(key, joinPage(before, index+1, after))
	return nil
}
