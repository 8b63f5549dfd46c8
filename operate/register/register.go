// Package register lists a network's meters for a notified body, with the current certificate, seal,
// standing, module and last measurement of each.
//
// Invariant: standings are computed by core/state and reported by a single replica. "lacre meter history"
// replays the statements on one meter.
package register

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// Meter is a row of the register. Times are in RFC 3339 format, and empty if absent.
type Meter struct {
	Meter           string `json:"meter"`
	Standing        string `json:"standing"` // a state.MeterStanding
	Certificate     string `json:"certificate"`
	VerifiedFrom    string `json:"verified_from"`
	VerifiedUntil   string `json:"verified_until"`
	Seal            string `json:"seal"`
	Site            string `json:"site"`
	Lane            uint32 `json:"lane"`
	Model           string `json:"model"`
	TypeApproval    string `json:"type_approval"`
	Module          string `json:"module"` // name and version
	Algorithm       string `json:"algorithm"`
	ModuleStanding  string `json:"module_standing"` // a state.Standing
	LastMeasurement string `json:"last_measurement"`
	NewestCounter   uint64 `json:"newest_counter"`
	// Parameters are the module's parameters, such as "channel_spacing: 2.000 m".
	Parameters []string `json:"parameters"`
	Doubted    bool     `json:"doubted"` // a notified body doubts captures of that time
	// Corrected reports that a correction has declared the parameters of that time wrong. Site, Lane, Seal and
	// Parameters then have the right values.
	Corrected bool `json:"corrected"`
	// ParametersVersion is the version of the parameters in force. It shows which changes an edited list has seen.
	ParametersVersion uint32 `json:"parameters_version"`
}

// Unapproved replaces "in service" in Text and for a Filter if the approval of a meter's module is not in force.
const Unapproved = "no valid approval"

func standing(meter, module string) string {
	if meter == string(state.MeterInService) && module != string(state.InForce) {
		return Unapproved
	}
	return meter
}

// Filter selects the meters to list. A zero field matches all meters. Text comparisons ignore case.
type Filter struct {
	Expiring time.Duration // meters in use whose verification has ended or ends within this time
	Standing string        // such as "suspended"
	Module   string        // name, name and version, or prefix of the SHA-256
	Site     string        // substring of the site's name
	Search   string        // substring of the meter's id, site, seal, certificate or model
}

// Register is a list of meters.
type Register struct {
	AsOf            string  `json:"as_of"` // capture time for which meters are judged
	CertifiedHeight uint64  `json:"certified_height"`
	Registered      int     `json:"registered"` // all meters, including those filtered out
	Meters          []Meter `json:"meters"`     // by id
	// KnownUntil is set by the caller if the ledger is not recent. It is the time of the newest certificate.
	KnownUntil string `json:"known_until,omitempty"`
}

// pageSize is the largest page that a replica returns.
const pageSize = 1000

// List fetches the meters that match f from a replica, with their standing for a capture at the given time.
func List(ctx context.Context, client ledgerv1.LedgerServiceClient, f Filter, at time.Time) (*Register, error) {
	r := &Register{AsOf: notation.Second(at.UnixNano()), Meters: []Meter{}}
	height, err := scan(ctx, client, allMeters(at), func(m *ledgerv1.ListedMeter) {
		r.Registered++
		if f.takes(summarise(m), at) {
			r.Meters = append(r.Meters, row(m))
		}
	})
	if err != nil {
		return nil, err
	}
	r.CertifiedHeight = height
	return r, nil
}

// Listed fetches all meters from a replica, with their standing for a capture at the given time. It also
// returns the certified height of the last response.
func Listed(ctx context.Context, client ledgerv1.LedgerServiceClient, at time.Time) (all []*ledgerv1.ListedMeter,
	height uint64, err error) {
	height, err = scan(ctx, client, allMeters(at), func(m *ledgerv1.ListedMeter) { all = append(all, m) })
	if err != nil {
		return nil, 0, err
	}
	return all, height, nil
}

func allMeters(at time.Time) *ledgerv1.ListMetersRequest {
	return &ledgerv1.ListMetersRequest{PageSize: pageSize, AtUnixNano: at.UnixNano()}
}

// Find is like Listed for the meters that have one of the ids or one of the verification certificates. It returns them
// sorted by id.
func Find(ctx context.Context, client ledgerv1.LedgerServiceClient, at time.Time,
	ids, certificates []string) (map[string]*ledgerv1.ListedMeter, error) {
	var requests []*ledgerv1.ListMetersRequest
	for some := range slices.Chunk(ids, pageSize) {
		requests = append(requests, &ledgerv1.ListMetersRequest{MeterIds: some})
	}
	if len(certificates) > 0 {
		requests = append(requests, &ledgerv1.ListMetersRequest{Certificates: certificates})
	}
	meters := make(map[string]*ledgerv1.ListedMeter)
	for _, request := range requests {
		request.PageSize, request.AtUnixNano = pageSize, at.UnixNano()
		_, err := scan(ctx, client, request, func(m *ledgerv1.ListedMeter) { meters[m.GetMeterId()] = m })
		if err != nil {
			return nil, err
		}
	}
	return meters, nil
}

