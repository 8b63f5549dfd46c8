// Package serviceconfig generates example configuration files for all services, and validates a
// configuration together with the files that it names.
//
// Source: package platform/config, which reads these files.
//
// Invariants:
//   - An example is generated from the service's own Config, so it cannot contain an unknown key.
//   - A file is decoded and validated by the service's own Config. This package adds only the checks of the
//     referenced files.
//   - Validation changes nothing and never exposes a private key.
package serviceconfig

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/internal/formats/yamlfile"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/services/approval"
	"github.com/lacre-metrology/lacre/services/compute"
	"github.com/lacre-metrology/lacre/services/ingest"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/services/mirror"
	"github.com/lacre-metrology/lacre/services/public"
)

// Names lists the services. Each has a program lacre-NAME, except the feeder, which is "lacre witness feed".
var Names = []string{"ledger", "compute", "ingest", "approval", "public", "mirror", "feeder"}

// Port is one port of a service.
type Port struct {
	Service  string `json:"service"`
	Number   int    `json:"port"` // suggested number; every port is configurable
	Key      string `json:"key"`  // configuration key
	Protocol string `json:"protocol"`
	Reach    string `json:"reached_by"`
}

// Ports lists the ports of all services. The numbers are suggestions, used by the examples and by lacre
// init. The tiles port is off unless it is configured.
var Ports = []Port{
	{"ledger", config.LedgerPort, "server.listen", "gRPC over TLS 1.3", "every node, readers and auditors"},
	{"ledger", config.RaftPort, "raft_listen", "ordering, mutual TLS 1.3", "only the other replicas"},
	{"ledger", 7403, "admin.listen", "HTTP", "the operator, on this machine"},
	{"ledger", 7404, "tiles.listen", "HTTP or HTTPS", "everybody; off unless configured"},
	{"compute", config.ComputePort, "server.listen", "gRPC over TLS 1.3",
		"gateways, and all who install or fetch modules"},
	{"compute", 7413, "admin.listen", "HTTP", "the operator, on this machine"},
	{"ingest", 7421, "server.listen", "gRPC over TLS 1.3", "meters"},
	{"ingest", 7423, "admin.listen", "HTTP", "the operator, on this machine"},
	{"approval", 7431, "server.listen", "gRPC over TLS 1.3", "notified bodies, manufacturers, and the public"},
	{"approval", 7433, "admin.listen", "HTTP", "the operator, on this machine"},
	{"public", 7441, "server.listen", "HTTP or HTTPS", "browsers, or the web server in front of it"},
	{"public", 7443, "admin.listen", "HTTP", "the operator, on this machine"},
	{"feeder", 7451, "listen", "HTTP", "the web server in front of it"},
	{"feeder", 7453, "admin.listen", "HTTP", "the operator, on this machine"},
	{"mirror", 7463, "admin.listen", "HTTP", "the operator, on this machine"},
}

// DefaultPort returns the suggested number of a port. It panics if the port is not in Ports.
func DefaultPort(service, key string) int {
	for _, p := range Ports {
		if p.Service == service && p.Key == key {
			return p.Number
		}
	}
	panic("serviceconfig: no port " + service + " " + key)
}

const (
	// unknown is a placeholder for a digest that the operator must fill in. It matches no key, so a
	// forgotten placeholder cannot connect to anything.
	unknown = "0000000000000000000000000000000000000000000000000000000000000000"

	etc, lib = "/etc/lacre/", "/var/lib/lacre/"
)

// empty returns an empty Config for a service, to decode into.
func empty(service string) any {
	switch service {
	case "ledger":
		return new(replica.Config)
	case "compute":
		return new(compute.Config)
	case "ingest":
		return new(ingest.Config)
	case "approval":
		return new(approval.Config)
	case "public":
		return new(public.Config)
	case "mirror":
		return new(mirror.Config)
	case "feeder":
		return new(feeder.ServiceConfig)
	}
	return nil
}

// UnknownError reports an unknown service name.
type UnknownError struct{ Service string }

func (e *UnknownError) Error() string {
	return fmt.Sprintf("there is no service %q; want one of %s", e.Service, strings.Join(Names, ", "))
}

// Example returns a commented example of a service's configuration file. The error is an *UnknownError or
// an encoding error.
func Example(service string) ([]byte, error) {
	if !slices.Contains(Names, service) {
		return nil, &UnknownError{service}
	}
	text, err := config.Example(example(service))
	if err != nil {
		return nil, err
	}
	// cold.records and interpreter_only are omitted when false, so that earlier releases can read generated files.
	// The example sets them only to have them rendered.
	text = bytes.Replace(text, []byte("\ninterpreter_only: true\n"), []byte("\ninterpreter_only: false\n"), 1)
	text = bytes.Replace(text, []byte("\n  records: true\n"), []byte("\n  records: false\n"), 1)
	return append([]byte("# Example configuration of lacre-"+service+", written by `lacre config example "+service+
		"`: edit a copy, not this file.\n# Replace each all-zero digest with the real one. Every key is a "+
		"file of mode 0600 that only its service can read.\n\n"),
		text...), nil
}

// Help returns the manual of a service; see [daemon.Help].
func Help(service string) string { return daemon.Help(service, empty(service)) }

