package machinebackup

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/internal/formats/yamlfile"
	"github.com/lacre-metrology/lacre/internal/system/safepath"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const feederDir = "feeder"

// A service is a configuration file in the organisation's directory. It is read without its Go type, so that a new
// setting with a path is saved without a change to this package.
type service struct {
	file     string
	program  string // one of serviceconfig.Names, or "feeder"
	settings []setting
}

type setting struct {
	Name  string // such as "evidence.store"
	Value string
}

// pathSetting matches the settings whose values are paths even if they are relative.
var pathSetting = regexp.MustCompile(
	`(^|[._])(key|certificate|ca|dir|file|store|modules|genesis|trust|state|sqlite|witnesses|policy|authorities)$`)

func (s *service) get(name string) string {
	for _, one := range s.settings {
		if one.Name == name {
			return one.Value
		}
	}
	return ""
}

func (s *service) nodeID() string { return s.get("node_id") }

// home returns the directory that the layout gives to the service.
func (s *service) home() string { return filepath.Dir(s.file) }

// publicDir returns the directory in which a feeder publishes its time stamps.
func (s *service) publicDir() string {
	return filepath.Join(cmp.Or(s.get("dir"), s.home()), feeder.PublicDir)
}

func (s *service) unit() string {
	if s.program == feederDir || s.program == "mirror" {
		return "lacre-" + s.program
	}
	return "lacre-" + s.program + "@" + filepath.Base(s.home())
}

// checkLedgerLinks refuses a service's links in a replica's directories, which other packages open by their paths.
func (s *service) checkLedgerLinks() error {
	if cold := s.get("cold.store"); filepath.IsAbs(cold) {
		if err := safepath.CheckTree(cold); err != nil {
			return err
		}
	}
	return safepath.CheckTree(s.get("data_dir"))
}

// configFiles lists the configuration files in an organisation's directory.
func configFiles(root string) []string {
	return append(glob(root, "nodes/*/config.yaml"), glob(root, feederDir+"/config.yaml")...)
}

// readService reads a configuration file, and makes its paths absolute.
func readService(root, file string) (*service, error) {
	if err := safepath.Check(file); err != nil {
		return nil, err
	}
	text, err := config.Read(file)
	if err != nil {
		return nil, err
	}
	s := &service{file: file, program: feederDir}
	if filepath.Dir(file) != filepath.Join(root, feederDir) {
		if s.program, err = validProgram(file, text); err != nil {
			return nil, err
		}
	}
	if text, err = userfile.Text(text); err != nil {
		return nil, err
	}
	var tree map[string]any
	if err := yamlfile.Unmarshal(text, &tree); err != nil {
		return nil, err
	}
	if len(tree) == 0 {
		return nil, errors.New("it has no settings")
	}
	s.collect("", tree)
	if err := s.placePaths(); err != nil {
		return nil, err
	}
	return s, nil
}

// validProgram validates a configuration, and returns the service that it is for.
func validProgram(file string, text []byte) (string, error) {
	program, err := serviceconfig.Detect(text)
	if err != nil {
		return "", err
	}
	problems, err := serviceconfig.Validate(program, file, text, false)
	for _, p := range problems {
		if !p.Unchecked {
			return "", errors.New(p.Text)
		}
	}
	return program, err
}

func (s *service) collect(name string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, child := range value {
			s.collect(strings.TrimPrefix(name+"."+key, "."), child)
		}
	case []any:
		for _, child := range value {
			s.collect(name, child)
		}
	case nil:
	default:
		if text := fmt.Sprint(value); text != "" {
			s.settings = append(s.settings, setting{name, text})
		}
	}
}

func (s *service) placePaths() error {
	placed := struct {
		TLSKey   string `yaml:"tls_key"` // shows whether the directory was moved
		Settings []setting
	}{s.get("tls_key"), s.settings}
	if err := config.Place(s.file, &placed); err != nil {
		return err
	}
	for i, one := range s.settings {
		switch {
		case filepath.IsAbs(one.Value):
			s.settings[i].Value = filepath.Clean(one.Value)
		case strings.HasPrefix(one.Value, "file://"):
			store, err := bucket.OpenExisting(one.Value)
			if err != nil {
				return err
			}
			s.settings = append(s.settings, setting{one.Name + ".url", one.Value})
			s.settings[i].Value = filepath.Clean(store.Where(""))
			if err := store.Close(); err != nil {
				return err
			}
		case pathSetting.MatchString(one.Name) && !strings.Contains(one.Value, "://"):
			s.settings[i].Value = filepath.Join(filepath.Dir(s.file), one.Value) // a container's working directory
		}
	}
	return nil
}

// store returns the location of a store, with the parameters of any URL.
func (s *service) store(name string) string {
	if url := s.get(name + ".url"); url != "" {
		return url
	}
	return s.get(name)
}
