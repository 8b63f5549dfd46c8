package serviceconfig

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/mirror"
)

var keyLine = regexp.MustCompile(`^( *(?:- )?)([a-z_0-9]+):(.*)$`)

// A slip in any key of any service is an error, so that it never selects a default such as "all meters".
func TestNoSlipIsIgnored(t *testing.T) {
	for _, service := range Names {
		text, err := Example(service)
		if err == nil {
			err = config.Decode(text, empty(service))
		}
		if err != nil {
			t.Fatalf("%s: %v", service, err)
		}
		lines := strings.Split(string(text), "\n")
		for i, line := range lines {
			for _, slip := range slipsOf(line) {
				changed := strings.Join(slices.Concat(lines[:i], []string{slip}, lines[i+1:]), "\n")
				if config.Decode([]byte(changed), empty(service)) == nil {
					t.Errorf("%s: %q is accepted", service, slip)
				}
			}
		}
	}
}

func slipsOf(line string) []string {
	parts := keyLine.FindStringSubmatch(line)
	if parts == nil {
		return nil
	}
	start := parts[1]
	key := parts[2]
	value := parts[3]
	indent := strings.Repeat(" ", len(start))
	slips := []string{
		start + key + "x:" + value,
		start + strings.ToUpper(key) + ":" + value,
		start + key + "\u200b:" + value,
		start + key + "\u00ad:" + value,
		line + "\n" + indent + key + ":" + value,
		line + "\n---\n" + key + ":" + value,
	}
	if slices.Contains([]string{"meters", "from", "keep"}, key) { // limits on what a mirror stores
		slips = append(slips, start+key+":", start+key+": ~", start+key+":\n"+indent+"#  - road")
	}
	if value == " []" {
		slips = append(slips, start+key+":\n"+indent+"  - ", start+key+": [null]")
	}
	return slips
}

func TestPostgresNeverLosesItsTLSMode(t *testing.T) {
	for query, refused := range map[string]bool{
		"sslmode=verify-full&passfile=p":              false,
		"sslmode=verify-full;passfile=p":              true,
		"sslmode=":                                    true,
		"sslmode=require&sslrootcert=":                true,
		"sslmode=disable&sslmode=verify-full":         true,
		"SSLMode=verify-full":                         true,
		"passfile=p?sslmode=verify-full":              true,
		"passfile=p#&sslmode=verify-full":             true,
		"ssl_mode=verify-full":                        true,
		"ssl-mode=verify-full":                        true,
		"tlsmode=verify-full":                         true,
		"sslmod=verify-full":                          true,
		"sslmode+=verify-full":                        true,
		"sslmode=require&ssl_root_cert=ca":            true,
		"sslmode=require&channelbinding=require":      true,
		"sslmode=require&sslcert=c&sslkey=k&sslsni=0": false,
		"search_path=s&connect_timeout=2&service=s&options=o&target_session_attrs=any": false,
	} {
		database := mirror.Database{Postgres: "postgres://mirror@db.example/lacre?" + query}
		if err := database.Validate(); (err != nil) != refused {
			t.Errorf("%s: error %v, want one: %t", query, err, refused)
		}
	}
}

func TestPostgresWithoutTLSModeOnlyWarns(t *testing.T) {
	for address, warns := range map[string]bool{
		"postgres://mirror@db.example/lacre":                     true,
		"postgres:///lacre?host=db.example":                      true,
		"postgres://mirror@db.example/lacre?sslmode=verify-full": false,
		"postgres:///lacre?host=/run/postgresql":                 false,
	} {
		database := mirror.Database{Postgres: address}
		if err := database.Validate(); err != nil || (database.Warning() != "") != warns {
			t.Errorf("%s: error %v, warning %q; want only a warning: %t", address, err, database.Warning(), warns)
		}
	}
}