func example(service string) any {
	port := func(key string) string { return fmt.Sprintf(":%d", DefaultPort(service, key)) }
	key := func(name string) string { return etc + service + "/" + name + ".pem" }
	ledgerPort, raftPort := DefaultPort("ledger", "server.listen"), DefaultPort("ledger", "raft_listen")
	follow := follower.Config{NetworkID: unknown, State: lib + service + "/ledger.state"}
	for _, o := range []string{"a", "b", "c", "d"} {
		follow.Replicas = append(follow.Replicas, follower.Endpoint{Address: fmt.Sprintf("replica-%s.example:%d", o,
			ledgerPort), SPKI: unknown})
	}
	p256 := identity.Pair{Key: key("tls-p256"), Certificate: etc + service + "/tls-p256.crt"}
	operator := admin.Config{Listen: "127.0.0.1" + port("admin.listen")}
	if service == "mirror" { // it has no server
		follow.State = config.Here + "/ledger.state"
		return &mirror.Config{Database: mirror.Database{SQLite: config.Here + "/lacre.db"}, Trust: config.Here + "/trust",
			Ledger: follow, Admin: operator}
	}
	if service == "feeder" {
		follow.State = config.Here + "/ledger.state"
		return &feeder.ServiceConfig{Dir: config.Here, Trust: lib + "trust", Ledger: follow, Every: time.Minute,
			Listen: "127.0.0.1" + port("listen"), Admin: operator}
	}
	server := rpcserver.Config{Listen: port("server.listen")}
	switch service {
	case "ledger":
		c := &replica.Config{
			NodeID: "replica-a", DataDir: lib + "ledger", Genesis: etc + "genesis",
			TLSKey: key("tls"), TLSP256: p256, SigningKey: key("signing"), CosignerKey: key("cosigner"), LogKey: key("log"),
			Server: server, RaftListen: port("raft_listen"), BlockInterval: pace.Default, Admin: operator,
			Cold: replica.ColdConfig{Records: true, CheckPeriod: 2160 * time.Hour}, // see Example
		}
		for _, o := range []string{"b", "c", "d"} {
			host := "replica-" + o + ".example"
			c.Peers = append(c.Peers, replica.Peer{NodeID: "replica-" + o, Address: fmt.Sprintf("%s:%d", host, ledgerPort),
				RaftAddress: fmt.Sprintf("%s:%d", host, raftPort)})
		}
		return c
	case "compute":
		return &compute.Config{
			NodeID: "endorser-b", TLSKey: key("tls"), TLSP256: p256, SigningKey: key("signing"),
			Modules: lib + "compute/modules", Server: server, Ledger: follow, Admin: operator,
			InterpreterOnly: true, // see Example
		}
	case "ingest":
		c := &ingest.Config{
			NodeID: "gateway-a", TLSKey: key("tls"), TLSP256: p256, SigningKey: key("signing"), Server: server, Ledger: follow,
			BlockInterval: pace.Default, StuckAfter: time.Minute,
			Evidence: ingest.EvidenceConfig{Store: lib + "ingest/evidence"}, Admin: operator,
			Gateways: []ingest.Gateway{{NodeID: "gateway-a-2", Address: "gateway-a-2.example" + port("server.listen")}},
		}
		for _, o := range []string{"b", "c", "d"} {
			c.Endorsers = append(c.Endorsers, ingest.Endorser{
				NodeID: "endorser-" + o, Address: fmt.Sprintf("endorser-%s.example:%d", o, DefaultPort("compute",
					"server.listen")), SPKI: unknown,
			})
		}
		return c
	case "public":
		follow.State = config.Here + "/ledger.state" // its unit can write nowhere else
		c := &public.Config{Server: public.Server{Listen: "127.0.0.1" + port("server.listen")}, Ledger: follow,
			Daily: lib + "daily", Admin: operator}
		for _, o := range []string{"b", "c", "d"} {
			address := fmt.Sprintf("endorser-%s.example:%d", o, DefaultPort("compute", "server.listen"))
			c.Endorsers = append(c.Endorsers, public.Endorser{Address: address, SPKI: unknown})
		}
		return c
	default:
		return &approval.Config{NodeID: "approval-a", TLSKey: key("tls"), TLSP256: p256, Server: server, Ledger: follow,
			Admin: operator}
	}
}

// Detect returns the service that a configuration file is for, based on the keys that are unique to each
// service. It returns an error unless exactly one service matches.
func Detect(text []byte) (string, error) {
	text, err := userfile.Text(text)
	if err != nil {
		return "", err
	}
	var keys map[string]yaml.Node
	if err := yamlfile.Unmarshal(text, &keys); err != nil {
		return "", cmp.Or(config.Decode(text, new(struct{})), err) // Decode's error includes a remedy
	}
	var fit []string
	for service, own := range map[string][]string{
		"ledger": {"data_dir", "genesis", "cosigner_key", "log_key", "raft_listen", "peers"}, "compute": {"modules"},
		"ingest": {"endorsers"}, "mirror": {"database"}, "feeder": {"dir", "timestamps"},
	} {
		if slices.ContainsFunc(own, func(key string) bool { _, ok := keys[key]; return ok }) {
			fit = append(fit, service)
		}
	}
	_, follows := keys["ledger"]
	_, named := keys["node_id"]
	_, keyed := keys["tls_key"]
	switch {
	case slices.Equal(fit, []string{"ingest"}) && follows && !named && !keyed: // the site lists endorsers too
		return "public", nil
	case len(fit) == 1:
		return fit[0], nil
	case len(fit) == 0 && follows && (named || keyed):
		return "approval", nil
	case len(fit) == 0 && follows: // the public service needs no identity
		return "public", nil
	}
	slices.Sort(fit)
	return "", fmt.Errorf("cannot detect the service, because the file has keys of %d services %v: give the service",
		len(fit), fit)
}
