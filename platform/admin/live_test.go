package admin

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func livez(l *liveness) (status int, body string) {
	response := httptest.NewRecorder()
	l.ServeHTTP(response, nil)
	return response.Code, response.Body.String()
}

func TestLivezFailsWhileAPartHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		released := make(chan struct{})
		var logged strings.Builder
		l := newLiveness(map[string]func(){"stuck": func() { <-released }, "healthy": func() {}},
			slog.New(slog.NewTextHandler(&logged, nil)))
		go l.run(t.Context())

		<-time.After(time.Hour)
		synctest.Wait()
		status, body := livez(l)
		if status != http.StatusServiceUnavailable || body != `{"parts":["stuck"],"status":"hung"}`+"\n" {
			t.Errorf("while a part hangs: %d %s", status, body)
		}
		if strings.Count(logged.String(), "part=stuck") != 1 {
			t.Errorf("want one line about the hang, got %q", &logged)
		}

		close(released)
		synctest.Wait()
		if status, body := livez(l); status != http.StatusOK {
			t.Errorf("afterwards: %d %s", status, body)
		}
	})
}

func TestLivezPassesWhileEveryProbeWaitsForASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const write = 10 * time.Second // the bound of rule R3
		slow := func() {
			select {
			case <-time.After(5 * write):
			case <-t.Context().Done():
			}
		}
		l := newLiveness(map[string]func(){"store": slow}, slog.New(slog.DiscardHandler))
		go l.run(t.Context())
		for range 600 {
			<-time.After(time.Second)
			if status, body := livez(l); status != http.StatusOK {
				t.Fatalf("%d %s", status, body)
			}
		}
	})
}

// While a process is paused, its clock advances and its ticker keeps a single tick.
func TestLivezPassesAfterAPauseDuringAProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLiveness(map[string]func(){"store": func() { <-t.Context().Done() }}, slog.New(slog.DiscardHandler))
		l.round(t.Context())
		<-time.After(time.Hour)
		l.round(t.Context())
		if status, body := livez(l); status != http.StatusOK {
			t.Errorf("%d %s", status, body)
		}
	})
}
