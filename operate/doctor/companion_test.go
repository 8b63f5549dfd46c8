package doctor_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/operate/doctor"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/internal/companion"
)

// adminPort is a mock of a companion's admin port.
type adminPort struct {
	service, why      string // "; " separates the reasons
	blocks, connected int
	metrics           string // further lines
}

func (p adminPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	reasons := strings.ReplaceAll(strconv.Quote(p.why), "; ", `", "`)
	text := fmt.Sprintf(`{"service": %q, "ready": %t, "why": [%s]}`, p.service, p.why == "", reasons)
	if r.URL.Path == "/metrics" {
		text = fmt.Sprintf("lacre_follower_blocks %d\nlacre_follower_connected_replicas %d\n", p.blocks, p.connected)
		text += p.metrics
	}
	_, _ = w.Write([]byte(text)) // the report shows a failure
}

func TestAStrandedCompanionIsUnsound(t *testing.T) {
	testtier.Integration(t)
	n := network(t)
	start(t, n)
	plan := founding.CompanionPlan{TSA: []byte("http://127.0.0.1/")}
	for _, name := range companion.Names {
		plan.Companions = append(plan.Companions, founding.Companion{Name: name, Listen: "127.0.0.1:7000"})
	}
	if err := founding.AddCompanions(n.Dir, plan); err != nil {
		t.Fatal(err)
	}
	stamps := filepath.Join(n.Dir, "feeder", "public", "timestamps")
	if err := os.MkdirAll(stamps, 0o700); err != nil {
		t.Fatal(err)
	}
	const many = 1 << 20
	for _, c := range []struct {
		found string
		port  *adminPort
		level doctor.Level
	}{
		{"follows the ledger", &adminPort{blocks: many, connected: 1}, doctor.OK},
		{"is not running", nil, doctor.Fail},
		{"does not keep up", &adminPort{connected: 1}, doctor.Fail},
		{"reaches no replica", &adminPort{blocks: many}, doctor.Fail},
		{"PERMISSION_DENIED", &adminPort{why: "ledger: PERMISSION_DENIED", blocks: many, connected: 1}, doctor.Fail},
		{"catching up", &adminPort{why: "catching up", metrics: "lacre_mirror_waiting 1\n", connected: 1}, doctor.Warn},
		{"catching up: a fault", &adminPort{why: "catching up: a fault", metrics: "lacre_mirror_waiting 0\n",
			connected: 1}, doctor.Fail},
	} {
		t.Run(c.found, func(t *testing.T) {
			for service, name := range companion.ByService {
				address := serveAdmin(t, service, c.port)
				rewrite(t, companion.Path(n.Dir, name), func(text string) string {
					return regexp.MustCompile(`listen: \S+`).ReplaceAllString(text, "listen: "+address)
				})
			}
			date := time.Now()
			stampLevel := doctor.OK
			if c.port == nil {
				date = date.AddDate(0, 0, -2)
				stampLevel = doctor.Fail
			}
			index := fmt.Appendf(nil, "1 %d %064d %016d\n", date.Unix(), 1, 1)
			if err := os.WriteFile(filepath.Join(stamps, "index"), index, 0o600); err != nil {
				t.Fatal(err)
			}
			report := examine(t, doctor.Options{Dir: n.Dir})
			for _, name := range companion.Names {
				named(t, report, name, "ready", c.level, c.found)
			}
			named(t, report, "feeder", "stamps", stampLevel, "the newest time stamp")
			if (report.Verdict == doctor.Unsound) != (c.level == doctor.Fail) {
				t.Errorf("the verdict does not match level %s:\n%s", c.level, report.Text())
			}
		})
	}
}

// serveAdmin returns the address of a mock. If port is nil, nothing listens there.
func serveAdmin(t *testing.T, service string, port *adminPort) string {
	if port == nil {
		return unused(t)
	}
	mock := *port
	mock.service = service
	server := httptest.NewServer(mock)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}
