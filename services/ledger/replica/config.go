// Package replica defines the configuration of one replica of the ledger: its identity, its directory, its keys and
// the addresses of the other replicas. The service and the tools for a stopped replica's directory share it.
//
// Source: docs/architecture.md, rule C6: a replica's local information about the other replicas.
//
// Invariant: the configuration grants no permissions. Those are on the ledger.
package replica

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/services/internal/settings"
)

// The bounds of segment_bytes.
const (
	minSegmentBytes = 64 << 10
	maxSegmentBytes = 1 << 30
)

// Config is one replica's configuration. Permissions are not part of it: they are on the ledger.
type Config struct {
	NodeID         string           `yaml:"node_id" doc:"this replica's id, as registered on the ledger"`
	DataDir        string           `yaml:"data_dir" doc:"directory of the ledger and the ordering log"`
	Genesis        string           `yaml:"genesis" doc:"genesis file of the network"`
	TLSKey         string           `yaml:"tls_key" doc:"file of the TLS key (PKCS#8 PEM, mode 0600)"`
	TLSCertificate string           `yaml:"tls_certificate" doc:"file of a certificate chain of that key (PEM), for third-party TLS clients; empty: the node uses a self-signed one"`
	TLSP256        identity.Pair    `yaml:"tls_p256" doc:"second TLS key, P-256, presented to clients that do not support Ed25519 (BoringSSL, Mbed TLS)"`
	SigningKey     string           `yaml:"signing_key" doc:"file of the key that signs events"`
	CosignerKey    string           `yaml:"cosigner_key" doc:"file of the key that cosigns checkpoints"`
	LogKey         string           `yaml:"log_key" doc:"file of the key that signs checkpoints as the log"`
	Server         rpcserver.Config `yaml:"server" doc:"the gRPC server"`
	RaftListen     string           `yaml:"raft_listen" doc:"host:port of the ordering engine's own transport"`
	Tiles          Tiles            `yaml:"tiles" doc:"public access to the certified log over HTTP (C2SP tlog-tiles)"`
	Loopback       bool             `yaml:"loopback" doc:"true for replicas on one machine: short election time-outs"`
	Peers          []Peer           `yaml:"peers" doc:"addresses of the other replicas"`
	BlockInterval  time.Duration    `yaml:"block_interval,omitempty" doc:"time between blocks while the network is busy, at most 500ms; 0 means 200ms, and a negative value turns pacing off. Use one value on all gateways and replicas"`
	SegmentBytes   int64            `yaml:"segment_bytes" doc:"size at which a file of records and raw vectors is full, and is packed in the background; 0: 64 MiB"`
	Cold           ColdConfig       `yaml:"cold" doc:"where raw vectors of old segments are kept; with records: true, their records too"`
	Expiry         ExpiryConfig     `yaml:"expiry" doc:"handling of raw vectors that have expired under a decision on the ledger"`
	Admin          admin.Config     `yaml:"admin" doc:"metrics, profiles, health and version over HTTP, for the operator"`
	Tracing        tracing.Config   `yaml:"tracing" doc:"traces of measurements, to an OpenTelemetry collector"`
}

// About describes the program that reads this configuration.
func (*Config) About() string {
	return `Runs a replica of the ledger. It validates every record, stores it, and cosigns the
log with the replicas of other organisations. A block is certified once a quorum signs it.`
}

// Validate reports every wrong field.
func (c *Config) Validate() error {
	var p settings.Problems
	p.Add("node_id", record.CheckID(c.NodeID))
	p.Require("data_dir", c.DataDir)
	p.Require("genesis", c.Genesis)
	p.Require("tls_key", c.TLSKey)
	p.Require("signing_key", c.SigningKey)
	p.Require("cosigner_key", c.CosignerKey)
	p.Require("log_key", c.LogKey)
	p.Add("raft_listen", config.CheckListen(c.RaftListen))
	p.Add("block_interval", pace.Check(c.BlockInterval))
	n := c.SegmentBytes
	p.If(n != 0 && (n < minSegmentBytes || n > maxSegmentBytes), "segment_bytes", "is %d, want 0 or %d to %d", n,
		minSegmentBytes, maxSegmentBytes)
	p = append(p, c.Cold.validate(), c.validateExpiry(), c.Tiles.Validate(), ValidatePeers(c.Peers))
	return errors.Join(p...)
}

// StoreDir returns the directory of the ledger's store.
func (c *Config) StoreDir() string { return filepath.Join(c.DataDir, "store") }

// RaftDir returns the directory of the ordering log.
func (c *Config) RaftDir() string { return filepath.Join(c.DataDir, "raft") }
