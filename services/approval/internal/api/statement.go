package api

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/formats/dsse"
)

// statement is a caller's envelope, in any form that DSSE allows.
type statement struct {
	*envelope.Envelope
	leaf        []byte        // the canonical record to submit
	unconverted *reason.Error // why the signatures could not be converted to the ledger's form, or nil
}

// parse checks everything about an envelope that needs no key.
func parse(file []byte) (*statement, error) {
	if len(file) > envelope.MaxEncoded {
		return nil, reason.New(reason.Malformed, "%v: %d bytes, at most %d", envelope.ErrMalformed, len(file),
			envelope.MaxEncoded)
	}
	signed, err := dsse.Parse(file)
	if err != nil {
		return nil, reason.New(reason.Malformed, "%v", err)
	}
	slices.SortStableFunc(signed.Signatures, func(a, b envelope.Signature) int {
		return cmp.Compare(a.KeyID, b.KeyID)
	})

	// Signatures without a canonical form are replaced by one that belongs to no key, so that the ledger answers even
	// if they cannot be converted. The statement may be recorded already, or have a fault that hides its signers.
	sent := *signed
	if signed.Check() != nil {
		sent.Signatures = []envelope.Signature{{KeyID: digest.Zero.String(), Sig: make([]byte, signature.Size)}}
	}
	if err := sent.Check(); err != nil {
		return nil, reason.New(reason.Malformed, "%v", err)
	}
	leaf, err := record.FromEnvelope(&sent)
	return &statement{Envelope: signed, leaf: leaf}, err
}

// leavesOf returns the records to submit.
func leavesOf(statements []*statement) (leaves [][]byte) {
	for _, st := range statements {
		leaves = append(leaves, st.leaf)
	}
	return leaves
}
