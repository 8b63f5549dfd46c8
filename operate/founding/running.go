package founding

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// FromGenesis returns a running network with the given address book. It verifies genesis against the book's network
// id, which the caller must have checked. The result has no Draft.
func FromGenesis(genesis []byte, book *Book) (*Founded, error) {
	report := Verify(Files{Genesis: genesis}, book.NetworkID)
	if report.Verdict != receipt.Verified {
		return nil, fmt.Errorf("the genesis of network %.64q is %s", book.NetworkID, report.Verdict)
	}
	return &Founded{Genesis: genesis, Trust: report.trust, Book: book}, nil
}

// Follow is like [Join] for the organisation in dir, which is not among the founders of f.
func (f *Founded) Follow(dir string, operator Admin) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	member, _, err := own(dir)
	if err != nil {
		return err
	}
	if err := errors.Join(hasKeys(dir, member), operator.check(member)); err != nil {
		return err
	}
	return f.follow(dir, operator, member)
}
