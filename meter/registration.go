package meter

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/reach"
)

// ErrNotRegistered means that the ledger does not have the meter, or has it with other keys.
var ErrNotRegistered = errors.New("not registered")

// How long UpdateRegistration waits for each gateway. A meter with a stored registration needs no answer.
const (
	firstLookupTimeout = 15 * time.Second
	laterLookupTimeout = 3 * time.Second
)

// UpdateRegistration returns a meter's current registration, and stores it in the meter's directory. It asks the
// gateways of c for a proof, and accepts only a registration that c.Trust certifies and that has the key of c.Signer.
// If c.MeterID is empty, the stored registration or else the key of c.TLS identifies the meter.
//
// If no gateway gives a proof, UpdateRegistration returns the stored registration, so that a meter can start offline.
// A gateway can therefore withhold a change, but cannot undo one that the meter has seen. The error wraps
// ErrNotRegistered if a proof shows that the meter's samples would be refused because of its id or its keys.
func UpdateRegistration(ctx context.Context, dir string, c Config) (*Registration, error) {
	l, err := newLookup(dir, c)
	if err != nil {
		return nil, err
	}
	var mismatch, failures error
	for _, endpoint := range l.network.endpoints(c.Endpoints) {
		current, err := l.ask(ctx, endpoint)
		switch {
		case errors.Is(err, ErrNotRegistered):
			mismatch = err // another gateway may have a newer block
		case err != nil:
			failures = errors.Join(failures, err)
		case reflect.DeepEqual(current, l.stored):
			return current, nil
		default:
			return current, l.store(dir, current)
		}
	}
	if mismatch != nil {
		return nil, mismatch
	}
	if l.stored == nil {
		return nil, fmt.Errorf("the meter in %s could not fetch its registration: %w", dir, failures)
	}
	l.stored.Unconfirmed = true
	return l.stored, nil
}

// store writes a proven registration. A meter whose directory is read-only may run while its stored values are right.
func (l *lookup) store(dir string, current *Registration) error {
	err := current.Write(dir)
	if l.stored != nil {
		renewed := *l.stored
		renewed.Statements = current.Statements
		if reflect.DeepEqual(&renewed, current) {
			return nil
		}
	}
	return err
}

// lookup fetches and verifies a meter's registration.
type lookup struct {
	meterID string // empty if the TLS key identifies the meter
	key     signature.Key
	tls     *tls.Config
	network *network
	stored  *Registration // nil if the meter has none yet
	timeout time.Duration
}

