package register

import (
	"context"
	"encoding/csv"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 123, time.UTC)

// replica lists meters, some at a time.
type replica struct {
	ledgerv1.LedgerServiceClient
	meters []*ledgerv1.ListedMeter
	asked  []*ledgerv1.ListMetersRequest
}

func (r *replica) ListMeters(_ context.Context, request *ledgerv1.ListMetersRequest, _ ...grpc.CallOption) (
	*ledgerv1.ListMetersResponse, error) {
	r.asked = append(r.asked, request)
	from, _ := strconv.Atoi(request.GetPageToken())
	until := min(from+2, len(r.meters))
	response := &ledgerv1.ListMetersResponse{Meters: r.meters[from:until], CertifiedHeight: 7}
	if until < len(r.meters) {
		response.NextPageToken = strconv.Itoa(until)
	}
	return response, nil
}

// listed is a meter in service, verified until some days from now.
func listed(id string, days int, change ...func(*ledgerv1.ListedMeter)) *ledgerv1.ListedMeter {
	m := &ledgerv1.ListedMeter{MeterId: id, InService: true, Standing: "in service", Module: "speed 1.2.0",
		ModuleStanding: "in force", Algorithm: []byte{0xab, 0xcd, 0xef, 1, 2}, Seal: "47-" + id,
		Site: &recordv1.Site{Name: "BR-101 km " + id, Lane: 2},
		Verification: &recordv1.Verification{Certificate: "2026/" + id, ValidFromUnixNano: now.AddDate(-1, 0, 0).UnixNano(),
			ValidUntilUnixNano: now.AddDate(0, 0, days).UnixNano()}}
	for _, c := range change {
		c(m)
	}
	return m
}

func office() *replica {
	return &replica{meters: []*ledgerv1.ListedMeter{
		listed("1", 10),
		listed("2", 100),
		listed("3", -5, func(m *ledgerv1.ListedMeter) { m.Standing = "out of verification" }),
		listed("4", 10, func(m *ledgerv1.ListedMeter) { m.InService, m.Standing = false, "decommissioned" }),
		listed("5", 400, func(m *ledgerv1.ListedMeter) {
			m.Standing, m.Module, m.ModuleStanding, m.Site.Name = "suspended", "speed 1.20.0", "superseded", "São José"
			m.NewestCapturedAtUnixNano, m.NewestCounter = now.Add(-time.Hour).UnixNano(), 12
		}),
	}}
}

func ids(r *Register) string {
	var list []string
	for _, m := range r.Meters {
		list = append(list, m.Meter)
	}
	return strings.Join(list, " ")
}

func TestTheListHasAllPagesAndWhatTheFilterTakes(t *testing.T) {
	for name, c := range map[string]struct {
		filter Filter
		want   string
	}{
		"all": {Filter{}, "1 2 3 4 5"},
		"verification ends, or has, while in use": {Filter{Expiring: 30 * 24 * time.Hour}, "1 3"},
		"the last moment counts":                  {Filter{Expiring: 10 * 24 * time.Hour}, "1 3"},
		"a moment less does not":                  {Filter{Expiring: 10*24*time.Hour - 1}, "3"},
		"standing":                                {Filter{Standing: "Suspended"}, "5"},
		"module by name":                          {Filter{Module: "speed"}, "1 2 3 4 5"},
		"module by version, not its beginning":    {Filter{Module: "Speed  1.2.0"}, "1 2 3 4"},
		"module by digest":                        {Filter{Module: "abcdef01"}, "1 2 3 4 5"},
		"too little of a digest":                  {Filter{Module: "abcdef0"}, ""},
		"part of the site":                        {Filter{Site: "br-101"}, "1 2 3 4"},
		"site with an accent":                     {Filter{Site: "são"}, "5"},
		"several together": {Filter{Site: "KM", Expiring: 200 * 24 * time.Hour,
			Standing: "in service"}, "1 2"},
	} {
		replica := office()
		r, err := List(t.Context(), replica, c.filter, now)
		if err != nil || ids(r) != c.want || r.Registered != 5 || r.CertifiedHeight != 7 {
			t.Errorf("%s: %q of %d at %d, %v; want %q", name, ids(r), r.Registered, r.CertifiedHeight, err, c.want)
		}
		if len(replica.asked) != 3 || replica.asked[2].GetAtUnixNano() != now.UnixNano() {
			t.Errorf("%s: asked %v", name, replica.asked)
		}
	}
}

