package meter

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// network holds what the meter has learnt about the network since its trust bundle and gateway keys were
// configured. Gateways supply the information, and the meter verifies it with the configured bundle.
//
// Once the meter has used a gateway, it accepts every gateway registered by the same organisation. A gateway can
// therefore change its TLS key, or be replaced at its address, without any meter being reconfigured. The keys in
// Config.TLS remain valid. Gateways also forward the addresses of the accepted gateways. An address is only a hint:
// the meter checks the TLS key presented there.
type network struct {
	files     outbox.Files
	verifier  *verifier
	gateways  atomic.Pointer[[]identity.SPKI]    // TLS keys that are accepted in addition to the configured ones
	addresses atomic.Pointer[[]string]           // the known addresses of those gateways
	history   atomic.Pointer[governance.History] // the newest configuration history that was verified
	failed    atomic.Pointer[error]              // see the failure method
	dropped   []governance.Configuration         // those in droppedName; set only by load

	mu    queryLock // serialises queries; guards the rest
	known networkFile
	asked time.Time     // time of the last query
	admin digest.Digest // the ledger's running digest of administrative records at that time

	searched time.Time // when findFork last got an answer
	fork     error     // its result at that time
}

// A queryLock is a mutex that is held during calls to a gateway. Waiting for a sync.Mutex would stop a simulated clock.
type queryLock chan struct{}

func (l queryLock) Lock()   { l <- struct{}{} }
func (l queryLock) Unlock() { <-l }

// networkFile is the state that is saved for the next start. It is verified again when it is loaded. Gateways are
// stored as the tlog-proofs of their registrations.
type networkFile struct {
	Config         digest.Digest `json:"config"`         // digest of the configuration in force
	Configurations []byte        `json:"configurations"` // a ConfigurationHistory
	Gateways       [][]byte      `json:"gateways"`       // proofs of all gateway registrations in force
	// Used has one gateway from each organisation whose gateways are accepted. That gateway's registration may have
	// ended since it was used.
	Used [][]byte `json:"used"`
	// Addresses maps the node id of each accepted gateway to its address.
	Addresses map[string]string `json:"addresses,omitempty"`
}

const networkName = "network.json"

// maxAddresses bounds the gateways that a meter tries besides the configured ones.
const maxAddresses = 16

// askNetworkEvery is the minimum interval between two queries about changes that might not affect the meter.
const askNetworkEvery = 10 * time.Second

func newNetwork(files outbox.Files, v *verifier) *network {
	n := &network{files: files, verifier: v, mu: make(queryLock, 1)}
	n.gateways.Store(new([]identity.SPKI))
	n.addresses.Store(new([]string))
	return n
}

// load restores what an earlier run learnt. An invalid file is ignored, because its content will be learnt again.
func (n *network) load() {
	rest := n.loadDropped()
	if b, err := n.files.Read(networkName); err == nil {
		n.restore(b)
	} else {
		_ = n.take(rest, nil) // keeps the gateways that were registered before the dropped blocks
	}
}

// restore is like load for the content of the file.
func (n *network) restore(b []byte) {
	var kept networkFile
	if json.Unmarshal(b, &kept) == nil {
		n.preferSaved(kept.Configurations)
		_ = n.take(kept, nil)
	}
}

