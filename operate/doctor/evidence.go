package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	evidencev1 "github.com/lacre-metrology/lacre/gen/lacre/evidence/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/mounted"
)

const (
	statsAtOnce   = 256 // pieces per request to a gateway
	recentRecords = 200 // minimum number of records checked with Options.RecentEvidence
	readFactor    = 10  // the timeout for reading records, as a multiple of Options.Timeout
)

// localStore writes a probe into a store, reads it back and erases it, as the service
// does when it starts.
func (x *examination) localStore(node, check, location string, erases bool) (usable bool) {
	if location == "" {
		return false
	}
	err := bucket.Examine(context.Background(), location, erases)
	shown, remedy := bucket.Shown(location), "correct the store's location in the configuration"
	if why := (*bucket.Unusable)(nil); errors.As(err, &why) {
		err, remedy = fmt.Errorf("%s: %w", why.What, why.Cause), why.Remedy
	}
	switch {
	case errors.Is(err, bucket.ErrCredentials):
		x.add(node, check, Skipped, "", "%s: %v; run this command with the environment of the service", shown, err)
	case errors.Is(err, fs.ErrNotExist):
		x.add(node, check, Warn, "start the service, which creates the store; if the store existed before, mount or "+
			"restore it, because otherwise its evidence is lost", "%s does not exist", shown)
	case err != nil:
		x.add(node, check, Fail, remedy, "%s: %v", shown, err)
	default:
		x.add(node, check, OK, "", "%s can be read and written", shown)
		return true
	}
	return false
}

// localCold checks a replica's cold storage. A store that the replica has used must still have its claim.
func (x *examination) localCold(n *node) {
	_, unused := os.Stat(filepath.Join(n.dataDir, mounted.ColdNote))
	if store, err := bucket.OpenExisting(n.cold); n.cold != "" && err == nil {
		defer store.Close()                                                  //nolint:errcheck // only read from.
		owner, _ := os.ReadFile(filepath.Join(n.dataDir, durable.ClaimName)) // written before the note
		claimed, err := bucket.CheckClaim(context.Background(), store, strings.TrimSpace(string(owner)))
		absent := !claimed && (err == nil || errors.Is(err, bucket.ErrNoBucket))
		if unused == nil && (absent || claimed && err != nil) {
			x.add(n.ID, "cold", Fail, "mount the disk or correct cold.store: docs/operate/incidents.md#cold-storage",
				"%s lacks this replica's file %q: %v", bucket.Shown(n.cold), durable.ClaimName, mounted.ErrAbsent)
			return
		}
	}
	x.localStore(n.ID, "cold", n.cold, n.coldDeletes)
}

// localEvidence checks a gateway's evidence store.
func (x *examination) localEvidence(n *node) {
	if err := n.evidenceNote.Check(n.evidence); errors.Is(err, mounted.ErrAbsent) {
		cause, remedies := remedy.Split(err)
		x.add(n.ID, "evidence", Fail, strings.Join(remedies, "; "), "%s", cause)
		return
	}
	if usable := x.localStore(n.ID, "evidence", n.evidence, true); !usable || strings.Contains(n.evidence, "://") {
		return
	}
	x.localDisk(n, "evidence_disk", n.evidence, "give the store more space: a gateway with a full store refuses "+
		"evidence, and meters keep the evidence only until their own storage is full")
}

// namedPiece is a piece of evidence and a measurement that names it.
type namedPiece struct {
	piece   digest.Digest
	meter   string
	counter uint64
}

// keepsEvidence reports whether any gateway's configuration has an evidence store. If gateways are known
// only by address, it assumes that they do.
func (x *examination) keepsEvidence(contacts []*contact) bool {
	known := false
	for _, n := range x.nodes {
		if n.Role == recordv1.Role_ROLE_GATEWAY {
			known = true
			if n.evidence != "" {
				return true
			}
		}
	}
	return !known && slices.ContainsFunc(contacts, func(c *contact) bool { return c.Role == recordv1.Role_ROLE_GATEWAY })
}

// namedPieces returns the evidence that measurements name, and the first block that it read. It tries each
// replica in turn until one serves all blocks.
func (x *examination) namedPieces(ctx context.Context, replicas []*contact, head state.BlockRef) (list []namedPiece,
	from uint64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, readFactor*x.Timeout)
	defer cancel()
	var failures []error
	for _, c := range replicas {
		if c.status == nil {
			continue
		}
		err := x.asReader(c, func(client ledgerv1.LedgerServiceClient) (err error) {
			list, from, err = x.namedAt(ctx, client, head)
			return err
		})
		if err == nil {
			return list, from, nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", c.ID, err))
		if reason.Of(err) == reason.PermissionDenied || ctx.Err() != nil {
			break
		}
	}
	return nil, 0, errors.Join(failures...)
}

