package billfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"time"
	_ "time/tzdata" // a browser has no zone database

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/record"
)

// Claims holds the choices of the supplier. The ledger cannot confirm them, so the customer must compare them with the
// bill and the contract.
type Claims struct {
	Meter   string           `json:"meter"`
	From    time.Time        `json:"from"`
	Until   time.Time        `json:"until"` // exclusive
	Zone    string           `json:"zone"`  // an IANA name
	Tariffs *billing.Tariffs `json:"-"`     // may be nil
}

// claimsFile is the content of claimsEntry.
type claimsFile struct {
	Format string `json:"format"`
	Claims
}

const claimsFormat = "lacre/bill/v1"

// maxPeriodDays limits the work for a file's days and hours.
const maxPeriodDays = 3660

// The ends of a period must be between these times, so that their Unix nanoseconds are positive.
var (
	earliestTime = time.Unix(0, 1)
	latestTime   = time.Date(2200, time.January, 1, 0, 0, 0, 0, time.UTC)
)

// zoneName excludes the other files of a system's zone database, such as "localtime".
var zoneName = regexp.MustCompile(`^[A-Z][A-Za-z0-9/_+-]{0,63}$`)

func (c *Claims) encode() ([]byte, error) {
	if _, err := c.options(); err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(claimsFile{Format: claimsFormat, Claims: *c}, "", "  ")
	return append(text, '\n'), err
}

// parseClaims parses the entries with the claims and the tariffs. tariffs may be nil.
func parseClaims(text, tariffs []byte) (Claims, error) {
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	if !json.Valid(text) {
		return Claims{}, fmt.Errorf("%s is not JSON", claimsEntry)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields() // a field such as a total must not pass as verified
	var file claimsFile
	err := decoder.Decode(&file)
	switch {
	case file.Format != "" && file.Format != claimsFormat:
		return Claims{}, fmt.Errorf("its format is %.40q, but this release reads only %q", file.Format, claimsFormat)
	case err != nil:
		return Claims{}, fmt.Errorf("%s: %w", claimsEntry, err)
	case file.Format == "":
		return Claims{}, fmt.Errorf("%s names no format", claimsEntry)
	}
	if tariffs != nil {
		if file.Tariffs, err = billing.ParseTariffs(tariffs); err != nil {
			return Claims{}, fmt.Errorf("%s: %w", tariffsEntry, err)
		}
	}
	return file.Claims, nil
}

// options checks the claims, and converts them for the billing engine.
func (c *Claims) options() (billing.Options, error) {
	if err := record.CheckID(c.Meter); err != nil {
		return billing.Options{}, fmt.Errorf("%.80q is not the id of a meter", c.Meter)
	}
	switch {
	case c.From.Before(earliestTime) || c.Until.After(latestTime):
		return billing.Options{}, errors.New("the period is not between the years 1970 and 2200")
	case !c.From.Before(c.Until):
		return billing.Options{}, errors.New("the period does not end after its beginning")
	case c.Until.Sub(c.From) > maxPeriodDays*24*time.Hour:
		return billing.Options{}, fmt.Errorf("the period is longer than %d days", maxPeriodDays)
	}
	zone, err := loadZone(c.Zone)
	if err != nil {
		return billing.Options{}, err
	}
	return billing.Options{
		FromUnixNano:  c.From.UnixNano(),
		UntilUnixNano: c.Until.UnixNano(),
		Zone:          zone,
		Tariffs:       c.Tariffs,
	}, nil
}

// loadZone is like time.LoadLocation, but refuses a name whose meaning depends on the computer.
func loadZone(name string) (*time.Location, error) {
	if name == "Local" || !zoneName.MatchString(name) {
		return nil, fmt.Errorf("%.80q is not an IANA time zone such as America/Sao_Paulo", name)
	}
	return time.LoadLocation(name)
}
