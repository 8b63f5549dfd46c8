package replica

import (
	"errors"
	"time"

	"github.com/lacre-metrology/lacre/services/internal/settings"
)

// ColdConfig sets where the raw vectors and records of old segments are kept, and at what age they move there.
type ColdConfig struct {
	Store       string        `yaml:"store" doc:"a directory, or the URL of a bucket such as s3://NAME?region=R&prefix=ID/ (keys in the environment or in ~/.aws), dedicated to this replica; empty: all raw vectors stay on the local disk"`
	After       time.Duration `yaml:"after" doc:"age, in ledger time, at which raw vectors and records move to cold storage; 0 means 2160h (90 days)"`
	Records     bool          `yaml:"records,omitempty" doc:"true: old records move too, with their part of the index, once the network is at record version 5. Earlier releases then refuse the data directory"`
	Timeout     time.Duration `yaml:"timeout" doc:"time limit of one request to cold storage; 0 means 30s"`
	CheckPeriod time.Duration `yaml:"check_period,omitempty" doc:"time within which every object in cold storage is read and compared with its digest, at least 10m; 0 means 2160h (90 days)"`
}

func (c *ColdConfig) validate() error {
	var p settings.Problems
	p.If(c.After < 0, "cold.after", "is %s, want 0 or more", c.After)
	p.If(c.Records && c.Store == "", "cold.records", "requires cold.store")
	p.If(c.CheckPeriod != 0 && c.CheckPeriod < 10*time.Minute, "cold.check_period", "is %s, want 0 or at least 10m",
		c.CheckPeriod)
	p.If(c.Timeout < 0, "cold.timeout", "is %s, want 0 or more", c.Timeout)
	return errors.Join(p...)
}

// ExpiryConfig sets what this replica does with raw vectors that a decision on the ledger has expired
// (docs/adr/0017). The decision does not oblige any replica to drop them.
type ExpiryConfig struct {
	Drop       bool `yaml:"drop" doc:"true: permanently delete raw vectors that have expired under a decision on the ledger, one packed segment at a time; false: this replica keeps them"`
	DeleteCold bool `yaml:"delete_cold" doc:"true: their objects in cold storage are deleted too; false: they remain but are no longer read"`
}

func (c *Config) validateExpiry() error {
	if c.Expiry.DeleteCold && (!c.Expiry.Drop || c.Cold.Store == "") {
		return errors.New("expiry.delete_cold: requires expiry.drop: true and cold.store")
	}
	return nil
}
