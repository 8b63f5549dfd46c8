package operator

import (
	"cmp"
	"encoding/hex"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/trustfile"
)

// configure reads the configuration file, if there is one, and merges it with the flags.
//
// One systemd unit serves machines with and without that file, and its released overrides add flags. The unit therefore
// gives --prefer-config, with which the flags supply only what the file omits.
func (r *witnessFeed) configure(flags *pflag.FlagSet) error {
	preferred := r.configPath == "" && r.preferredPath != "" && !portable.IsAbsent(r.preferredPath)
	if preferred {
		r.configPath = r.preferredPath
	}
	if r.configPath == "" {
		return nil
	}
	file := new(feeder.ServiceConfig)
	if err := config.Load(r.configPath, file); err != nil {
		return base.Usage("%w", err)
	}
	if preferred {
		r.dropUnusedDefaults(file)
	} else if name := conflictingFlag(flags, file); name != "" {
		return base.Usage("--%s conflicts with %s: change the setting there, and omit the flag", name, r.configPath)
	}
	r.file = file
	if preferred || !flags.Changed("dir") {
		r.dir = file.Dir
	} else {
		file.Ledger.State = "" // a trial in another directory leaves the feeder's files alone
	}
	r.every = cmp.Or(file.Every, r.every)
	r.listen = cmp.Or(file.Listen, r.listen)
	if file.Witnesses.Enabled() {
		r.witnesses = file.Witnesses.Policy
		r.key.File = file.Witnesses.Key
		r.key.Program = file.Witnesses.Signer
		r.key.PassphraseFile = cmp.Or(file.Witnesses.PassphraseFile, r.key.PassphraseFile)
	}
	if !r.wantsWitnesses() && !r.wantsStamps() {
		return base.Usage("%s gives the feeder nothing to do: set timestamps (docs/operate/timestamps.md), "+
			"witnesses (docs/operate/witnesses.md) or both", r.configPath)
	}
	return nil
}

// dropUnusedDefaults forgets the unit's default key and policy if this feeder has neither and never had witnesses.
func (r *witnessFeed) dropUnusedDefaults(file *feeder.ServiceConfig) {
	published := filepath.Join(file.Dir, feeder.PublicDir, feeder.PolicyFile)
	if portable.IsAbsent(r.key.File) && portable.IsAbsent(r.witnesses) && portable.IsAbsent(published) {
		r.key.File = ""
		r.witnesses = ""
	}
}

// conflictingFlag returns the name of a given flag whose setting the file has too, or "".
func conflictingFlag(flags *pflag.FlagSet, file *feeder.ServiceConfig) string {
	names := []string{"network", "server", "spki", "trust"}
	if file.Every != 0 {
		names = append(names, "every")
	}
	if file.Listen != "" {
		names = append(names, "listen")
	}
	if file.Witnesses.Enabled() {
		names = append(names, "witnesses", "key", "signer")
	}
	if file.Timestamps.Enabled() {
		names = append(names, "tsa", "tsa-file", "authorities", "stamp-hash", "stamp-every")
	}
	for _, name := range names {
		if flags.Changed(name) {
			return name
		}
	}
	return ""
}

func (r *witnessFeed) wantsWitnesses() bool {
	return r.witnesses != "" || r.key.File != "" || r.key.Program != ""
}

func (r *witnessFeed) wantsStamps() bool {
	return r.stamps.wanted() || r.file != nil && r.file.Timestamps.Enabled()
}

// stamping returns the settings for time stamps, or nil if none are wanted.
func (r *witnessFeed) stamping() (*feeder.Stamping, error) {
	if r.file == nil || !r.file.Timestamps.Enabled() {
		return r.stamps.config()
	}
	stamping, err := r.file.Timestamps.Read()
	if err != nil {
		return nil, base.Usage("%s: timestamps: %w", r.configPath, err)
	}
	return stamping, nil
}

// trustBundle reads the trust bundle, and compares it with --pin.
func (r *witnessFeed) trustBundle() (*trust.Bundle, error) {
	if r.file == nil {
		return r.trust.Required(&r.Target)
	}
	bundle, err := trustfile.Read(r.file.Trust)
	if err != nil {
		return nil, err
	}
	if err := checkSameNetwork(bundle, r.file.Ledger.NetworkID); err != nil {
		return nil, base.Usage("%s: trust and ledger.network_id belong to different networks: %w", r.configPath, err)
	}
	return bundle, r.trust.Check(bundle)
}

func checkSameNetwork(bundle *trust.Bundle, networkID string) error {
	id, err := digest.ParseTyped(networkID)
	if err != nil {
		return err
	}
	return tlog.CheckOrigin(bundle.Origin(), id)
}

// ledger returns the ledger to follow. It returns nil if the feeder connects like any other command: for one round
// without a configuration file, or if no network directory gives the network's id.
func (r *witnessFeed) ledger(bundle *trust.Bundle) (*follower.Config, error) {
	if r.file != nil {
		return &r.file.Ledger, nil
	}
	network, err := r.Network()
	if err != nil {
		return nil, err
	}
	knowsID := network != nil && checkSameNetwork(bundle, network.NetworkID) == nil
	if r.once || !knowsID {
		return nil, nil
	}
	replicas, err := r.readReplicas()
	if err != nil {
		return nil, err
	}
	state := filepath.Join(r.dir, "ledger.state")
	return &follower.Config{NetworkID: network.NetworkID, Replicas: replicas, State: state}, nil
}

// readReplicas reads the replicas from the configuration file, or else from the network directory.
func (r *witnessFeed) readReplicas() ([]follower.Endpoint, error) {
	if r.file != nil {
		var file feeder.ServiceConfig
		err := config.Load(r.configPath, &file)
		return file.Ledger.Replicas, err
	}
	endpoints, err := r.Endpoints(recordv1.Role_ROLE_REPLICA)
	if err != nil {
		return nil, err
	}
	var replicas []follower.Endpoint
	for _, e := range endpoints {
		replicas = append(replicas, follower.Endpoint{Address: e.Address, SPKI: hex.EncodeToString(e.SPKI[:])})
	}
	return replicas, nil
}
