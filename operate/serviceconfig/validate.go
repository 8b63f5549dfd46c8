package serviceconfig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/core/witness"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/mounted"
	"github.com/lacre-metrology/lacre/platform/trustfile"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/services/mirror"
	"github.com/lacre-metrology/lacre/services/public"
)

// Problem is one validation finding.
type Problem struct {
	Line int    `json:"line,omitempty"` // line in the configuration file, starting at 1; 0 if not applicable
	Text string `json:"text"`
	// Unchecked reports that the check cannot run from here, not that it failed.
	Unchecked bool `json:"unchecked,omitempty"`
}

// Validate decodes the text of a service's configuration file at path. If withFiles is set, it also checks every file
// that the configuration names and writes a probe into every store. It returns all problems at once. Problems in the
// configuration file are in line order.
func Validate(service, path string, text []byte, withFiles bool) ([]Problem, error) {
	into := empty(service)
	if into == nil {
		return nil, &UnknownError{service}
	}
	var problems []Problem
	if err := config.DecodeAt(path, text, into); err != nil {
		problems = split(err)
	}
	if withFiles {
		problems = append(problems, unfilled(text)...)
		for _, err := range files(into) {
			text := err.Error()
			if why, known := cause.Of(err); known {
				text += "; " + why.String()
			}
			problems = append(problems, Problem{Text: text, Unchecked: errors.Is(err, bucket.ErrCredentials)})
		}
	}
	return problems, nil
}

// unfilled finds the all-zero placeholder digests left over from an example.
func unfilled(text []byte) (problems []Problem) {
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		if key, value, _ := strings.Cut(line, ":"); strings.Contains(value, unknown) {
			problems = append(problems, Problem{Line: number, Text: strings.Trim(key, " -") +
				": replace these zeros with the digest"})
		}
	}
	return problems
}

var lineOf = regexp.MustCompile(`^line (\d+): `)

// split converts each line of a joined error into a Problem.
func split(err error) []Problem {
	var problems []Problem
	for _, text := range strings.Split(escape.Error(err), "\n") {
		p := Problem{Text: text}
		if m := lineOf.FindStringSubmatch(text); m != nil {
			p.Line, _ = strconv.Atoi(m[1]) // the expression matches only digits
			p.Text = strings.TrimPrefix(text, m[0])
		}
		problems = append(problems, p)
	}
	return problems
}

// named is a file that a configuration refers to. The service's own validation handles an empty path.
type named struct{ key, path string }

// files reports what is wrong with the files that a configuration names.
func files(c any) []error {
	var failures []error
	add := func(key string, err error) {
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", key, err))
		}
	}
	keys := func(list ...named) {
		for _, n := range list {
			if n.path != "" {
				_, err := identity.ReadKey(n.path)
				add(n.key, err)
			}
		}
	}
	shown := func(keyPath, path string, p256 identity.Pair) {
		if keyPath == "" {
			return
		}
		if _, err := identity.Load(keyPath); err != nil {
			add("tls_key", err)
			return
		}
		own := identity.Pair{Key: keyPath, Certificate: path}
		if _, err := identity.LoadBoth(own, identity.Pair{}); err != nil {
			add("tls_certificate", err)
		} else if _, err := identity.LoadBoth(own, p256); err != nil {
			add("tls_p256", err)
		}
	}
	switch c := c.(type) {
	case *replica.Config:
		list := []named{{"tls_key", c.TLSKey}, {"signing_key", c.SigningKey}, {"cosigner_key", c.CosignerKey},
			{"log_key", c.LogKey}}
		shown(c.TLSKey, c.TLSCertificate, c.TLSP256)
		keys(list[1:]...)
		add("signing_key, cosigner_key, log_key, tls_key", shared(list))
		add("genesis", genesis(c.Genesis))
		add("data_dir", initialised(c.DataDir))
		add("cold.store", store(c.Cold.Store, c.Expiry.DeleteCold))
		add("tracing", c.Tracing.CheckFiles())
	case *compute.Config:
		shown(c.TLSKey, c.TLSCertificate, c.TLSP256)
		keys(named{"signing_key", c.SigningKey})
		add("modules", directory(c.Modules))
		add("tracing", c.Tracing.CheckFiles())
	case *ingest.Config:
		shown(c.TLSKey, c.TLSCertificate, c.TLSP256)
		keys(named{"signing_key", c.SigningKey})
		err := mounted.Beside(c.SigningKey).Check(c.Evidence.Store)
		if err == nil {
			err = store(c.Evidence.Store, true)
		}
		add("evidence.store", err)
		add("tracing", c.Tracing.CheckFiles())
	case *approval.Config:
		shown(c.TLSKey, c.TLSCertificate, c.TLSP256)
	case *public.Config:
		_, err := c.Server.Certificate()
		add("server", err)
	case *mirror.Config:
		keys(named{"tls_key", c.TLSKey})
		add("trust", trustBundle(c.Trust))
	case *feeder.ServiceConfig:
		add("trust", trustBundle(c.Trust))
		add("dir", directory(c.Dir))
		add("witnesses", witnessFiles(c.Witnesses))
		if c.Timestamps.Validate() == nil {
			_, err := c.Timestamps.Read()
			add("timestamps", err)
		}
	}
	return failures
}

func trustBundle(path string) error {
	if path == "" {
		return nil
	}
	_, err := trustfile.Read(path)
	return err
}

// witnessFiles checks the feeder's policy and key. It does not decrypt a key or run a signer.
func witnessFiles(c feeder.WitnessConfig) error {
	if c.Policy == "" {
		return nil
	}
	text, err := userfile.ReadText(c.Policy)
	if err != nil {
		return fmt.Errorf("policy: %w", err)
	}
	if _, err := witness.ParsePolicy(string(text)); err != nil {
		return fmt.Errorf("policy: %s: %w", c.Policy, err)
	}
	if c.Key == "" {
		return nil
	}
	if c.PassphraseFile == "" {
		_, err = identity.ReadKey(c.Key)
	} else {
		_, err = os.Stat(c.Key)
	}
	if err != nil {
		return fmt.Errorf("key: %w", err)
	}
	return nil
}

// shared returns an error if one key has two uses.
func shared(list []named) error {
	var seen []string
	for _, n := range list {
		key, err := identity.ReadKey(n.path)
		if err != nil {
			continue // already reported
		}
		if slices.Contains(seen, string(key)) {
			return fmt.Errorf("%s has a key that is also used for something else", n.path)
		}
		seen = append(seen, string(key))
	}
	return nil
}

func genesis(path string) error {
	if path == "" {
		return nil
	}
	_, err := datadir.ReadGenesis(path)
	return err
}

// initialised checks that a replica's ledger exists.
func initialised(dir string) error {
	if dir == "" {
		return nil
	}
	if _, err := os.Stat(filepath.Join(dir, "store")); err != nil {
		return fmt.Errorf("the replica has no ledger yet: create it with \"lacre init DIR --network NETDIR\" for a "+
			"founding member, with \"lacre ledger join\" for a member that joins later or after a lost disk, or with "+
			"\"lacre ledger restore\" from a backup: %w", err)
	}
	return nil
}

// store checks that a probe can be written to, read from and erased from a store. A missing directory is
// accepted, because the service creates it.
func store(location string, erases bool) error {
	if location == "" {
		return nil
	}
	err := bucket.Examine(context.Background(), location, erases)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", bucket.Shown(location), err)
	}
	return nil
}

// directory checks that path is a directory. A missing one is accepted, because the service creates it.
func directory(path string) error {
	info, err := os.Stat(path)
	switch {
	case path == "" || errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", path)
	}
	return nil
}
