package web

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestAnEscapedLinkIsNeitherRepeatedNorCached(t *testing.T) {
	s := newSite(t, nil)
	const secret = "7QX3-M2PK-9ZRT-H4WD"
	for _, path := range []string{"/check/%23north/41/", "/check%23north%2F41%2F", "/check/%2523north%252F41%252F",
		"/check/?lang=en%23north/41/", "/check/%3Flang%3Den%23code%3Dnorth/41/", "/check//%23north/41/"} {
		response := s.ask(path + secret)
		page, err := io.ReadAll(response.Body)
		if err != nil {
			t.Fatal(err)
		}
		if response.StatusCode != http.StatusOK || !strings.Contains(string(page), "location.replace") {
			t.Errorf("%s: %s, %s", path, response.Status, page)
		}
		if all := fmt.Sprint(response.Header, string(page)); strings.Contains(all, secret) {
			t.Errorf("%s: the response has the code: %s", path, all)
		}
		for name, want := range map[string]string{"Cache-Control": "no-store", "Referrer-Policy": "no-referrer",
			"Content-Security-Policy": "default-src 'none'; script-src 'sha256-"} {
			if got := response.Header.Get(name); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s is %q, want %q", path, name, got, want)
			}
		}
	}
	if response := s.ask("/absent%23north"); response.StatusCode != http.StatusNotFound {
		t.Errorf("another page: %s", response.Status)
	}
}
