// Package approval implements the notified body's entry point to the ledger. It accepts statements that were signed
// offline, and answers queries from certified state.
//
// Source: architecture, "The path of one measurement"; the paper, section
// VI-D.
package approval

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"

	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/callers"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/services/approval/internal/api"
	"github.com/lacre-metrology/lacre/services/internal/node"
	"github.com/lacre-metrology/lacre/services/internal/settings"
)

// Config is the approval service's configuration.
type Config struct {
	NodeID         string           `yaml:"node_id" doc:"this node's id, as registered on the ledger"`
	TLSKey         string           `yaml:"tls_key" doc:"file of the TLS key (PKCS#8 PEM, mode 0600)"`
	TLSCertificate string           `yaml:"tls_certificate" doc:"file of a certificate chain of that key (PEM), for third-party TLS clients; empty: the node uses a self-signed one"`
	TLSP256        identity.Pair    `yaml:"tls_p256" doc:"second TLS key, P-256, presented to clients that do not support Ed25519 (BoringSSL, Mbed TLS)"`
	Server         rpcserver.Config `yaml:"server" doc:"the gRPC server"`
	Ledger         follower.Config  `yaml:"ledger" doc:"the ledger to follow and submit to"`
	Admin          admin.Config     `yaml:"admin" doc:"metrics, profiles, health and version over HTTP, for the operator"`
}

// About describes the program that reads this configuration.
func (*Config) About() string {
	return `Runs the approval service of a notified body. It accepts statements that were
signed offline, such as the approval of an algorithm or the registration of a meter, checks
them and submits them to the ledger.`
}

// Validate reports every wrong field.
func (c *Config) Validate() error {
	var p settings.Problems
	p.Add("node_id", record.CheckID(c.NodeID))
	p.Require("tls_key", c.TLSKey)
	return errors.Join(p...)
}

// Service is an approval service. Create it with New, then call either Run (once) or Close.
type Service struct{ node *node.Node }

// maxMessageBytes is large enough for a statement or a page of a listing.
const maxMessageBytes = 4 << 20

// New opens the ports. Call Run to serve.
func New(c Config, log *slog.Logger) (_ *Service, err error) {
	if err := errors.Join(c.Validate(), c.Ledger.Validate()); err != nil {
		return nil, err
	}
	s := &Service{node: node.New("approval", c.NodeID, log)}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	n := s.node
	if err := n.LoadIdentity(c.TLSKey, c.TLSCertificate, c.TLSP256); err != nil {
		return nil, err
	}
	if err := n.Follow(c.Ledger, tracing.Config{}); err != nil {
		return nil, err
	}
	c.Server.MaxMessageBytes = cmp.Or(c.Server.MaxMessageBytes, maxMessageBytes)
	if err := n.Listen(c.Server, rpcserver.Options{Allow: callers.Approval()}); err != nil {
		return nil, err
	}
	approvalv1.RegisterApprovalServiceServer(n, api.New(n.Follower))
	if err := n.OpenAdmin(c.Admin, nil); err != nil {
		return nil, err
	}
	return s, nil
}

// Reload applies the replica list of a changed configuration without interrupting service. If it returns an error,
// nothing has changed.
func (s *Service) Reload(c Config) error {
	if err := errors.Join(c.Validate(), c.Ledger.Validate()); err != nil {
		return err
	}
	return s.node.Follower.SetReplicas(c.Ledger.Replicas)
}

// Addr returns the address of the gRPC server.
func (s *Service) Addr() net.Addr { return s.node.Server.Addr() }

// AdminAddr returns the address of the admin port, or nil if there is none.
func (s *Service) AdminAddr() net.Addr { return s.node.Admin.Addr() }

// Close releases what New opened. Use it only for a service that is never run.
func (s *Service) Close() error { return s.node.Close() }

// Run serves until ctx ends.
func (s *Service) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, s.node.Follower.Close()) }()
	run := s.node.Runner()
	run.AddFunc("readiness", s.node.Ready)
	run.AddFunc("grpc", s.node.Server.Run)
	return run.Run(ctx)
}
