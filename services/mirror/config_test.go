package mirror

import (
	"strings"
	"testing"
)

func TestValidate(t *testing.T) {
	err := (&Config{From: "yesterday", Meters: []string{"sp-*", "sp-["}, Keep: -1,
		ForgedRecoveries: []string{"abc"}}).Validate()
	for _, key := range []string{"trust:", "from:", "meters[1]:", "keep:", "forged_recoveries[0]:"} {
		if err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s is not reported: %v", key, err)
		}
	}
	for d, want := range map[Database]string{
		{}:                                       "exactly one",
		{SQLite: "a", Postgres: "postgres:///b"}: "exactly one",
		{Postgres: "host=db password=secret"}:    "not a URL",
		{Postgres: "host=db ssl_mode=verify-full"}:        "not a URL",
		{Postgres: "postgres://db/b&sslmode=verify-full"}: "begin the URL's parameters with ?",
		{Postgres: "postgres://me:secret@db:port/b"}:      "not a URL",
		{Postgres: "postgres://me:secret@db/b"}:           "passfile",
		{Postgres: "postgres://db/b?password=secret"}:     "passfile",
	} {
		if err := d.Validate(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(),
			"secret") {
			t.Errorf("%+v: %v, want %q and no password", d, err, want)
		}
	}
}
