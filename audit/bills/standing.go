package bills

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit/billfile"
	"github.com/lacre-metrology/lacre/audit/internal/canaries"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Today fetches what [billfile.Verified.Update] needs for a file that is neither forged nor uncheckable. It reads only
// public data.
func (l Ledger) Today(ctx context.Context, file *billfile.Verified) (today billfile.Today, err error) {
	newest, err := blocks.Open(ctx, l.Client, l.Trust)
	if err != nil {
		return today, err
	}
	if today.Current.Certificate, err = l.certificateOfNewestKeys(ctx, newest); err != nil {
		return today, err
	}
	prefix := receiptcheck.Prefix{Size: file.Newest.Trees()[0].Size}
	if prefix.Size > newest.Head.Size {
		return today, fmt.Errorf("the replica has %d records, but the file's tree has %d; ask another replica",
			newest.Head.Size, prefix.Size)
	}
	if prefix.Root, prefix.Proof, err = newest.RootAt(ctx, prefix.Size); err != nil {
		return today, err
	}
	today.Current.Prefixes = []receiptcheck.Prefix{prefix}
	today.Standing, err = l.fetchStanding(ctx, newest.Head, file.Claims.Meter, file.Modules())
	if err != nil {
		return today, err
	}
	equivocations, err := canaries.SourceOf(l.Client).Equivocations(ctx, newest.Head)
	today.Equivocations = equivocations.Of(file.Claims.Meter)
	return today, err
}

// certificateOfNewestKeys returns the certificate of the newest block. If that block changes the replicas, its
// checkpoint has only the old quorum, so the certificate comes from the list of configurations (rule C6).
func (l Ledger) certificateOfNewestKeys(ctx context.Context, newest *blocks.Ledger) ([]byte, error) {
	if policy, err := l.Trust.Policy(newest.Head.Size); err != nil || policy == l.Trust.Newest().Policy {
		return newest.Certificate, err
	}
	listed, err := follower.Configurations(ctx, l.Client)
	if err != nil {
		return nil, err
	}
	for _, configuration := range listed.GetConfigurations() {
		certificate, err := tlog.ParseCertificate(configuration.GetCertificate())
		if err == nil && certificate.Checkpoint.Root == newest.Head.Root {
			return configuration.GetCertificate(), nil
		}
	}
	return newest.Certificate, nil // Update reports that it confirms nothing
}

// A standingFetcher collects statements, with proofs in the tree that ends with one block. Package billfile checks
// that none is missing.
type standingFetcher struct {
	client     ledgerv1.LedgerServiceClient
	head       state.BlockRef
	statements map[uint64]*recordv1.ProvenRecord // by index
	headers    map[uint64]*recordv1.ProvenRecord // by index
}

// listLimit is the largest number of subjects in a request, and of statements in a response.
const listLimit = 1000

// fetchStanding fetches the statements up to head that can concern the measurements of meter with modules.
func (l Ledger) fetchStanding(ctx context.Context, head state.BlockRef, meter string,
	modules []digest.Digest) (standing billfile.Standing, err error) {
	f := &standingFetcher{
		client:     l.Client,
		head:       head,
		statements: map[uint64]*recordv1.ProvenRecord{},
		headers:    map[uint64]*recordv1.ProvenRecord{},
	}
	keys, err := f.addObjections(ctx, meter, modules)
	if err != nil {
		return standing, err
	}
	if standing.Register, err = f.proveRegister(ctx, keys); err != nil {
		return standing, err
	}
	if err := f.addReveals(ctx, standing.Register); err != nil {
		return standing, err
	}
	lists := &recordv1.BundleStanding{Blocks: ascending(f.headers), Others: ascending(f.statements)}
	standing.Statements, err = wire.Encode(lists)
	return standing, err
}

// addObjections adds the statements on meter and modules, with their corrections and doubts. It returns the keys of
// the register that count them.
func (f *standingFetcher) addObjections(ctx context.Context, meter string, modules []digest.Digest) ([]string, error) {
	doubtable := []string{record.SubjectMeter(meter)}
	err := f.list(ctx, []string{record.SubjectMeter(meter)}, func(s listedStatement) {
		f.addDated(s)
		doubtable = append(doubtable, record.SubjectStatement(record.ToEnvelope(s.envelope).Digest()))
	})
	if err != nil {
		return nil, err
	}

	subjects := []string{record.SubjectCorrection(meter)}
	keys := []string{state.MeterKey(meter)}
	for _, module := range modules {
		subjects = append(subjects, record.SubjectAlgorithm(module))
		keys = append(keys, state.AlgorithmKey(module))
		doubtable = append(doubtable, record.SubjectAlgorithm(module))
	}
	for _, subject := range doubtable {
		subjects = append(subjects, record.SubjectDoubt(subject))
		keys = append(keys, state.DoubtKey(subject))
	}
	return keys, f.list(ctx, subjects, f.addDated)
}

