package web

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/reason"
)

// routesDaily serves the daily files (package audit/daily) unchanged from their directory.
func (s *Server) routesDaily(mux *http.ServeMux) {
	mux.Handle("GET /daily/{path...}", s.answers(freshFor, func(r *http.Request) (any, error) {
		return s.dailyFile(r.PathValue("path"))
	}))
}

// dailyPath matches the path of every daily file. No path element may begin with a dot.
var dailyPath = regexp.MustCompile(`^(?:[a-z0-9][a-z0-9.-]*/)*[a-z0-9][a-z0-9.-]*\.json$`)

// maxDailyBytes is the size of the largest file that is served, enough for a day of 100,000 meters.
const maxDailyBytes = 128 << 20

// emptyLists holds the responses for index files that do not exist yet. A page requests these files first, and
// their absence is not an error.
var emptyLists = map[string]string{
	daily.IndexPath:            `{"format":"` + daily.IndexFormat + `","spans":[]}`,
	"counterproofs/index.json": `{"format":"lacre/counterproofs/v1","reports":[]}`,
}

func (s *Server) dailyFile(path string) (*file, error) {
	var opened fs.File
	err := fs.ErrNotExist
	if s.daily != nil && dailyPath.MatchString(path) {
		opened, err = s.daily.Open(path)
	}
	if list := emptyLists[path]; list != "" && errors.Is(err, fs.ErrNotExist) {
		return &file{contentType: "application/json", content: []byte(list)}, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, reason.New(reason.NotFound, "there is no daily file %.100q", path)
	}
	if err != nil {
		return nil, err
	}
	defer opened.Close() //nolint:errcheck // it was only read.
	content, err := io.ReadAll(io.LimitReader(opened, maxDailyBytes+1))
	if err != nil {
		return nil, err
	}
	if len(content) > maxDailyBytes {
		return nil, reason.New(reason.TooLarge, "daily file %s has more than %d bytes", path, maxDailyBytes)
	}
	return &file{contentType: "application/json", content: content, closed: strings.HasPrefix(path, "days/")}, nil
}

// yearLong is how long browsers and caches may keep immutable content.
const yearLong = 365 * 24 * time.Hour
