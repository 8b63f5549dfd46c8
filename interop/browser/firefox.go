package browser

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/system/supervisor"
)

// reporter is a script that posts the page's first error, or else the text of its main element once the selector
// matches.
const reporter = `
(() => {
  const report = (text) => fetch("/report", { method: "POST", body: text });
  addEventListener("error", (event) => report("error: " + event.message));
  addEventListener("unhandledrejection", (event) => report("error: " + event.reason));
  addEventListener("securitypolicyviolation", (event) => report("error: " + event.violatedDirective));
  const timer = setInterval(() => {
    if (document.querySelector(%q)) {
      clearInterval(timer);
      report(document.querySelector("main").innerText);
    }
  }, 100);
})();
`

// Firefox opens a path of the site in Firefox over a BadLink, waits until the selector matches, and returns the page's
// text. Debian has no driver for Firefox, so the link adds a script that reports back.
func Firefox(t testing.TB, site *Site, path, selector string) string {
	t.Helper()
	link := newLink(t, site, fmt.Sprintf(reporter, selector))
	nowhere := httptest.NewServer(http.HandlerFunc(refuse)) // proxy for all hosts except loopback
	defer nowhere.Close()
	proxy, err := url.Parse(nowhere.URL)
	if err != nil {
		t.Fatal(err)
	}
	profile, err := os.MkdirTemp("", "lacre-firefox-*") // t.TempDir would fail while a child process still writes
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(profile) //nolint:errcheck // a temporary folder.
	preferences := fmt.Sprintf(`user_pref("network.proxy.type", 1);
user_pref("network.proxy.http", %[1]q);
user_pref("network.proxy.http_port", %[2]s);
user_pref("network.proxy.ssl", %[1]q);
user_pref("network.proxy.ssl_port", %[2]s);
user_pref("network.proxy.failover_direct", false);
user_pref("network.proxy.allow_bypass", false);
user_pref("network.connectivity-service.enabled", false);
user_pref("network.captive-portal-service.enabled", false);
user_pref("datareporting.policy.dataSubmissionEnabled", false);
user_pref("browser.startup.homepage_override.mstone", "ignore");
`, proxy.Hostname(), proxy.Port())
	if err := os.WriteFile(filepath.Join(profile, "user.js"), []byte(preferences), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	//nolint:gosec // the arguments are the test's.
	command := exec.CommandContext(ctx, "firefox-esr", "--headless", "--no-remote", "--profile", profile, link.URL+path)
	command.Env = append(os.Environ(), "HOME="+profile)
	log := filepath.Join(profile, "firefox.log")
	firefox, err := running.starter.Spawn(command, log, nil)
	if err != nil {
		t.Fatalf("Firefox (Debian: apt install firefox-esr) cannot be started: %v", err)
	}
	select {
	case text := <-link.reports:
		cancel()
		<-firefox.Done()
		if strings.HasPrefix(text, "error: ") {
			t.Fatalf("Firefox reports an %s", text)
		}
		return strings.Join(strings.Fields(text), " ")
	case <-firefox.Done():
		t.Fatalf("Firefox ended without a result: %v\n%s", firefox.Wait(), supervisor.Tail(log, 100))
		return ""
	}
}
