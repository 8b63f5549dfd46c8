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
		m := new(recordv1.Responsibility)
		if err := record.Decode(e.Payload, record.MaxBytes, m); err != nil {
			return "", err
		}
		return describeResponsibility(m), nil
	}
	m := new(recordv1.Surveillance)
	if err := record.Decode(e.Payload, record.MaxBytes, m); err != nil {
		return "", err
	}
	return describeSurveillance(m), nil
}

func describeResponsibility(m *recordv1.Responsibility) string {
	about := strings.Replace(m.GetAbout(), record.SubjectBody(""), "everything of notified body ", 1)
	if about == record.SubjectUnassigned {
		about = "everything without a responsible body"
	}
	if m.GetFirst() != nil { // only a claim comes with the subject's first statement
		return fmt.Sprintf("%s is claimed by notified body %s", about, m.GetNotifiedBody())
	}
	return fmt.Sprintf("%s is transferred to notified body %s", about, m.GetNotifiedBody())
}

func describeSurveillance(m *recordv1.Surveillance) string {
	if len(m.GetKeys()) == 0 {
		return Authority(m) + " may no longer suspend"
	}
	text := Authority(m) + " may suspend all meters and modules"
	if bodies := m.GetNotifiedBodies(); len(bodies) > 0 {
		text += " of " + strings.Join(bodies, ", ")
	}
	return text
}
