package redact

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"
)

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		`Get "https://user:secret@host/a": EOF`:  `Get "https://user:xxxxx@host/a": EOF`,
		"http://me@example.org:p@ss/word@host":   "http://me@example.org:xxxxx@host",
		"open /home/ftp:/user:secret@host":       "open /home/ftp:/user:xxxxx@host",
		"http://a:b@one and http://:d@two":       "http://a:xxxxx@one and http://:xxxxx@two",
		"postgres://host/db?password=secret&a=b": "postgres://host/db?password=xxxxx&a=b",
		"postgres://user@host:5432/db":           "postgres://user@host:5432/db",
		"ask http://host:80 or me@example.org":   "ask http://host:80 or me@example.org",
	} {
		if got := Text(text); got != want {
			t.Errorf("Text(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestErrorKeepsItsCause(t *testing.T) {
	err := Error(fmt.Errorf("http://user:secret@host: %w", fs.ErrNotExist))
	if !errors.Is(err, fs.ErrNotExist) || err.Error() != "http://user:xxxxx@host: file does not exist" {
		t.Errorf("got %v", err)
	}
}
