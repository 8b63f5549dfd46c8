// Package mirror defines the configuration of lacre-mirror, which copies a ledger's measurements into an SQL database.
// The service is in a separate package, so that programs that only handle the configuration link no database driver.
package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/nearest"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Config is the configuration of a mirror.
type Config struct {
	Database Database        `yaml:"database" doc:"the database to write to; set either sqlite or postgres"`
	Trust    string          `yaml:"trust" doc:"file of the network's trust bundle; later configurations are verified from it"`
	Ledger   follower.Config `yaml:"ledger" doc:"the ledger to mirror"`
	TLSKey   string          `yaml:"tls_key" doc:"file of an observer's key (PEM); required unless the measurements are public"`
	From     string          `yaml:"from" unlimited:"'' to store everything" doc:"earliest capture time to store, such as 2027-01-01; empty stores everything. It cannot be changed later"`
	Meters   []string        `yaml:"meters" unlimited:"[] to store all meters" doc:"ids of the meters to store, where * matches any text; empty stores all meters"`
	Keep     time.Duration   `yaml:"keep" unlimited:"0 to keep measurements permanently" doc:"how long to keep a measurement after it was recorded, such as 400d; 0 keeps it permanently"`
	Codes    bool            `yaml:"notice_codes" doc:"whether to store notice codes; a code gives access to a measurement's raw signals"`
	Admin    admin.Config    `yaml:"admin" doc:"metrics, profiles, health and version over HTTP, for the operator"`

	ForgedRecoveries []string `yaml:"forged_recoveries" doc:"digests of recoveries that the network's organisations did not sign; the mirror holds no records for them"`
}

// Database names exactly one database.
type Database struct {
	SQLite   string `yaml:"sqlite" doc:"file of an SQLite database; it is created if it does not exist"`
	Postgres string `yaml:"postgres" doc:"URL without a password, such as postgres://mirror@db.example/lacre?sslmode=verify-full&passfile=/etc/lacre/mirror/pgpass"`
}

// About describes the program that reads this configuration.
func (*Config) About() string {
	return `Follows a ledger, verifies it, and keeps its measurements and statements in SQLite or PostgreSQL.
It does not need to be registered. It needs an observer's key unless the measurements are public.`
}

// Validate reports every invalid field.
func (c *Config) Validate() error {
	var failures []error
	if c.Trust == "" {
		failures = append(failures, errors.New("trust: missing; give the file of the network's trust bundle"))
	}
	if c.From != "" {
		if _, err := notation.ParseMoment(c.From); err != nil {
			failures = append(failures, fmt.Errorf("from: %w", err))
		}
	}
	for i, pattern := range c.Meters {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			failures = append(failures, fmt.Errorf("meters[%d]: %q is not an id or a pattern such as sp-*", i,
				pattern))
		}
	}
	for i, recovery := range c.ForgedRecoveries {
		if _, err := digest.ParseTyped(recovery); err != nil {
			failures = append(failures, fmt.Errorf("forged_recoveries[%d]: %w; copy it from mirror.held_by", i, err))
		}
	}
	if c.Keep < 0 {
		failures = append(failures, fmt.Errorf("keep: %s is negative; want a duration such as 400d, or 0", c.Keep))
	}
	return errors.Join(failures...)
}

// Validate reports every invalid field. Its errors never quote the URL, which may contain a password.
func (d Database) Validate() error {
	if (d.SQLite == "") == (d.Postgres == "") {
		return errors.New("sqlite, postgres: give exactly one of them")
	}
	if d.Postgres == "" {
		return nil
	}
	u, err := url.Parse(d.Postgres)
	if err != nil || u.Scheme != "postgres" && u.Scheme != "postgresql" {
		return errors.New("postgres: not a URL of the form postgres://USER@HOST/DATABASE")
	}
	if _, given := u.User.Password(); given || u.Query().Has("password") {
		return errors.New("postgres: the URL contains a password; put it into a password file, and add ?passfile=FILE")
	}
	return checkTLSParameters(u)
}

// tlsParameters are the driver's parameters that protect the connection.
var tlsParameters = []string{"sslmode", "sslrootcert", "sslcert", "sslcertmode", "sslkey", "sslpassword", "sslsni",
	"sslnegotiation", "channel_binding", "require_auth"}

// checkTLSParameters refuses a URL in which a TLS parameter could be lost. The driver's default trusts any server.
func checkTLSParameters(u *url.URL) error {
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil || u.Fragment != "" || strings.Contains(u.RawQuery, "?") {
		return errors.New("postgres: the URL's parameters cannot be read; join them with &, and escape any ; ? # or %")
	}
	if strings.Contains(u.Path, "sslmode=") {
		return errors.New("postgres: sslmode is part of the database's name; begin the URL's parameters with ?")
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		meant := nearest.Name(strings.Replace(strings.ToLower(name), "tls", "ssl", 1), tlsParameters)
		if meant != "" && meant != name {
			return fmt.Errorf("postgres: the URL has an unknown parameter that resembles %s; spell it exactly so", meant)
		}
		values := query[name]
		if (name == "sslmode" || name == "sslrootcert") && (len(values) > 1 || values[0] == "") {
			return fmt.Errorf("postgres: give %s once, and with a value", name)
		}
	}
	return nil
}

// Warning returns advice about a valid setting that may be unsafe, or "".
func (d Database) Warning() string {
	u, err := url.Parse(d.Postgres)
	if d.Postgres == "" || err != nil {
		return ""
	}
	query := u.Query()
	host := cmp.Or(query.Get("host"), u.Host)
	isSocket := host == "" || strings.HasPrefix(host, "/")
	if isSocket || query.Has("sslmode") {
		return ""
	}
	return "database.postgres has no sslmode, and the default accepts any server, even without TLS; " +
		"add sslmode=verify-full to the URL"
}
