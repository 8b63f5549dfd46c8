package state

import "github.com/lacre-metrology/lacre/core/signature"

// Checks returns the signature checks that Submit will make for the submissions. A host can run them in batches on
// all cores to fill the cache that it passes as Options.Verifier (rule B4).
//
// The list is only a hint. It omits a signature if the key is not known yet or the record will be refused earlier,
// and Submit verifies omitted signatures individually. The view must be safe to use from the calling goroutine.
func Checks(view View, submissions ...*Submission) ([]signature.Check, error) {
	r := newReader(view)
	config, err := r.loadConfig()
	if err != nil {
		return nil, err
	}
	return checks(r, config, submissions)
}

// Checks is like the function Checks, for submissions to this block. The block keeps the values that it reads, so
// Submit does not read them again.
func (b *Block) Checks(submissions ...*Submission) ([]signature.Check, error) {
	return checks(b.reader, b.config, submissions)
}

func checks(r *reader, config *Config, submissions []*Submission) ([]signature.Check, error) {
	room := 0
	for _, s := range submissions {
		room += len(s.items) + 2 // an endorsement set has several signatures
	}
	c := collector{reader: r, config: config, checks: make([]signature.Check, 0, room)}
	for _, s := range submissions {
		for i := range s.items {
			if s.items[i].err != nil {
				continue // Submit refuses it before checking any signature
			}
			if err := c.item(&s.items[i]); err != nil {
				return nil, err
			}
		}
	}
	return c.checks, nil
}

type collector struct {
	*reader
	config *Config
	checks []signature.Check
}

func (c *collector) add(key signature.Key, signed, sig []byte) {
	if !key.IsZero() {
		c.checks = append(c.checks, signature.Check{Kind: key.Kind(), Key: key, Message: signed, Signature: sig})
	}
}

func (c *collector) item(it *item) error {
	switch {
	case it.measurement != nil:
		m := it.measurement
		return c.sample(m.Sample.MeterID, m.Sample.Counter, m.signed, m.Message.GetSignature())
	case it.heartbeat != nil:
		p := it.heartbeat
		meter, err := c.meter(p.MeterID)
		if err != nil || meter == nil || p.NewestCounter >= maxCounter {
			return err
		}
		key, _ := MeterKeyAt(meter, p.nextCounter(meter))
		c.add(key, p.signed, p.signature)
	case it.set != nil:
		for _, e := range it.set.endorsements {
			if err := c.byNode(e.GetNodeId(), it.set.message, e.GetSignature()); err != nil {
				return err
			}
		}
	case it.event != nil:
		e := it.event
		if e.evidence != nil {
			for _, s := range e.evidence {
				if err := c.sample(s.sample.MeterID, s.sample.Counter, s.sample.Signed(), s.signature); err != nil {
					return err
				}
			}
		}
		return c.byNode(e.report.GetReporter(), e.signed, e.record.GetSignature())
	case it.statement != nil:
		return c.statement(it.statement)
	}
	return nil
}

func (c *collector) byNode(id string, signed, sig []byte) error {
	node, err := c.node(id)
	if err == nil && node != nil {
		c.add(storedKey(node.GetKey()), signed, sig)
	}
	return err
}

func (c *collector) sample(meterID string, counter uint64, signed, sig []byte) error {
	meter, err := c.enrolled(meterID)
	if err == nil && meter != nil {
		key, _ := meter.KeyAt(counter)
		c.add(key, signed, sig)
	}
	return err
}

func (c *collector) statement(st *statement) error {
	if c.config == nil && st.config() == nil {
		return nil
	}
	groups, err := st.signers(c.reader, c.config, st.envelope)
	if err != nil {
		_, err = settle(err) // Submit will report a refusal
		return err
	}
	pae, ring := st.envelope.PAE(), newKeyring(groups)
	for _, s := range st.envelope.Signatures {
		c.add(ring[s.KeyID].key, pae, s.Sig)
	}
	return nil
}
