package web

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/core/reason"
)

// stampName matches the names in the feeder's folder of time stamps (docs/formats.md, "Time stamps").
var stampName = regexp.MustCompile(`^(?:index|retirements|\d{6,9}(?:\.txt|-[1-8]\.tsr))$`)

// routesTimestamps streams the feeder's time stamps unchanged. Clients verify them.
func (s *Server) routesTimestamps(mux *http.ServeMux) {
	mux.HandleFunc("GET /timestamps/{name}", func(w http.ResponseWriter, r *http.Request) {
		name := r.PathValue("name")
		opened, err := s.openStampFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			err = reason.New(reason.NotFound, "this site has no time stamp file %.100q", name)
		}
		if err != nil {
			s.answer(r, func(*http.Request) (any, error) { return nil, err }).serve(w, r, "no-store")
			return
		}
		defer opened.Close() //nolint:errcheck // it was only read.
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		if strings.HasSuffix(name, ".tsr") {
			w.Header().Set("Content-Type", "application/timestamp-reply")
		}
		w.Header().Set("Cache-Control", maxAge(freshFor)) // the feeder replaces the files of an interrupted stamp
		if _, err := io.Copy(patientWriter{w}, opened); err != nil {
			panic(http.ErrAbortHandler) // the client must not mistake a part of the file for all of it
		}
	})
}

func (s *Server) openStampFile(name string) (fs.File, error) {
	if s.witnessFiles == nil || !stampName.MatchString(name) {
		return nil, fs.ErrNotExist
	}
	return s.witnessFiles.Open("timestamps/" + name)
}

// stamp is a line of the feeder's index. The site does not verify it.
type stamp struct {
	File     string `json:"file"` // the statement, under /timestamps
	TreeSize string `json:"tree_size"`
	Time     string `json:"time"`
}

// newestStamp returns the last line of the index, or nil if there is none.
func (s *Server) newestStamp() (*stamp, error) {
	index, err := s.openStampFile("index")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer index.Close() //nolint:errcheck // it was only read.
	lines := bufio.NewScanner(index)
	count := 0
	last := ""
	for ; lines.Scan(); count++ {
		last = lines.Text()
	}
	if lines.Err() != nil || count == 0 {
		return nil, lines.Err()
	}
	var size, dateUnix uint64
	if _, err := fmt.Sscanf(last, "%d %11d ", &size, &dateUnix); err != nil {
		return nil, fmt.Errorf("line %d: %w", count, err)
	}
	return &stamp{File: fmt.Sprintf("%06d.txt", count-1), TreeSize: decimal(size), Time: unixText(dateUnix)}, nil
}