func (f *standingFetcher) addDated(s listedStatement) {
	f.statements[s.proven.GetIndex()] = s.proven
	for _, header := range s.pageHeaders {
		f.headers[header.GetIndex()] = header
	}
}

// proveRegister returns a register proof for keys and for all canary tests.
func (f *standingFetcher) proveRegister(ctx context.Context, keys []string) ([]byte, error) {
	ranges := []state.KeyRange{state.WithPrefix(state.PrefixCanary)}
	for _, key := range keys {
		ranges = append(ranges, state.OneKey(key))
	}
	request := &ledgerv1.GetRegisterProofRequest{Height: &f.head.Height, ProofOnly: true}
	for _, r := range ranges {
		request.Ranges = append(request.Ranges, &ledgerv1.KeyRange{From: []byte(r.From), Until: []byte(r.Until)})
	}
	response, err := f.client.GetRegisterProof(ctx, request)
	return response.GetProof(), err
}

// addReveals adds the header that a register proof is for, and the reveals of the canary tests in that proof. To save
// space, the reveals get no dates.
func (f *standingFetcher) addReveals(ctx context.Context, registerProof []byte) error {
	index := f.head.Size - 1
	leaf, path, err := blocks.At(f.client, f.head).Record(ctx, index)
	if err != nil {
		return err
	}
	f.headers[index] = receipt.Prove(leaf, index, path)
	header, err := record.Parse(leaf)
	if err != nil {
		return err
	}
	register, err := state.OpenRegister(header.GetBlockHeader(), registerProof)
	if err != nil {
		return fmt.Errorf("%w: %w", blocks.ErrRefuted, err)
	}

	var tests []string
	err = register.Each(state.WithPrefix(state.PrefixCanary), func(key string, _ []byte) error {
		tests = append(tests, record.SubjectCanary(strings.TrimPrefix(key, state.PrefixCanary)))
		return nil
	})
	if err != nil {
		return fmt.Errorf("the network's canary tests do not fit into one proof: %w", err)
	}
	return f.list(ctx, tests, func(s listedStatement) {
		if s.envelope.GetPayloadType() == record.TypeCanaryReveal {
			f.statements[s.proven.GetIndex()] = s.proven
		}
	})
}

// A listedStatement is a statement that is proven to be in the fetcher's tree.
type listedStatement struct {
	proven      *recordv1.ProvenRecord
	envelope    *recordv1.Envelope
	pageHeaders []*recordv1.ProvenRecord // of the blocks of all statements in the same response; not verified
}

// list calls visit for each statement that the replica lists for subjects.
func (f *standingFetcher) list(ctx context.Context, subjects []string, visit func(listedStatement)) error {
	for some := range slices.Chunk(subjects, listLimit) {
		request := &ledgerv1.ListStatementsRequest{Subjects: some, Height: &f.head.Height, PageSize: listLimit}
		if err := f.readPages(ctx, request, visit); err != nil {
			return err
		}
	}
	return nil
}

// readPages ends even if the replica lies, because each page must have further records of the tree.
func (f *standingFetcher) readPages(ctx context.Context, request *ledgerv1.ListStatementsRequest,
	visit func(listedStatement)) error {
	tree := blocks.At(f.client, f.head)
	var lowestIndex uint64
	for {
		page, err := f.client.ListStatements(ctx, request)
		if err != nil {
			return err
		}
		for _, listed := range page.GetStatements() {
			proven := listed.GetRecord()
			if err := tree.Verify(proven); err != nil {
				return err
			}
			r, err := record.Parse(proven.GetRecord())
			if err != nil || r.GetStatement() == nil || proven.GetIndex() < lowestIndex {
				return fmt.Errorf("%w: record %d is not the next statement", blocks.ErrRefuted, proven.GetIndex())
			}
			lowestIndex = proven.GetIndex() + 1
			visit(listedStatement{proven: proven, envelope: r.GetStatement(), pageHeaders: page.GetHeaders()})
		}
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" || len(page.GetStatements()) == 0 {
			return nil
		}
	}
}

func ascending(byIndex map[uint64]*recordv1.ProvenRecord) (list []*recordv1.ProvenRecord) {
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		list = append(list, byIndex[index])
	}
	return list
}
