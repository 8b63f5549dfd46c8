package attack

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/devtsa"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/recovery"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

var retiredKeys = Scenario{
	Name: "retired-keys",
	Attacker: "a thief with all retired replica keys certifies twice the measured value with today's date, and has a " +
		"trusted authority time-stamp it",
	Answer: "offline the receipt is not confirmed, and today's ledger refutes it; renewal settles the genuine one",
	Record: "the configuration that retired the keys", after: true,
	run: func(ctx context.Context, shared *stage) (seen string, err error) {
		s, err := startStage(ctx, shared.of, filepath.Join(shared.network.Dir, "retired-keys"))
		if err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, s.stop()) }()
		return withMeter("retired-keys", useRetiredKeys)(ctx, s)
	},
}

func useRetiredKeys(ctx context.Context, s *stage, m *sensor) (string, error) {
	bundle, _, errBundle := s.bundle(ctx, m.id, 1)
	forged, errReceipt := receipt.Parse(bundle.GetReceipt())
	doubled, errClaim := s.falseClaim(ctx, m.first)
	if err := errors.Join(errBundle, errReceipt, errClaim); err != nil {
		return "", err
	}
	genuine := *forged.Proof
	if err := s.replaceKeys(ctx); err != nil {
		return "", fmt.Errorf("replace the replicas' keys: %w", err)
	}
	forged.Message.Claim = doubled
	proof, err := s.certifyWithRetiredKeys(forged.Message)
	if err != nil {
		return "", err
	}
	stamped, authorities, err := stamp(proof.Certificate)
	if err != nil {
		return "", err
	}
	verify := func(p *tlog.Proof, renewal []byte) (*receiptcheck.Verified, error) {
		return receiptcheck.Verify(receiptcheck.File{Content: p.Text(),
			Renewal: func() (string, []byte, error) { return "renewal", renewal, nil },
		}, receiptcheck.Options{Trust: s.trust, Authorities: authorities.Verify})
	}
	renew := func(p *tlog.Proof) ([]byte, error) {
		file, _, err := feeder.Renewal{Trust: s.trust, Index: p.Index,
			Trees: []tlog.Checkpoint{p.Certificate.Checkpoint}}.Fetch(ctx, s.ledger)
		return file, err
	}
	renewal, errRenewal := renew(&genuine)
	honest, errHonest := verify(&genuine, renewal)
	offline, errOffline := verify(proof, stamped)
	if err := errors.Join(errRenewal, errHonest, errOffline); err != nil {
		return "", err
	}
	_, refused := renew(proof)
	switch assessed := offline.Assessment(); {
	case offline.Existed == nil:
		return "", fmt.Errorf("the forgery or its time stamp is invalid: %s %v", &offline.Report, offline.Ignored)
	case !assessed.Unsettled():
		return "", succeeded("the offline verifier reports: %s", assessed.Headline)
	case refused == nil:
		return "", succeeded("the forged receipt was renewed")
	case !errors.Is(refused, feeder.ErrForged):
		return "", refused
	case honest.Step(receipt.StepSigners).Verdict != receipt.Verified:
		return "", succeeded("renewal does not settle the genuine receipt: %s", &honest.Report)
	default:
		return assessed.Headline + "; " + refused.Error(), nil
	}
}

