package office

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/register"
)

var exportNames = []string{"register.csv", "register.xlsx"}

// A fleet is a network whose replica generates its meters for each request.
type fleet struct {
	drafting.Network
	ledgerv1.LedgerServiceClient
	thousands int
	onLookup  func() error // called for each request that names meters
}

func (f *fleet) Replica(ctx context.Context, call func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	return call(ctx, f)
}

func (*fleet) GetCheckpoint(context.Context, *ledgerv1.GetCheckpointRequest,
	...grpc.CallOption) (*ledgerv1.GetCheckpointResponse, error) {
	return new(ledgerv1.GetCheckpointResponse), nil
}

func (f *fleet) ListMeters(_ context.Context, r *ledgerv1.ListMetersRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMetersResponse, error) {
	page := new(ledgerv1.ListMetersResponse)
	ids := r.GetMeterIds()
	if len(ids) == 0 {
		thousand, _ := strconv.Atoi(r.GetPageToken())
		for i := range 1000 {
			ids = append(ids, fmt.Sprintf("br-%03d%03d", thousand, i))
		}
		if thousand+1 < f.thousands {
			page.NextPageToken = strconv.Itoa(thousand + 1)
		}
	} else if err := f.onLookup(); err != nil {
		return nil, err
	}
	for _, id := range ids {
		page.Meters = append(page.Meters, &ledgerv1.ListedMeter{MeterId: id, Standing: "in service", Seal: "S-" + id,
			Algorithm: make([]byte, 32), Site: &recordv1.Site{Name: "km " + id},
			Verification: &recordv1.Verification{Certificate: "C/" + id}})
	}
	return page, nil
}

// open returns the routes of an office that has loaded the fleet's register.
func (f *fleet) open(t *testing.T) http.Handler {
	t.Helper()
	o := &Office{Config: Config{Desk: drafting.Desk{Network: f}}}
	check(t, o.register.Reload(t.Context(), f, time.Now()))
	return o.routes()
}

func exportRequest(t *testing.T, name string) *http.Request {
	t.Helper()
	return httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/export/"+name, http.NoBody)
}

func liveBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestAnExportDoesNotHoldTheRegister(t *testing.T) {
	const limitBytes = 6 << 20
	f := &fleet{thousands: 20}
	routes := f.open(t)
	for _, name := range exportNames {
		var peak int64
		f.onLookup = func() error {
			peak = max(peak, liveBytes())
			return nil
		}
		before := liveBytes()
		response := new(httptest.ResponseRecorder) // discards the body
		routes.ServeHTTP(response, exportRequest(t, name))
		if response.Code != http.StatusOK || peak-before > limitBytes {
			t.Errorf("%s: status %d with %d bytes in use, want at most %d",
				name, response.Code, peak-before, limitBytes)
		}
	}
}

func TestAnExportIsCompleteOrAnErrorPage(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	f := &fleet{thousands: 3}
	routes := f.open(t)
	for _, name := range exportNames {
		lookups := 0
		f.onLookup = func() error {
			lookups++
			if lookups == f.thousands {
				return errors.New("the replica has stopped")
			}
			return nil
		}
		response := httptest.NewRecorder()
		routes.ServeHTTP(response, exportRequest(t, name))
		if response.Code != http.StatusBadGateway || response.Header().Get("Content-Disposition") != "" ||
			!strings.Contains(response.Body.String(), "replica has stopped") {
			t.Errorf("%s: status %d with the headers %v, want an error page", name, response.Code, response.Header())
		}
	}

	list, err := register.List(t.Context(), f, register.Filter{}, time.Now())
	check(t, err)
	want := "\ufeff" + list.CSV()
	response := httptest.NewRecorder()
	routes.ServeHTTP(response, exportRequest(t, "register.csv"))
	if response.Body.String() != want {
		t.Errorf("the export (%d bytes) differs from the list (%d bytes)", response.Body.Len(), len(want))
	}
	if got := response.Header().Get("Content-Length"); got != strconv.Itoa(len(want)) {
		t.Errorf("Content-Length is %q, want %d", got, len(want))
	}
	left, err := os.ReadDir(temporary)
	check(t, err)
	if len(left) > 0 {
		t.Errorf("temporary files remain: %v", left)
	}
}
