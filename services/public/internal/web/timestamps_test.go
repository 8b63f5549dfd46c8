package web

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lacre-metrology/lacre/audit/feeder"
)

// stampFiles returns the public directory of a feeder without witnesses. Each file but the index contains its name.
func stampFiles() fstest.MapFS {
	rest := " " + strings.Repeat("a", 64) + " " + strings.Repeat("b", 16) + "\n"
	files := fstest.MapFS{"timestamps/index": {Data: []byte("5 1700000000" + rest + "9 1800000000" + rest)}, "key": {}}
	for _, name := range []string{"retirements", "000001.txt", "000001-1.tsr", "000001-9.tsr", "1.txt", "index.tmp"} {
		files["timestamps/"+name] = &fstest.MapFile{Data: []byte(name)}
	}
	return files
}

func TestOnlyTimeStampFilesArePublished(t *testing.T) {
	s := newSite(t, nil)
	s.witnessFiles = stampFiles()
	for name, want := range map[string]string{"retirements": "text/plain; charset=utf-8",
		"000001.txt": "text/plain; charset=utf-8", "000001-1.tsr": "application/timestamp-reply"} {
		response := s.ask("/timestamps/" + name)
		content, err := io.ReadAll(response.Body)
		if got := response.Header.Get("Content-Type"); err != nil || got != want || string(content) != name {
			t.Errorf("%s: got %q of type %s, want type %s: %v", name, content, got, want, err)
		}
	}
	for _, name := range []string{"", "000002.txt", "000001-9.tsr", "1.txt", "index.tmp", "..%2Fkey"} {
		if got := s.ask("/timestamps/" + name).StatusCode; got != http.StatusNotFound {
			t.Errorf("%q: status %d, want 404", name, got)
		}
	}
}

func TestTheSiteIsASourceOfTimeStamps(t *testing.T) {
	open := func(files fs.FS) (*feeder.Timestamps, error) {
		s, err := New(Options{Witnesses: files})
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(s)
		defer server.Close()
		return feeder.OpenTimestamps(t.Context(), server.URL)
	}
	if stamps, err := open(stampFiles()); err != nil || stamps.Len() != 2 {
		t.Errorf("got %v, %v, want two stamps", stamps, err)
	}
	if _, err := open(nil); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a site without a feeder gives %v, want %v", err, fs.ErrNotExist)
	}
	if _, err := open(fstest.MapFS{"timestamps/index": {Mode: fs.ModeDir}}); err == nil {
		t.Error("an unreadable index was served as an empty one")
	}
}

func TestLedgerHasTheNewestTimeStamp(t *testing.T) {
	s := newSite(t, nil)
	for name, c := range map[string]struct {
		files fstest.MapFS
		want  stamp
		warns bool
	}{
		"no witnesses":    {stampFiles(), stamp{"000001.txt", "9", "2027-01-15T08:00:00Z"}, false},
		"only witnesses":  {files: published(t, s.ledger)},
		"no stamp yet":    {files: fstest.MapFS{"timestamps/index": {}}},
		"damaged index":   {files: fstest.MapFS{"timestamps/index": {Data: []byte("9 1800000000000 a\n")}}, warns: true},
		"no checkpoint":   {files: fstest.MapFS{"timestamps/index": {}, "witnesses": {}}, warns: true},
		"wrong directory": {files: fstest.MapFS{}, warns: true},
	} {
		var log strings.Builder
		s.witnessFiles, s.fresh, s.log = c.files, newFresh(), slog.New(slog.NewTextHandler(&log, nil))
		var got stamp
		if newest := get[standing](s, "/api/ledger").Timestamp; newest != nil {
			got = *newest
		}
		if got != c.want || (log.Len() > 0) != c.warns {
			t.Errorf("%s: got %+v, want %+v; log: %s", name, got, c.want, &log)
		}
	}
}