// scan calls visit for each meter of each page, and returns the certified height of the last page.
func scan(ctx context.Context, client ledgerv1.LedgerServiceClient, request *ledgerv1.ListMetersRequest,
	visit func(*ledgerv1.ListedMeter)) (height uint64, err error) {
	for {
		page, err := client.ListMeters(ctx, request)
		if err != nil {
			return 0, err
		}
		for _, m := range page.GetMeters() {
			if m.GetStanding() == "" {
				return 0, fmt.Errorf("the replica lists meter %.64q without its standing: ask another replica with "+
					"--server", m.GetMeterId())
			}
			visit(m)
		}
		if page.GetNextPageToken() == "" {
			return page.GetCertifiedHeight(), nil
		}
		request = proto.CloneOf(request)
		request.PageToken = page.GetNextPageToken()
	}
}

func row(m *ledgerv1.ListedMeter) Meter {
	moment := func(unixNano int64) string {
		if unixNano == 0 {
			return ""
		}
		return notation.Second(unixNano)
	}
	m = objections.RowAsCorrected(m)
	v, parameters := m.GetVerification(), []string{}
	for _, p := range m.GetParameters() {
		value := approval.Value{Name: p.GetName(), Unit: p.GetUnit(), Scale: int(p.GetScale()), Number: p.GetNumber(),
			Text: p.GetText()}
		parameters = append(parameters, value.Name+": "+value.Readable())
	}
	return Meter{
		Meter: m.GetMeterId(), Standing: m.GetStanding(), Certificate: v.GetCertificate(),
		VerifiedFrom: moment(v.GetValidFromUnixNano()), VerifiedUntil: moment(v.GetValidUntilUnixNano()),
		Seal: m.GetSeal(), Site: m.GetSite().GetName(), Lane: m.GetSite().GetLane(),
		Model: m.GetModel(), TypeApproval: m.GetTypeApproval(),
		Module: m.GetModule(), Algorithm: hex.EncodeToString(m.GetAlgorithm()), ModuleStanding: m.GetModuleStanding(),
		LastMeasurement: moment(m.GetNewestCapturedAtUnixNano()), NewestCounter: m.GetNewestCounter(),
		Parameters: parameters, Doubted: m.GetDoubted(), Corrected: m.GetCorrected() != nil,
		ParametersVersion: m.GetParametersVersion(),
	}
}

// place formats the site with its lane, if it has one. The lane distinguishes meters at the same site.
func (m *Meter) place() string {
	if m.Site == "" || m.Lane == 0 {
		return m.Site
	}
	return fmt.Sprintf("%s, lane %d", m.Site, m.Lane)
}

// Text formats the register as a table.
func (r *Register) Text() string {
	var rows table.Text
	if len(r.Meters) > 0 {
		rows.Row("METER", "STANDING", "CERTIFICATE", "VALID UNTIL", "SEAL", "SITE", "MODULE", "LAST MEASUREMENT")
	}
	for _, m := range r.Meters {
		standing, module := standing(m.Standing, m.ModuleStanding), m.Module
		if m.Doubted {
			standing += ", in doubt"
		}
		if m.Corrected {
			standing += ", corrected"
		}
		if m.ModuleStanding != string(state.InForce) {
			module += ", " + m.ModuleStanding
		}
		rows.Row(m.Meter, standing, m.Certificate, m.VerifiedUntil, m.Seal, m.place(), module,
			cmp.Or(m.LastMeasurement, "never"))
	}
	asOf := r.AsOf
	if r.KnownUntil != "" {
		asOf += ", by the ledger of " + r.KnownUntil
	}
	return fmt.Sprintf("%s%d of %d meters, as of %s\n", &rows, len(r.Meters), r.Registered, asOf)
}

// CSV formats the register for a spreadsheet. The columns are named like the JSON fields.
func (r *Register) CSV() string {
	var b strings.Builder
	out := table.NewCSV(&b, heading()...)
	for _, m := range r.Meters {
		_ = out.Row(table.Cells(m.cells())...) // writing to memory cannot fail
	}
	_ = out.Flush()
	return b.String()
}

// heading returns the names of a spreadsheet's columns.
func heading() []string {
	return []string{"meter", "standing", "certificate", "verified_from", "verified_until", "seal", "site", "lane",
		"model", "type_approval", "module", "algorithm", "module_standing", "last_measurement", "newest_counter",
		"parameters", "doubted", "corrected", "parameters_version"}
}

// cells returns the meter's row of a spreadsheet.
func (m *Meter) cells() []string {
	return []string{m.Meter, m.Standing, m.Certificate, m.VerifiedFrom, m.VerifiedUntil, m.Seal, m.Site,
		strconv.FormatUint(uint64(m.Lane), 10), m.Model, m.TypeApproval, m.Module, m.Algorithm, m.ModuleStanding,
		m.LastMeasurement, strconv.FormatUint(m.NewestCounter, 10), strings.Join(m.Parameters, "; "),
		strconv.FormatBool(m.Doubted), strconv.FormatBool(m.Corrected), strconv.FormatUint(uint64(m.ParametersVersion), 10)}
}