func TestAListWithoutStandingsIsRefused(t *testing.T) {
	replica := office()
	replica.meters[4].Standing = ""
	if _, err := List(t.Context(), replica, Filter{}, now); err == nil || !strings.Contains(err.Error(), "--server") {
		t.Errorf("a list without standings: %v", err)
	}
}

func TestTheTextIsForPeople(t *testing.T) {
	r, err := List(t.Context(), office(), Filter{Site: "jos"}, now)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(r.Text()), " ")
	for _, want := range []string{"METER STANDING CERTIFICATE VALID UNTIL SEAL SITE MODULE LAST MEASUREMENT 5 suspended 2026/5 " +
		"2027-04-05T12:00:00Z 47-5 São José, lane 2 speed 1.20.0, superseded 2026-03-01T11:00:00Z", "1 of 5 meters, as of " +
		"2026-03-01T12:00:00Z"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in %q", want, text)
		}
	}
	r.Meters[0].Site, r.Meters[0].Lane, r.Meters[0].LastMeasurement, r.Meters[0].Doubted = "a\tb\nc", 0, "", true
	if text := r.Text(); !strings.Contains(text, `a\u{9}b\u{a}c`) || !strings.Contains(text, "never") ||
		strings.Contains(text, "lane") || !strings.Contains(text, "suspended, in doubt") || strings.Count(text, "\n") != 3 {
		t.Errorf("a site with a line end: %q", text)
	}
	if text := (&Register{AsOf: "2026-03-01T12:00:00Z"}).Text(); text != "0 of 0 meters, as of 2026-03-01T12:00:00Z\n" {
		t.Errorf("an empty register is %q", text)
	}
}

func TestTheTableIsReadAsItWasWritten(t *testing.T) {
	replica := office()
	replica.meters[0].Parameters = []*ledgerv1.MeasuredValue{{Name: "channel_spacing", Unit: "um", Number: 2_000_000,
		Text: "2000000"}, {Name: "threshold", Unit: "permille", Number: 250, Text: "250"}}
	replica.meters[0].Seal, replica.meters[0].Site.Name = `=cmd|' /C calc'!A0`, `road "A", km 1`
	r, err := List(t.Context(), replica, Filter{}, now)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(r.CSV())).ReadAll()
	if err != nil || len(rows) != 6 {
		t.Fatalf("%d rows, %v", len(rows), err)
	}
	first := make(map[string]string)
	for i, name := range rows[0] {
		first[name] = rows[1][i]
	}
	for name, want := range map[string]string{"meter": "1", "standing": "in service", "certificate": "2026/1",
		"seal": `'=cmd|' /C calc'!A0`, "site": `road "A", km 1`, "lane": "2", "doubted": "false",
		"parameters": "channel_spacing: 2 m; threshold: 250 permille", "algorithm": "abcdef0102", "newest_counter": "0",
		"last_measurement": "", "verified_until": "2026-03-11T12:00:00Z"} {
		if got := first[name]; got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestFindAsksOnlyForWhatIsWanted(t *testing.T) {
	r := &replica{meters: []*ledgerv1.ListedMeter{listed("1", 10)}}
	if _, err := Find(t.Context(), r, now, nil, nil); err != nil || len(r.asked) != 0 {
		t.Errorf("%d calls for nothing, %v", len(r.asked), err)
	}
	meters, err := Find(t.Context(), r, now, make([]string, 2500), []string{"2026/1"})
	if err != nil || meters["1"] == nil || len(r.asked) != 4 {
		t.Fatalf("%d meters in %d calls, %v", len(meters), len(r.asked), err)
	}
	for i, request := range r.asked {
		if len(request.GetMeterIds())+len(request.GetCertificates()) != []int{1000, 1000, 500, 1}[i] {
			t.Errorf("call %d has %d ids and %d certificates", i, len(request.GetMeterIds()), len(request.GetCertificates()))
		}
	}
}

// The list is not verified, so even an id or a standing is whatever the replica sent.
func TestNoTextOfAReplicaBecomesAFormula(t *testing.T) {
	r := &Register{Meters: []Meter{row(&ledgerv1.ListedMeter{MeterId: "=1+1", Standing: "+1", ModuleStanding: "@A1"})}}
	rows, err := csv.NewReader(strings.NewReader(r.CSV())).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for i, cell := range rows[1] {
		if strings.IndexAny(cell, "=+-@") == 0 {
			t.Errorf("%s is %q", rows[0][i], cell)
		}
	}
}
