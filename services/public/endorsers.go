package public

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/reading/modulefetch"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

// Endorser is an endorser from which the site fetches public modules.
type Endorser struct {
	Address string `yaml:"address" doc:"host:port of the endorser's gRPC server"`
	SPKI    string `yaml:"spki" doc:"SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal"`
}

// Validate reports every invalid field.
func (e Endorser) Validate() error {
	var failures []error
	if err := config.CheckAddressOf(e.Address, config.ComputePort); err != nil {
		failures = append(failures, fmt.Errorf("address: %w", err))
	}
	if _, err := digest.ParseTyped(e.SPKI); err != nil {
		failures = append(failures, fmt.Errorf("spki: %w", err))
	}
	return errors.Join(failures...)
}

// moduleRetryAfter limits how often visitors can make the site ask for a module that no endorser supplies.
const moduleRetryAfter = 5 * time.Second

// setEndorsers replaces the sources of modules.
func (s *Service) setEndorsers(endorsers []Endorser) {
	cache := &modulefetch.Cache{RetryAfter: moduleRetryAfter, OnFailure: func(id digest.Digest, err error) {
		s.log.Warn("cannot fetch a module; check the setting endorsers", "algorithm", id, "error", err)
	}}
	for _, e := range endorsers {
		dial := func(ctx context.Context) (grpc.ClientConnInterface, error) { return s.dial(ctx, e) }
		cache.Endorsers = append(cache.Endorsers, modulefetch.Endorser{Name: e.Address, Dial: dial})
	}
	s.modules.Store(cache)
}

// dial returns an anonymous connection, which closes when ctx ends. It accepts any registered endorser, because a
// module is checked against its digest.
func (s *Service) dial(ctx context.Context, e Endorser) (grpc.ClientConnInterface, error) {
	spki, err := digest.ParseTyped(e.SPKI)
	if err != nil {
		return nil, err
	}
	nodes := s.follower.Registry()
	check := identity.PinnedOr(identity.SPKI(spki), nodes, identity.Registered(nodes, identity.RoleEndorser))
	connection, err := rpcclient.Dial(e.Address, rpcclient.Options{Server: check, Logger: s.log})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = connection.Close() }) // Close fails only if it is called twice
	return connection, nil
}

func (s *Service) module(ctx context.Context, id digest.Digest) ([]byte, error) {
	return s.modules.Load().Get(ctx, id)
}
