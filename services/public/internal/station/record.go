// Package station answers a driver's questions about a charging record: whether it is genuine, and whether a
// notified body had certified its key. It runs in the browser.
//
// Source: package audit/charging, which "lacre ocmf verify" calls too; docs/formats.md, "The register".
//
// Invariants:
//   - It opens neither a file nor a connection.
//   - Both "certified" and "not certified" require a proof against the trust bundle. Without one, the result is
//     unknown.
//
// Known hole: the session's time comes from the station's clock, which the holder of the key controls.
package station

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// maxRecords bounds the signatures that a phone verifies.
const maxRecords = 500

// Question is the input from the page.
type Question struct {
	Content []byte // the driver's file
	Key     []byte // as typed by the driver; empty to use the key that came with the record
	Proof   *Proof // the server's response for the key's digest; nil until the driver asks
	Trust   []byte // the trust bundle
	Now     time.Time
}

// Answer is the result that the page shows.
type Answer struct {
	// Problem is the reason why there is no verdict on the signatures: "trust" (the file is a trust bundle), "key" (it
	// is a public key), "format", "noRecord", "damaged", "tooMany", "badKey" or "noKey".
	Problem string `json:"problem,omitempty"`
	Detail  string `json:"detail,omitempty"` // in English
	Format  string `json:"format,omitempty"` // format of a record that is not OCMF

	Verdict  receipt.Verdict `json:"verdict"`
	Records  int             `json:"records"`
	Genuine  int             `json:"genuine"`
	Sessions []Session       `json:"sessions"`
	Alone    int             `json:"alone"`         // number of genuine records that do not belong to a session
	Key      *Key            `json:"key,omitempty"` // nil unless all records were checked with the same key
	Register *Register       `json:"register,omitempty"`
}

// Session is a charging session whose records are genuine.
type Session struct {
	charging.Energy

	Refusal      string `json:"refusal,omitempty"` // the reason's name, taken from Refused
	Synchronised bool   `json:"synchronised"`      // the station's clock was synchronised at the start and the end
}

// Key is the key that the records were checked with.
type Key struct {
	Text   string        `json:"text"` // its SubjectPublicKeyInfo in hexadecimal, as on a station's label
	Curve  string        `json:"curve"`
	Digest digest.Digest `json:"digest"` // the only information that the server receives
	Typed  bool          `json:"typed"`  // the driver typed it; it did not come with the record
	Weak   bool          `json:"weak"`   // its curve is too small for new approvals
}

// Check verifies the records and, if the question has a proof, the register's entries for their key.
func Check(q Question) Answer {
	records, err := charging.Read(q.Content)
	if err != nil {
		return unreadable(q.Content, err)
	}
	if len(records) > maxRecords {
		return Answer{Problem: "tooMany"}
	}
	var typed *charging.Key
	if len(q.Key) > 0 {
		if typed, err = charging.ParseKey(q.Key); err != nil {
			return Answer{Problem: "badKey", Detail: err.Error()}
		}
	}
	report := charging.VerifySignatures(records, typed) // the page states whose key it is separately
	a := Answer{Verdict: report.Verdict, Records: len(records), Alone: len(report.Alone), Sessions: []Session{}}
	for _, c := range report.Records {
		switch {
		case c.Verdict == receipt.Verified:
			a.Genuine++
		case c.Verdict != report.Verdict:
		case typed == nil && c.KeyFault != nil:
			a.Problem, a.Detail = "badKey", c.KeyFault.Error()
		case typed == nil && c.Key == nil:
			a.Problem = "noKey"
		default:
			a.Detail = c.Why
		}
	}
	key := typed
	if key == nil {
		key, _ = charging.OneKey(records) // the page explains a missing key
	}
	if key != nil && key.Point() != nil {
		point := key.Point()
		a.Key = &Key{Text: hex.EncodeToString(point.Info()), Curve: key.Curve, Typed: typed != nil,
			Digest: state.StationKeyDigest(point.Parameters()), Weak: point.Curve.Warning() != ""}
	}
	if report.Verdict != receipt.Verified {
		return a // the energy of only some of the records would be misleading
	}
	for _, e := range report.Sessions {
		a.Sessions = append(a.Sessions, sessionOf(e))
	}
	if q.Proof != nil && a.Key != nil {
		a.Register = lookUp(a.Key.Digest, a.Sessions, q)
	}
	return a
}

func sessionOf(e charging.Energy) Session {
	among := func(clock string, states ...string) bool {
		return slices.ContainsFunc(states, func(state string) bool { return clock == charging.Clock(" "+state) })
	}
	s := Session{Energy: e, Synchronised: among(e.BegunClock, "S") && among(e.EndedClock, "S", "R")}
	s.Refusal, _, _ = strings.Cut(e.Refused, ":")
	if !among(e.BegunClock, "S", "R", "I", "U", "") { // the station marks its times as unusable
		s.BegunAt, s.EndedAt = "", ""
	}
	return s
}

func unreadable(content []byte, err error) Answer {
	if format, ok := errors.AsType[*charging.FormatError](err); ok && format.Format != "" {
		return Answer{Problem: "format", Format: format.Format}
	}
	text, notText := userfile.Text(content)
	if notText != nil {
		return Answer{Problem: "noRecord", Detail: err.Error()}
	}
	if !errors.Is(err, charging.ErrNoRecord) {
		return Answer{Problem: "damaged", Detail: err.Error()}
	}
	if _, err := trust.Parse(content); err == nil {
		return Answer{Problem: "trust"}
	}
	if _, err := charging.ParseKey(text); err == nil {
		return Answer{Problem: "key", Detail: string(text)}
	}
	return Answer{Problem: "noRecord"}
}