// asReader calls read with a client of a replica. While the replica denies access, it repeats the call with the TLS
// key of each node on this machine.
func (x *examination) asReader(c *contact, read func(ledgerv1.LedgerServiceClient) error) error {
	err := read(ledgerv1.NewLedgerServiceClient(c.connection))
	for _, n := range x.nodes {
		if reason.Of(err) == reason.PermissionDenied && n.keys[tlsKey] != nil {
			keyed := &contact{Node: c.Node}
			keyed.as, _ = identity.NewNode(n.keys[tlsKey]) // without a key the call is denied again
			keyed.connect()                                // succeeds, because it did for c
			err = errors.Join(read(ledgerv1.NewLedgerServiceClient(keyed.connection)), keyed.connection.Close())
		}
	}
	return err
}

func (x *examination) namedAt(ctx context.Context, client ledgerv1.LedgerServiceClient,
	head state.BlockRef) (list []namedPiece, from uint64, err error) {
	ledger := blocks.At(client, head)
	if x.RecentEvidence && head.Size > recentRecords {
		first, err := ledger.BlockOf(ctx, head.Size-recentRecords)
		if err != nil {
			return nil, 0, err
		}
		from = first.Height
	}
	seen := make(map[digest.Digest]bool)
	for b, err := range ledger.Read(ctx, from, head.Height+1, blocks.Records) {
		if err != nil {
			return nil, 0, err
		}
		for _, leaf := range b.Leaves {
			r, err := record.Parse(leaf.Record)
			if err != nil {
				return nil, 0, err
			}
			if r.GetMeasurement() == nil {
				continue
			}
			s, err := sample.Parse(r.GetMeasurement().GetHeader())
			if err != nil {
				return nil, 0, err
			}
			for _, e := range s.Evidence {
				if !seen[e.Digest] {
					seen[e.Digest] = true
					list = append(list, namedPiece{e.Digest, s.MeterID, s.Counter})
				}
			}
		}
	}
	return list, from, nil
}

// evidence asks the gateways for the pieces that certified measurements name.
func (x *examination) evidence(ctx context.Context, contacts, replicas []*contact, head state.BlockRef) {
	if !x.keepsEvidence(contacts) {
		return
	}
	named, from, err := x.namedPieces(ctx, replicas, head)
	if reason.Of(err) == reason.PermissionDenied {
		err = errors.New("they are not public; run this command with access to the key of a replica or a gateway")
	}
	if err != nil {
		x.add(networkNode, "evidence", Skipped, "", "could not read all records of the ledger: %v", err)
		return
	}
	part := ""
	if from > 0 {
		part = fmt.Sprintf(" (from block %d on; `lacre doctor` checks all blocks)", from)
	}
	left := named
	asked := 0
	silent := 0
	for _, c := range contacts {
		if c.Role != recordv1.Role_ROLE_GATEWAY || c.connection == nil {
			continue
		}
		absent, err := x.absent(ctx, evidencev1.NewEvidenceServiceClient(c.connection), left)
		switch {
		case status.Code(err) == codes.Unimplemented: // the gateway stores no evidence
		case err != nil:
			silent++
			x.add(c.ID, "evidence", Skipped, "", "could not ask which evidence it has: %v", err)
		default:
			asked++
			left = absent
		}
	}
	total := len(named)
	switch {
	case total == 0:
		x.add(networkNode, "evidence", OK, "", "no certified measurement has evidence%s", part)
	case asked == 0 || silent > 0 && len(left) > 0:
		x.add(networkNode, "evidence", Skipped, "",
			"%s recorded; %s answered and %d did not%s",
			plural.Phrase(total, "piece of evidence is", "pieces of evidence are"),
			plural.Count(asked, "gateway"), silent, part)
	case len(left) > 0:
		x.add(networkNode, "evidence", Warn, "`lacre evidence list METER` lists them. A meter that still has a piece "+
			"sends it when it connects. Restore lost pieces from a backup of the store",
			"%d of %d pieces of evidence of certified measurements are missing without an order to erase them, for example "+
				"the evidence for counter %d of meter %s%s", len(left), total, left[0].counter, left[0].meter, part)
	case total == 1:
		x.add(networkNode, "evidence", OK, "",
			"the only piece of evidence of certified measurements is present, or was erased by order%s", part)
	default:
		x.add(networkNode, "evidence", OK, "",
			"all %d pieces of evidence of certified measurements are present, or were erased by order%s", total, part)
	}
}

// absent returns the pieces in list that a gateway has neither stored nor erased.
func (x *examination) absent(ctx context.Context, client evidencev1.EvidenceServiceClient,
	list []namedPiece) ([]namedPiece, error) {
	var absent []namedPiece
	// The loop runs at least once, to learn whether the gateway stores evidence.
	for from := 0; from == 0 || from < len(list); from += statsAtOnce {
		part := list[from:min(from+statsAtOnce, len(list))]
		request := new(evidencev1.StatRequest)
		for _, p := range part {
			request.Digests = append(request.Digests, p.piece.Bytes())
		}
		asking, cancel := context.WithTimeout(ctx, x.Timeout)
		response, err := client.Stat(asking, request)
		cancel()
		if err != nil {
			return nil, err
		}
		if len(response.GetStandings()) != len(part) {
			return nil, errors.New("its answer lists the wrong number of pieces")
		}
		for i, s := range response.GetStandings() {
			if s == evidencev1.Standing_STANDING_ABSENT {
				absent = append(absent, part[i])
			}
		}
	}
	return absent, nil
}
