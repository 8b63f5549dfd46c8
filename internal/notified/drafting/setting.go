package drafting

import "github.com/lacre-metrology/lacre/core/claim"

// Setting returns the parameters that the statement with that number set, after any corrections. For any other
// number, it returns those that the meter's next parameters start from.
func (l *MeterLife) Setting(number uint64) (*claim.Parameters, error) {
	t, err := l.timeline()
	if err != nil {
		return nil, err
	}
	if v := t.Numbered(number); v != nil {
		return v.Values, nil
	}
	return t.Final(), nil
}