// take verifies the given information and adopts the parts that are proven. The error describes the parts that are not
// proven. teller is the TLS key of the gateway that sent the information, or nil if an earlier run saved it.
func (n *network) take(told networkFile, teller *identity.SPKI) error {
	if len(told.Configurations) > 0 {
		inForce, err := n.extend(told.Configurations)
		if err != nil {
			return err
		}
		if !inForce.IsZero() {
			n.known.Config, n.known.Configurations = inForce, told.Configurations
		}
	}
	bundle := n.verifier.trust.Load()
	next := networkFile{Config: n.known.Config, Configurations: n.known.Configurations}
	organisations := make(map[string]bool) // organisations whose gateways are accepted
	for _, text := range told.Used {
		if g, err := n.gateway(text, bundle); err == nil && !organisations[g.GetOrganisation()] {
			organisations[g.GetOrganisation()] = true
			next.Used = append(next.Used, text)
		}
	}
	registered := make(map[identity.SPKI]*recordv1.NodeRegistration) // by TLS key
	var failures []error
	for _, text := range told.Gateways {
		g, err := n.gateway(text, bundle)
		if err != nil {
			failures = append(failures, fmt.Errorf("registration of a gateway: %w", err))
			continue
		}
		spki, organisation := identity.SPKI(g.GetTlsSpki()), g.GetOrganisation()
		registered[spki] = g
		next.Gateways = append(next.Gateways, text)
		if teller != nil && spki == *teller && !organisations[organisation] {
			organisations[organisation] = true
			next.Used = append(next.Used, text)
		}
	}
	if teller != nil && registered[*teller] == nil {
		return errors.Join(failures...) // a gateway that cannot prove its own registration is ignored
	}
	var accepted []identity.SPKI
	var ids []string
	for spki, g := range registered {
		if organisations[g.GetOrganisation()] {
			accepted, ids = append(accepted, spki), append(ids, g.GetNodeId())
		}
	}
	n.gateways.Store(&accepted)
	next.Addresses = n.locate(ids, told.Addresses)
	n.known = next
	return errors.Join(failures...)
}

// locate keeps the well-formed addresses of the accepted gateways, and returns them by node id.
func (n *network) locate(accepted []string, told map[string]string) map[string]string {
	kept := make(map[string]string)
	var list []string
	for _, id := range slices.Sorted(slices.Values(accepted)) {
		address := strings.TrimPrefix(told[id], "dns:///")
		if hostPort.MatchString(address) && !isScheme(address) && len(list) < maxAddresses {
			kept[id], list = address, append(list, address)
		}
	}
	n.addresses.Store(&list)
	return kept
}

// endpoints returns the configured gateways, followed by those that the meter has learnt.
func (n *network) endpoints(configured []string) []string {
	list := slices.Clip(configured)
	for _, address := range *n.addresses.Load() {
		if !slices.Contains(list, address) {
			list = append(list, address)
		}
	}
	return list
}

// isScheme reports whether gRPC would read the host of an address as a scheme, as in "unix:1".
func isScheme(address string) bool {
	host, _, _ := strings.Cut(address, ":")
	return resolver.Get(strings.ToLower(host)) != nil
}

// hostPort matches HOST:PORT.
var hostPort = regexp.MustCompile(`^(\[[0-9A-Fa-f:.]{2,45}\]|[A-Za-z0-9._-]{1,253}):[0-9]{1,5}$`)

// knows reports whether the network is known up to this running digest of administrative records.
func (n *network) knows(admin digest.Digest) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.admin == admin
}

// outdate makes the next head trigger a query even if the ledger is unchanged. This is needed because addresses are
// not on the ledger and can change at any time.
func (n *network) outdate() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.admin, n.asked = digest.Zero, time.Time{}
}

// extend extends the trust bundle with a history of configurations, and returns the digest of the configuration in
// force. It returns zero if the bundle is newer than the history, which can happen after an operator updates the
// bundle.
func (n *network) extend(text []byte) (inForce digest.Digest, err error) {
	history, err := governance.Parse(text)
	if err != nil {
		return digest.Zero, err
	}
	for {
		bundle := n.verifier.trust.Load()
		verified, err := governance.Verify(history, bundle)
		if errors.Is(err, governance.ErrGap) {
			return digest.Zero, nil
		}
		if err != nil {
			return digest.Zero, err
		}
		// the swap fails if UpdateTrust replaced the bundle in the meantime
		if n.verifier.trust.CompareAndSwap(bundle, verified.Trust) {
			n.history.Store(verified)
			n.verifier.anchors.setHistory(verified)
			return verified.InForce().Digest, nil
		}
	}
}

