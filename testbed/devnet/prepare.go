package devnet

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typetest"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// The simulated measuring point of every meter.
const (
	Loops                = 2
	SpacingMillimetres   = netdir.SpacingMillimetres // distance between the leading edges of the loops
	SampleRateMillihertz = 1_000_000
)

// Terms drafts the next approval in a built-in module's chain. The given number of endorsing organisations must
// agree on each result.
func (n *Network) Terms(ctx context.Context, client approvalv1.ApprovalServiceClient, module *instrument.Module,
	required int, report digest.Digest) (*approval.Approval, error) {
	manufacturer, err := statement.ReadKey(n.KeyPath(Manufacturer))
	if err != nil {
		return nil, err
	}
	key, err := statement.VerifierKey(manufacturer.Public())
	if err != nil {
		return nil, err
	}
	place, err := statement.PlaceOf(ctx, client, record.SubjectAlgorithm(module.Digest))
	if err != nil {
		return nil, err
	}
	var endorsing []policy.Policy
	for _, organisation := range n.endorsing() {
		endorsing = append(endorsing, policy.Organisation(organisation))
	}
	return statement.Approval(place, time.Now(), module, NotifiedBody, Manufacturer, key,
		policy.OutOf(required, endorsing...), report), nil
}

// Approve signs the terms as the notified body and as the manufacturer, and records them.
func (n *Network) Approve(ctx context.Context, client approvalv1.ApprovalServiceClient,
	terms *approval.Approval) (*envelope.Envelope, *approvalv1.SubmitStatementResponse, error) {
	var signers []crypto.Signer
	for _, owner := range []string{NotifiedBody, Manufacturer} {
		key, err := statement.ReadKey(n.KeyPath(owner))
		if err != nil {
			return nil, nil, err
		}
		signers = append(signers, key)
	}
	payload, err := terms.Encode()
	if err != nil {
		return nil, nil, err
	}
	signed, err := record.SignStatement(record.TypeApproval, payload, signers...)
	if err != nil {
		return nil, nil, err
	}
	answer, err := statement.Submit(ctx, client, signed)
	if err != nil {
		return nil, nil, fmt.Errorf("approve the module: %w", err)
	}
	return signed, answer, nil
}

// The files that ApproveModule leaves in the network's directory.
const (
	TypeTestFile = "type-test.json" // the report that the approval names
	ApprovalFile = "approval.dsse"  // the approval as both parties signed it
)

// ApproveModule deploys an instrument's current module. It runs a short type test, records an approval that requires
// the given number of organisations to agree, and installs the module at the endorsers.
func (n *Network) ApproveModule(ctx context.Context, client approvalv1.ApprovalServiceClient,
	of *instrument.Instrument, required int) (*approval.Approval, *approvalv1.SubmitStatementResponse, error) {
	module := of.Current()
	report, err := typeTest(ctx, of)
	if err != nil {
		return nil, nil, err
	}
	if err := os.WriteFile(filepath.Join(n.Dir, TypeTestFile), report, 0o600); err != nil {
		return nil, nil, err
	}
	terms, err := n.Terms(ctx, client, module, required, digest.Plain(report))
	if err != nil {
		return nil, nil, err
	}
	signed, answer, err := n.Approve(ctx, client, terms)
	if err != nil {
		return nil, nil, err
	}
	file, err := signed.Encode()
	if err != nil {
		return nil, nil, err
	}
	if err := os.WriteFile(filepath.Join(n.Dir, ApprovalFile), file, 0o600); err != nil {
		return nil, nil, err
	}
	return terms, answer, n.Install(ctx, n.Endorsers(), module.Bytes())
}

// typeTest returns the report of a short type test, using the module's twin if it has one.
func typeTest(ctx context.Context, of *instrument.Instrument) (report []byte, err error) {
	module := of.Current()
	bench, err := typetest.New(ctx, module.Bytes(), module.Twin != nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, bench.Close(context.WithoutCancel(ctx))) }()
	findings, err := of.TypeTest.Run(ctx, instrument.TestOptions{Passes: 1}, bench.Measure)
	if err != nil {
		return nil, err
	}
	return typetest.NewReport(digest.Digest(module.Digest).String(), bench.Name, findings).JSON()
}

// Endorsers returns the ids of all endorsers.
func (n *Network) Endorsers() []string {
	var ids []string
	for _, node := range n.ByRole(recordv1.Role_ROLE_ENDORSER) {
		ids = append(ids, node.ID)
	}
	return ids
}

// AtEndorsers calls endorsers in turn, with the identity of the gateway that contracted them.
func (n *Network) AtEndorsers(ids []string, f func(computev1.ComputeServiceClient) error) error {
	gateway, err := n.NodeIdentity(Gateway)
	if err != nil {
		return err
	}
	for _, id := range ids {
		connection, err := n.Dial(id, gateway)
		if err != nil {
			return err
		}
		if err := errors.Join(f(computev1.NewComputeServiceClient(connection)), connection.Close()); err != nil {
			return fmt.Errorf("endorser %s: %w", id, err)
		}
	}
	return nil
}

