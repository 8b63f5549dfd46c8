package importer

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

const listName = "not-imported.csv"

// The statuses of entries.
const (
	unknownStation = "unknown station"
	notGenuine     = "not genuine"
	uncheckable    = "cannot be checked"
	unreadable     = "unreadable"
	leftOut        = "left out"
	waiting        = "waiting"
)

// Entry is a line of the list of records that are not on the ledger.
type Entry struct {
	Status string `json:"status"`
	Meter  string `json:"meter,omitempty"`
	Serial string `json:"serial,omitempty"`
	Page   string `json:"page,omitempty"`
	Place  string `json:"place"`
	Cause  string `json:"cause"`

	// The fields below are stored, and never shown.
	Record   []byte `json:"record,omitempty"`   // for a retry; nil if the record is unreadable or still queued
	Queued   []byte `json:"queued,omitempty"`   // the key of a waiting record in the queue
	Unrouted bool   `json:"unrouted,omitempty"` // the record may be routed once the registered keys change
}

// describe fills in the entry's visible fields from a record. It removes the driver's identifier, which may also
// appear in the file name.
func (e *Entry) describe(r *charging.Record) *Entry {
	e.Serial = serialOf(r)
	e.Page = clip(ocmf.Member(r.Payload, "PG"), 24)
	e.Place = r.Place
	if driver := strings.TrimSpace(ocmf.Member(r.Payload, "ID")); len(driver) >= 4 {
		hide := strings.NewReplacer(driver, "***", strings.ToLower(driver), "***", strings.ToUpper(driver), "***")
		e.Place, e.Cause = hide.Replace(e.Place), hide.Replace(e.Cause)
	}
	e.Cause = clip(e.Cause, 600)
	return e
}

func clip(text string, n int) string { return strings.ToValidUTF8(text[:min(len(text), n)], "") }

func (s *Summary) tally(e *Entry) {
	if e.Status == waiting {
		s.Waiting++
	} else {
		s.Left++
	}
}

// maxEntries bounds the entries that a summary holds.
const maxEntries = 100_000

func (im *importer) collectList(s *Summary) error {
	err := each(im.inbox.database, listBucket, nil, func(_ [][]byte, entries []*Entry) error {
		for _, e := range entries {
			s.tally(e)
			if len(s.Entries) < maxEntries {
				e.Record, e.Queued = nil, nil
				s.Entries = append(s.Entries, *e)
			}
		}
		return nil
	})
	slices.SortFunc(s.Entries, func(a, b Entry) int { return strings.Compare(a.Place, b.Place) })
	return err
}

// writeList replaces the list's file. It is a view of the inbox that every run writes again, so it is not synced.
func (im *importer) writeList(s *Summary) error {
	f, err := os.OpenFile(s.List+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	w := table.NewCSV(f, "status", "meter", "serial", "page", "place", "cause")
	err = each(im.inbox.database, listBucket, nil, func(_ [][]byte, entries []*Entry) error {
		for _, e := range entries {
			s.tally(e)
			if err := w.Row(e.Status, e.Meter, e.Serial, e.Page, e.Place, e.Cause); err != nil {
				return err
			}
		}
		return nil
	})
	if err := errors.Join(err, w.Flush(), f.Close()); err != nil {
		return err
	}
	return portable.Rename(f.Name(), s.List)
}