// gateway verifies the proof of a gateway's registration, and returns the registration.
//
// Known hole: it accepts replaced signers (rule B6), because a registration's proof has its original certificate.
func (n *network) gateway(text []byte, bundle *trust.Bundle) (*recordv1.NodeRegistration, error) {
	p, err := tlog.ParseProof(text)
	if err != nil {
		return nil, err
	}
	leaf, err := p.VerifyRecord(n.verifier.cache, bundle)
	if err != nil {
		return nil, err
	}
	r, err := record.Parse(leaf)
	if err != nil {
		return nil, err
	}
	registration := new(recordv1.NodeRegistration)
	if e := r.GetStatement(); e.GetPayloadType() != record.TypeNodeRegistration {
		return nil, reason.New(reason.Malformed, "record %d is not the registration of a node", p.Index)
	} else if err := record.Decode(e.GetPayload(), record.MaxBytes, registration); err != nil {
		return nil, err
	}
	if registration.GetRole() != recordv1.Role_ROLE_GATEWAY || len(registration.GetTlsSpki()) != len(identity.SPKI{}) {
		return nil, reason.New(reason.Malformed, "node %s is not a gateway", registration.GetNodeId())
	}
	return registration, nil
}

// ask queries a gateway for changes to the network. It does so if the ledger has a new administrative record, or if
// trustIsOld is set because the trust bundle does not cover the current certifiers. The error is errUnable, or reports
// that the gateway's proof is invalid.
func (n *network) ask(ctx context.Context, client ingestv1.IngestServiceClient, gateway *identity.SPKI,
	admin digest.Digest, trustIsOld bool) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !trustIsOld && (admin == n.admin || time.Since(n.asked) < askNetworkEvery) {
		return nil
	}
	told, broken := n.known.hear(ctx, client)
	n.asked = time.Now()
	defer func() { n.failed.Store(new(cmp.Or(err, broken))) }()
	switch {
	case errors.Is(broken, errParts):
		return broken
	case status.Code(broken) == codes.ResourceExhausted && reason.Of(broken) == "": // message too big
		return fmt.Errorf("%w: %w", errUnable, broken)
	case broken != nil && len(told.Configurations) == 0:
		return nil // a failing gateway is asked again later
	}
	if err := n.checkRecoveries(told.Configurations); err != nil {
		return err
	}
	before := n.known
	bundle := n.verifier.trust.Load()
	err = n.take(told, gateway)
	if trustIsOld && len(bundle.Epochs()) > 1 && n.verifier.trust.Load().Digest() == bundle.Digest() {
		err = cmp.Or(n.findFork(ctx, client), err)
	}
	if !n.known.equal(before) {
		err = errors.Join(err, n.keep())
	}
	if err != nil {
		return fmt.Errorf("fetch network changes: %w", err)
	}
	if broken == nil {
		n.admin = admin
	}
	return nil
}

// failure returns why the last query about the network's changes failed, or nil. It explains why the trust bundle was
// not extended.
func (n *network) failure() error {
	if err := n.failed.Load(); err != nil && *err != nil {
		return fmt.Errorf("the meter could not extend its trust bundle: %w", *err)
	}
	return nil
}

// errUnable means that retrying is pointless, because the answer is too large.
var errUnable = errors.New("the gateway cannot report network changes")