// Install installs a module at endorsers.
func (n *Network) Install(ctx context.Context, ids []string, module []byte) error {
	return n.AtEndorsers(ids, func(client computev1.ComputeServiceClient) error {
		_, err := client.InstallAlgorithm(ctx, &computev1.InstallAlgorithmRequest{Module: module})
		return err
	})
}

// AwaitEndorsers waits until endorsers have seen a certified block. Until then, they do not know the meters
// registered in it.
func (n *Network) AwaitEndorsers(ctx context.Context, ids []string, height uint64) error {
	return n.AwaitEndorsersOf(ctx, instrument.Default().Current().Digest, ids, height)
}

// AwaitEndorsersOf is like AwaitEndorsers for a network in which another module is approved.
func (n *Network) AwaitEndorsersOf(ctx context.Context, module digest.Digest, ids []string, height uint64) error {
	return n.AtEndorsers(ids, func(client computev1.ComputeServiceClient) error {
		for {
			// Any batch, even an invalid one, is answered with the endorser's newest block.
			response, err := client.Endorse(ctx,
				&computev1.EndorseRequest{Algorithm: module[:],
					Samples: []*computev1.SignedSample{{Header: []byte{0}}}})
			if err != nil || response.GetCertifiedHeight() >= height {
				return err
			}
			if err := Pause(ctx, 20*time.Millisecond); err != nil {
				return err
			}
		}
	})
}

// Registration details of a simulated meter, in addition to its instrument's Model and Site.
const (
	SimulatedNone        = netdir.SimulatedNone // type approval and seal
	SimulatedCertificate = netdir.SimulatedCertificate
)

// Simulated returns the registration of a simulated speed meter. The caller may modify it.
func Simulated(id string, key crypto.PublicKey, tls *identity.Node) statement.Meter {
	m := SimulatedAs(instrument.Default(), id, key, tls)
	m.SpacingMillimetres = SpacingMillimetres
	m.Site.LatitudeE7 = -235505000
	m.Site.LongitudeE7 = -466333000
	m.Site.Lane = 1
	return m
}

// SimulatedAs returns the registration of a simulated meter of an instrument.
func SimulatedAs(of *instrument.Instrument, id string, key crypto.PublicKey, tls *identity.Node) statement.Meter {
	now := time.Now()
	from := now.Add(-time.Hour)
	if slices.ContainsFunc(of.Current().Values, func(f schema.Field) bool { return f.Unit == schema.UnixTime }) {
		from = time.Unix(schema.Earliest, 0) // simulated periods are in the past
	}
	return statement.Meter{
		ID: id, Public: key, TLS: tls.SPKI(), Model: of.Model, TypeApproval: SimulatedNone, Seal: SimulatedNone,
		Site:   &recordv1.Site{Name: of.Site},
		Module: of.Current().Digest, Channels: uint32(of.Channels), SampleRateMillihertz: of.SampleRateMillihertz,
		Verification: &recordv1.Verification{Certificate: SimulatedCertificate,
			ValidFromUnixNano: from.UnixNano(), ValidUntilUnixNano: now.AddDate(1, 0, 0).UnixNano()},
	}
}

// Register registers a meter as the notified body, and returns the block that contains the registration. The optional
// callbacks may modify the statement.
func (n *Network) Register(ctx context.Context, client approvalv1.ApprovalServiceClient, m statement.Meter,
	change ...func(*recordv1.MeterRegistration)) (height uint64, err error) {
	notified, err := statement.ReadKey(n.KeyPath(NotifiedBody))
	if err != nil {
		return 0, err
	}
	place, err := statement.PlaceOf(ctx, client, record.SubjectMeter(m.ID))
	if err != nil {
		return 0, err
	}
	draft, err := statement.Registration(place, time.Now(), m)
	if err != nil {
		return 0, err
	}
	for _, f := range change {
		f(draft)
	}
	signed, err := record.NewStatement(draft, notified)
	if err != nil {
		return 0, err
	}
	for {
		response, err := statement.Submit(ctx, client, signed)
		if err == nil {
			return response.GetCertifiedHeight(), nil
		}
		if rpcerror.IsPermanent(err) || ctx.Err() != nil {
			return 0, fmt.Errorf("register meter %s: %w", m.ID, err)
		}
		// Too many statements are in flight, or the leader has changed. Submit the same statement again.
		if err := Pause(ctx, max(rpcerror.Delay(err), 50*time.Millisecond)); err != nil {
			return 0, err
		}
	}
}

// NewIdentity generates a TLS key that is kept only in memory.
func NewIdentity() (*identity.Node, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	return identity.NewNode(key)
}

// Pause waits for a duration or until ctx ends.
func Pause(ctx context.Context, d time.Duration) error { return sleep.For(ctx, d) }