func newLookup(dir string, c Config) (*lookup, error) {
	if c.Signer == nil {
		return nil, errNoSigner
	}
	if c.TLS == nil || c.Trust == nil || len(c.Endpoints) == 0 {
		return nil, errors.New("meter configuration: fetching a registration needs TLS, Trust and Endpoints")
	}
	key, err := verifierKey(c.Signer)
	if err != nil {
		return nil, err
	}
	l := &lookup{meterID: c.MeterID, key: key, tls: c.TLS, network: newNetwork(nil, newVerifier(c.Trust)),
		timeout: firstLookupTimeout}
	outboxDir := cmp.Or(c.Dir, filepath.Join(dir, OutboxDir))
	if kept, err := os.ReadFile(filepath.Join(outboxDir, networkName)); err == nil {
		l.network.restore(kept)
	}
	l.stored, err = ReadRegistration(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	if c.MeterID != "" && c.MeterID != l.stored.MeterID {
		return nil, fmt.Errorf("%s belongs to meter %s, not to %s", dir, l.stored.MeterID, c.MeterID)
	}
	if err := tlog.CheckOrigin(c.Trust.Origin(), l.stored.NetworkID); err != nil {
		return nil, fmt.Errorf("trust bundle and %s: %w", filepath.Join(dir, RegistrationFile), err)
	}
	l.meterID = l.stored.MeterID
	l.timeout = laterLookupTimeout
	return l, nil
}

// verifierKey returns the key that verifies a signer's samples.
func verifierKey(signer crypto.Signer) (signature.Key, error) {
	kind, err := sample.KindOf(signer.Public())
	if err != nil {
		return signature.Key{}, err
	}
	return signature.KeyOf(kind, signer.Public())
}

// ask returns the registration that one gateway proves.
func (l *lookup) ask(ctx context.Context, endpoint string) (*Registration, error) {
	request := &ingestv1.GetRegistrationRequest{MeterId: l.meterID, AtUnixNano: time.Now().UnixNano()}
	answer, err := l.fetch(ctx, endpoint, request)
	if reason.Of(err) == reason.UnsupportedVersion {
		return nil, fmt.Errorf("gateway %s cannot prove registrations (%w): raise the record version, or copy the %s "+
			"that \"lacre meter register\" wrote", endpoint, err, RegistrationFile)
	}
	if err != nil {
		return nil, &GatewayError{Endpoint: endpoint, Err: err}
	}
	current, err := l.verify(answer, request.GetAtUnixNano())
	if err != nil && !errors.Is(err, ErrNotRegistered) {
		return nil, &GatewayError{Endpoint: endpoint, Err: unverifiedError{err}}
	}
	return current, err
}

// fetch calls a gateway, and extends the trust bundle if the answer needs a newer one.
func (l *lookup) fetch(ctx context.Context, endpoint string,
	request *ingestv1.GetRegistrationRequest) (*ingestv1.GetRegistrationResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	path, err := reach.New(endpoint)
	if err != nil {
		return nil, err
	}
	secured := credentials.NewTLS(l.network.recognise(l.tls, new(atomic.Pointer[identity.SPKI])))
	conn, err := grpc.NewClient(endpoint, slices.Concat(TransportOptions(), path.DialOptions(secured))...)
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // the calls only read.
	client := ingestv1.NewIngestServiceClient(conn)
	answer, err := client.GetRegistration(ctx, request)
	if err != nil {
		return nil, path.Explain(err)
	}
	if err := l.network.verifier.checkNetwork(&ingestv1.GetHeadResponse{Proof: answer.GetHead()}); err != nil {
		return nil, err
	}
	if !l.network.verifier.outgrown(answer.GetHead()) {
		return answer, nil
	}
	told, err := l.network.known.hear(ctx, client)
	if err != nil {
		return nil, path.Explain(err)
	}
	if _, err := l.network.extend(told.Configurations); err != nil {
		return nil, unverifiedError{err}
	}
	return answer, nil
}

// verify returns the registration that an answer proves for a capture time.
func (l *lookup) verify(answer *ingestv1.GetRegistrationResponse, atUnixNano int64) (*Registration, error) {
	header, err := l.network.verifier.header(answer.GetHead())
	if err != nil {
		return nil, err
	}
	register, err := state.OpenRegister(header, answer.GetRegisterProof())
	if err != nil {
		return nil, err
	}
	id := cmp.Or(l.meterID, answer.GetMeterId())
	if err := record.CheckID(id); err != nil {
		return nil, err
	}
	entry, err := state.GetMeter(register, id)
	if err != nil {
		return nil, err
	}
	if l.stored != nil && statementsOn(entry) < l.stored.Statements {
		return nil, fmt.Errorf("block %d is older than the stored registration", header.GetHeight())
	}
	if err := l.checkKeys(id, entry, answer.GetAdmitted()); err != nil {
		return nil, err
	}
	return registrationAt(register, entry, atUnixNano)
}

func statementsOn(entry *statev1.Meter) uint64 {
	return entry.GetLast().GetSequence() + entry.GetLastCorrection().GetSequence()
}

// checkKeys returns ErrNotRegistered, with the cause and a remedy, unless the entry has the meter's keys.
func (l *lookup) checkKeys(id string, entry *statev1.Meter, admitted bool) error {
	if entry == nil {
		return fmt.Errorf("meter %s is %w on the ledger: the notified body must first record its registration "+
			"(\"lacre meter register %[1]s\")", id, ErrNotRegistered)
	}
	isOwn := func(k *statev1.MeterKey) bool { return bytes.Equal(k.GetKey(), l.key.Bytes()) }
	if !slices.ContainsFunc(entry.GetKeys(), isOwn) {
		return fmt.Errorf("meter %s is %w with this signing key (id %s): use the directory with the registered keys",
			id, ErrNotRegistered, l.key.ID())
	}
	if admitted { // possibly with the key of a site controller
		return nil
	}
	own, err := clientSPKI(l.tls)
	if err != nil || bytes.Equal(entry.GetTlsSpki(), own[:]) {
		return err
	}
	return fmt.Errorf("meter %s is %w with this TLS key: its digest is %x, and the ledger has %s; use the registered "+
		"%s, or ask the notified body to register new keys (\"lacre meter rollover\", "+
		"see docs/operate/enrolment.md)",
		id, ErrNotRegistered, own[:], cmp.Or(hex.EncodeToString(entry.GetTlsSpki()), "none"), TLSKeyFile)
}

// clientSPKI returns the digest of the key that a TLS client presents.
func clientSPKI(config *tls.Config) (spki identity.SPKI, err error) {
	var shown *tls.Certificate
	if config.GetClientCertificate != nil {
		shown, err = config.GetClientCertificate(new(tls.CertificateRequestInfo))
	} else if len(config.Certificates) > 0 {
		shown = &config.Certificates[0]
	}
	if err != nil || shown == nil || len(shown.Certificate) == 0 {
		return spki, cmp.Or(err, errors.New("the TLS configuration has no key"))
	}
	leaf, err := x509.ParseCertificate(shown.Certificate[0])
	if err != nil {
		return spki, err
	}
	return sha256.Sum256(leaf.RawSubjectPublicKeyInfo), nil
}

// registrationAt converts a meter's entry in the register to its registration at a capture time.
func registrationAt(register state.View, entry *statev1.Meter, atUnixNano int64) (*Registration, error) {
	first := new(recordv1.MeterRegistration)
	if err := record.Decode(entry.GetRegistrationPayload(), record.MaxBytes, first); err != nil {
		return nil, err
	}
	networkID, err := digest.FromBytes(first.GetHeader().GetNetworkId())
	if err != nil {
		return nil, err
	}
	parameters, err := state.ParametersAt(entry, atUnixNano)
	if err != nil {
		return nil, err
	}
	module, err := state.GetAlgorithm(register, parameters.Algorithm)
	if err != nil {
		return nil, err
	}
	terms, err := approval.ParseAccepted(module.GetApprovalPayload())
	if err != nil {
		return nil, err
	}
	r := &Registration{MeterID: first.GetMeterId(), NetworkID: networkID, Channels: parameters.Channels,
		SampleRateMillihertz: parameters.SampleRateMillihertz, Module: parameters.Algorithm,
		Parameters: parameters.Values, Schema: &terms.Schema, Statements: statementsOn(entry)}
	spacing := slices.Index(terms.Schema.Parameters, approval.Field{Name: "channel_spacing", Unit: "um"})
	if spacing >= 0 && spacing < len(r.Parameters) {
		r.SpacingMillimetres = r.Parameters[spacing] / 1000
	}
	return r, nil
}