// hear fetches from a gateway, in parts, everything that the meter does not know yet. On error it also returns the
// configurations received so far, so that a slow connection need not start over.
func (f networkFile) hear(ctx context.Context, client ingestv1.IngestServiceClient) (networkFile, error) {
	told := networkFile{Gateways: f.Gateways, Used: f.Used, Addresses: make(map[string]string)}
	maps.Copy(told.Addresses, f.Addresses)
	request, history := f.request(), slices.Clip(f.Configurations)
	for {
		response, err := client.GetNetwork(ctx, request)
		if err != nil {
			return told, err
		}
		if part := response.GetConfigurations(); len(part) > 0 {
			history = append(history, part...)
			told.Configurations = history
		}
		next := response.GetNextSequence()
		if next == 0 {
			told.Gateways = append(f.gatewaysOf(response.GetInForce()), response.GetGateways()...)
			for _, a := range response.GetAddresses() {
				told.Addresses[a.GetNodeId()] = a.GetAddress()
			}
			return told, nil
		}
		if next <= request.GetFromSequence() || len(history) > governance.MaxBytes {
			return told, fmt.Errorf("%w: configuration %d after %d, with %d bytes so far", errParts, next,
				request.GetFromSequence(), len(history))
		}
		request.FromSequence = next
	}
}

// errParts means that a gateway's parts do not form a history.
var errParts = errors.New("the gateway sends too many network configurations")

// request builds a request that lists what the meter already has.
func (f networkFile) request() *ingestv1.GetNetworkRequest {
	r := &ingestv1.GetNetworkRequest{FromSequence: 1}
	if history, err := governance.Parse(f.Configurations); err == nil {
		r.FromSequence += uint64(len(history.GetConfigurations()))
	}
	if !f.Config.IsZero() {
		r.Config = f.Config.Bytes()
	}
	for _, text := range f.Gateways {
		if p, err := tlog.ParseProof(text); err == nil {
			r.Gateways = append(r.Gateways, p.Index)
		}
	}
	return r
}

// gatewaysOf returns the stored proofs of the given records.
func (f networkFile) gatewaysOf(records []uint64) (proofs [][]byte) {
	for _, text := range f.Gateways {
		if p, err := tlog.ParseProof(text); err == nil && slices.Contains(records, p.Index) {
			proofs = append(proofs, text)
		}
	}
	return proofs
}

func (f networkFile) equal(other networkFile) bool {
	return bytes.Equal(f.Configurations, other.Configurations) && maps.Equal(f.Addresses, other.Addresses) &&
		slices.EqualFunc(f.Gateways, other.Gateways, bytes.Equal) && slices.EqualFunc(f.Used, other.Used, bytes.Equal)
}

func (n *network) keep() error {
	if n.files == nil {
		return nil
	}
	b, err := json.Marshal(n.known)
	if err != nil {
		return err
	}
	if err := n.files.Write(networkName+".tmp", b); err != nil {
		return err
	}
	return n.files.Rename(networkName+".tmp", networkName)
}

// recognise returns a copy of config that also accepts the gateways that the meter has learnt about. During a
// handshake, the copy stores the gateway's key in the given pointer. A configuration that verifies certificates is
// left unchanged.
func (n *network) recognise(config *tls.Config, shown *atomic.Pointer[identity.SPKI]) *tls.Config {
	config = config.Clone()
	configured := config.VerifyConnection
	if configured == nil || !config.InsecureSkipVerify {
		return config
	}
	config.VerifyConnection = func(connection tls.ConnectionState) error {
		err := configured(connection)
		spki, is := identity.PeerSPKI(connection)
		if is && (err == nil || slices.Contains(*n.gateways.Load(), spki)) {
			shown.Store(&spki)
			return nil
		}
		return err
	}
	return config
}

// outgrown reports whether a newer configuration may explain why the trust bundle rejects a proof.
func (v *verifier) outgrown(text []byte) bool {
	p, err := tlog.ParseProof(text)
	if err != nil {
		return false
	}
	bundle := v.trust.Load()
	if _, err := bundle.Policy(p.Certificate.Checkpoint.Size); err != nil {
		return p.Certificate.Checkpoint.Origin == bundle.Origin()
	}
	return bundle.Check(v.cache, p.Certificate) != nil // a needless query is safe, because its answer is verified too
}
