// Package oversight describes the statements that change who may decide about a meter, a module or a table.
//
// Source: docs/architecture.md, rule S13.
package oversight

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Authority returns the name of a market surveillance authority for display.
func Authority(m *recordv1.Surveillance) string {
	return "market surveillance authority " + m.GetAuthorityId()
}

// Say returns a short description of a Responsibility or a Surveillance statement.
func Say(e *envelope.Envelope) (string, error) {
	if e.PayloadType == record.TypeResponsibility {
		m, format := new(recordv1.Responsibility), "%s is transferred to notified body %s"
		err := record.Decode(e.Payload, record.MaxBytes, m)
		if m.GetFirst() != nil {
			format = "%s is claimed by notified body %s"
		}
		about := strings.Replace(m.GetAbout(), record.SubjectBody(""), "everything of notified body ", 1)
		if about == record.SubjectUnassigned {
			about = "everything without a responsible body"
		}
		return fmt.Sprintf(format, about, m.GetNotifiedBody()), err
	}
	m, may := new(recordv1.Surveillance), " may suspend all meters and modules"
	err := record.Decode(e.Payload, record.MaxBytes, m)
	if len(m.GetKeys()) == 0 {
		may = " may no longer suspend"
	} else if bodies := m.GetNotifiedBodies(); len(bodies) > 0 {
		may += " of " + strings.Join(bodies, ", ")
	}
	return Authority(m) + may, err
}
