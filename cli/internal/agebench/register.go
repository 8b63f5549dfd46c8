package agebench

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// register times the registration of many meters from one table, on a new network of four replicas with the default
// settings.
func (o Options) register(ctx context.Context) (_ *Registration, err error) {
	o.say("registering %d meters", o.Register)
	dir := filepath.Join(o.Dir, "register")
	network, err := devnet.CreateAmended(filepath.Join(dir, networkDir), devnet.DefaultShape(), time.Now(),
		func(t *founding.Terms) { t.RecordVersion = o.RecordVersion })
	if err != nil {
		return nil, err
	}
	s := newStage(o, dir, network)
	defer func() { err = errors.Join(err, s.close()) }()
	if err := s.startApproved(ctx); err != nil {
		return nil, err
	}
	if err := writeMeters(filepath.Join(dir, "meters.csv"), o.Register); err != nil {
		return nil, err
	}
	r := &Registration{Meters: o.Register}
	for _, part := range []struct {
		step
		seconds *float64
	}{
		{step{line: "meter batch register meters.csv --out meters.json"}, &r.DraftSeconds},
		{step{line: "statement show meters.json --digest", into: "digest"}, &r.SignSeconds},
		{step{line: "statement sign meters.json --key " + bodyKey + " --digest $digest --out meters.dsse"}, &r.SignSeconds},
		{step{line: "statement submit meters.dsse"}, &r.SubmitSeconds},
	} {
		part.needed = true
		cost := s.run(ctx, part.step)
		*part.seconds += cost.Seconds
		if cost.Failure != "" {
			r.Failure = fmt.Sprintf("lacre %s: %s", part.line, cost.Failure)
			break
		}
	}
	return r, ctx.Err()
}

// startApproved starts all nodes and records an approval of the default module.
func (s *stage) startApproved(ctx context.Context) error {
	var waits []func() error
	for _, node := range s.network.Nodes {
		ready, err := s.start(ctx, node)
		if err != nil {
			return err
		}
		waits = append(waits, ready)
	}
	for _, ready := range waits {
		if err := ready(); err != nil {
			return err
		}
	}
	connection, err := s.network.Dial(devnet.Approval, nil)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	client := approvalv1.NewApprovalServiceClient(connection)
	_, _, err = s.network.ApproveModule(ctx, client, instrument.Default(), 2)
	return err
}

// writeMeters writes a table of new meters for "lacre meter batch register".
func writeMeters(path string, count int) error {
	table := bytes.NewBufferString(
		"meter,spacing (mm),rate (Hz),site,seal,certificate,valid from,valid until,public key\n")
	from, until := time.Now().UTC().Format(time.DateOnly), time.Now().UTC().AddDate(1, 0, 0).Format(time.DateOnly)
	for i := range count {
		public, _, err := ed25519.GenerateKey(nil)
		if err != nil {
			return err
		}
		fmt.Fprintf(table, "new-%06d,2000,1000,km %[1]d,S-%[1]d,C-%[1]d,%s,%s,%x\n", i, from, until, []byte(public))
	}
	return os.WriteFile(path, table.Bytes(), 0o600)
}
