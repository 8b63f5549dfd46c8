package billfile

import (
	_ "embed"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/archive"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/completeness"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// The entries of a bill file; see also recordsEntry. None is named "bundle", because released verifiers would judge
// the file by that one sample.
const (
	claimsEntry     = archive.BillMain
	tariffsEntry    = "bill.tariffs"
	offsetsEntry    = "bill.offsets"
	statementsEntry = "bill.statements"
	registerEntry   = "bill.proof"
	renewalEntry    = "bill.renewal"
)

// MaxCounters is the largest number of counters that a file covers.
const MaxCounters = maxRecordsEntries * completeness.MaxMeasurements

// The other bounds of a file.
const (
	maxRecordsEntries  = 16
	maxRecordsBytes    = 8 << 20 // of each entry
	maxStatementsBytes = 32 << 20
	maxClaimsBytes     = 4 << 10
	maxOffsetsBytes    = 4 << 10 // over 140 lines; a zone has at most 4 changes in a year
)

//go:embed instructions.txt
var instructions []byte

// recordsEntry returns the name of the entry for Contents.Records[i].
func recordsEntry(i int) string { return fmt.Sprintf("bill.records.%d", i+1) }

func archiveKind() archive.Kind {
	limits := map[string]int{
		claimsEntry:     maxClaimsBytes,
		tariffsEntry:    billing.MaxTariffsBytes,
		offsetsEntry:    maxOffsetsBytes,
		statementsEntry: maxStatementsBytes,
		registerEntry:   receipt.MaxRegisterProofBytes,
		renewalEntry:    receiptcheck.MaxRenewalBytes,
	}
	for i := range maxRecordsEntries {
		limits[recordsEntry(i)] = maxRecordsBytes
	}
	return archive.Kind{Name: "bill file", Main: claimsEntry, Limits: limits}
}

// Contents is the content of a bill file. Nothing in it is verified.
type Contents struct {
	Claims   Claims
	Records  [][]byte // completeness files with one certificate, in the order of their counters
	Standing Standing // in the tree of that certificate
}

// Pack returns the bill file. It adds this computer's offsets of the claimed zone.
func (c *Contents) Pack(modified time.Time) ([]byte, error) {
	claims, err := c.Claims.encode()
	if err != nil {
		return nil, err
	}
	zone, err := loadZone(c.Claims.Zone)
	if err != nil {
		return nil, err
	}
	entries := map[string][]byte{
		claimsEntry:     claims,
		offsetsEntry:    offsetsOf(zone, c.Claims.From, c.Claims.Until).encode(),
		statementsEntry: c.Standing.Statements,
		registerEntry:   c.Standing.Register,
		"README.txt":    instructions,
	}
	if c.Claims.Tariffs != nil {
		entries[tariffsEntry] = []byte(c.Claims.Tariffs.String())
	}
	for i, records := range c.Records {
		entries[recordsEntry(i)] = records
	}
	return archiveKind().Pack(entries, modified, nil)
}

// readContents is the inverse of Pack.
func readContents(entries map[string][]byte) (*Contents, error) {
	claims, err := parseClaims(entries[claimsEntry], entries[tariffsEntry])
	if err != nil {
		return nil, err
	}
	for _, name := range []string{recordsEntry(0), statementsEntry, registerEntry} {
		if entries[name] == nil {
			return nil, fmt.Errorf("it has no entry %s", name)
		}
	}
	c := &Contents{
		Claims:   claims,
		Standing: Standing{Statements: entries[statementsEntry], Register: entries[registerEntry]},
	}
	for i := range maxRecordsEntries {
		if records := entries[recordsEntry(i)]; records != nil {
			c.Records = append(c.Records, records)
		}
	}
	return c, nil
}

// Renewal returns the renewal file inside the bill file, or nil.
func (v *Verified) Renewal() []byte { return v.archive.Entries[renewalEntry] }

// WithRenewal returns the bill file with another renewal file. It keeps all other entries.
func (v *Verified) WithRenewal(renewal []byte, modified time.Time) ([]byte, error) {
	return archiveKind().Pack(map[string][]byte{renewalEntry: renewal}, modified, v.archive)
}