// replaceKeys gives every replica new keys in a recovery (rule C8), restarts the network and updates the trust bundle.
func (s *stage) replaceKeys(ctx context.Context) error {
	nodes := s.network.ByRole(recordv1.Role_ROLE_REPLICA)
	height, err := s.network.WaitCaughtUp(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(s.known(ctx, height), s.stop()); err != nil {
		return err
	}
	configs, locks := make([]replica.Config, len(nodes)), make([]*envelope.Envelope, len(nodes))
	var signers []crypto.Signer
	for i, node := range nodes {
		err := config.Load(founding.ConfigPath(s.network.Dir, node.ID), &configs[i])
		if err == nil {
			locks[i], err = datadir.LockOf(configs[i])
		}
		root, errRoot := s.key(node.Organisation)
		cosigner, logKey, errKeys := s.replicaKeys(node, ".next.pem")
		if err := errors.Join(err, errRoot, errKeys); err != nil {
			return err
		}
		signers = append(signers, root, cosigner, logKey)
	}
	archive, err := datadir.OpenArchive(configs[0].DataDir)
	if err != nil {
		return err
	}
	draft, err := recovery.Draft(archive, locks, recovery.Order{}, time.Now())
	if err := errors.Join(err, archive.Close()); err != nil {
		return err
	}
	signed, err := record.NewStatement(draft.Configuration, signers...)
	if err != nil {
		return err
	}
	for _, c := range configs {
		if _, err := datadir.Recover(c, signed, slog.New(slog.DiscardHandler)); err != nil {
			return err
		}
	}
	if err := s.start(ctx); err != nil {
		return err
	}
	err = s.known(ctx, draft.Continues.Height+1)
	s.trust = change.Newer(ctx, s.ledger, s.trust)
	return err
}

func (s *stage) replicaKeys(node devnet.Node, suffix string) (cosigner, logKey crypto.Signer, err error) {
	cosigner, errCosigner := statement.ReadKey(filepath.Join(s.network.NodeDir(node.ID), "cosigner"+suffix))
	logKey, errLog := statement.ReadKey(filepath.Join(s.network.NodeDir(node.ID), "log"+suffix))
	return cosigner, logKey, errors.Join(errCosigner, errLog)
}

// certifyWithRetiredKeys returns a receipt in an invented tree, signed with the keys that the recovery left on disk.
func (s *stage) certifyWithRetiredKeys(m *recordv1.Measurement) (*tlog.Proof, error) {
	leaf, err := wire.Encode(&recordv1.Record{Body: &recordv1.Record_Measurement{Measurement: m}})
	if err != nil {
		return nil, err
	}
	p := &tlog.Proof{Extra: leaf, Index: 1, Path: []digest.Digest{tlog.LeafHash([]byte("another history"))}}
	tree := tlog.Checkpoint{Origin: s.trust.Origin(), Size: 2, Root: tlog.NodeHash(p.Path[0], tlog.LeafHash(leaf))}
	var signed tlog.LogSignature
	var cosignatures []tlog.Cosignature
	for _, node := range s.network.ByRole(recordv1.Role_ROLE_REPLICA) {
		cosigner, logKey, err := s.replicaKeys(node, ".pem.before-recovery")
		if err != nil {
			return nil, err
		}
		own, err := tlog.Cosign(cosigner, state.CosignerName(tree.Origin, node.ID), tree, uint64(time.Now().Unix()))
		if err == nil {
			signed, err = tlog.SignLog(logKey, tree)
		}
		if err != nil {
			return nil, err
		}
		cosignatures = append(cosignatures, own)
	}
	p.Certificate, err = s.trust.Epochs()[0].Policy.Assemble(tree, signed, cosignatures)
	return p, err
}

// stamp returns a renewal file with a new authority's time stamp on a certificate, and that authority.
func stamp(c *tlog.Certificate) (renewal []byte, trusted *timestamp.Authorities, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	encode := base64.StdEncoding.EncodeToString
	stated := fmt.Appendf(nil, "lacre/timestamp/v1\nearlier 0 %s\n%s", encode(tlog.EmptyRoot().Bytes()), c.Text())
	request, errRequest := timestamp.Request(stated, crypto.SHA256, nil)
	authority, errAuthority := devtsa.New("an honest authority", key, time.Now().Add(time.Hour))
	if err := errors.Join(errRequest, errAuthority); err != nil {
		return nil, nil, err
	}
	response, errResponse := authority.Respond(request)
	trusted, err = timestamp.ParseAuthorities(authority.PEM())
	return fmt.Appendf(nil, "lacre/renewal/v1\ncertificate %s\nstamp %s %s\n", encode(c.Text()), encode(stated),
		encode(response)), trusted, errors.Join(errResponse, err)
}
