package ledger

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// question is one way to read a measurement; the error is the first of the call.
type question struct {
	name string
	ask  func(context.Context, ledgerv1.LedgerServiceClient) error
}

func questions(key *ledgerv1.MeasurementKey, index uint64, check []byte) []question {
	stream := func(view ledgerv1.StreamView) func(context.Context, ledgerv1.LedgerServiceClient) error {
		return func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
			blocks, err := client.StreamBlocks(ctx, &ledgerv1.StreamBlocksRequest{View: view, StopAtHead: true})
			for err == nil {
				_, err = blocks.Recv()
			}
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
	}
	return []question{
		{"receipt", func(ctx context.Context, c ledgerv1.LedgerServiceClient) error {
			_, err := c.GetReceipt(ctx, &ledgerv1.GetReceiptRequest{Measurement: key, NoticeCheck: check})
			return err
		}},
		{"bundle", func(ctx context.Context, c ledgerv1.LedgerServiceClient) error {
			_, err := c.GetBundle(ctx, &ledgerv1.GetBundleRequest{Measurement: key, NoticeCheck: check})
			return err
		}},
		{"list", func(ctx context.Context, c ledgerv1.LedgerServiceClient) error {
			_, err := c.ListMeasurements(ctx, &ledgerv1.ListMeasurementsRequest{MeterId: key.GetMeterId()})
			return err
		}},
		{"empty list", func(ctx context.Context, c ledgerv1.LedgerServiceClient) error {
			_, err := c.ListMeasurements(ctx, &ledgerv1.ListMeasurementsRequest{MeterId: key.GetMeterId(),
				UntilCapturedAtUnixNano: 1})
			return err
		}},
		{"values", func(ctx context.Context, c ledgerv1.LedgerServiceClient) error {
			_, err := c.ListMeasuredValues(ctx, &ledgerv1.ListMeasuredValuesRequest{MeterId: key.GetMeterId(),
				WithReceipts: true})
			return err
		}},
		{"record", func(ctx context.Context, c ledgerv1.LedgerServiceClient) error {
			_, err := c.GetRecord(ctx, &ledgerv1.GetRecordRequest{Index: index})
			return err
		}},
		{"records", stream(ledgerv1.StreamView_STREAM_VIEW_RECORDS)},
		{"raw vectors", stream(ledgerv1.StreamView_STREAM_VIEW_FULL)},
		{"statements", stream(ledgerv1.StreamView_STREAM_VIEW_ADMINISTRATIVE)},
		{"meter", func(ctx context.Context, c ledgerv1.LedgerServiceClient) error {
			_, err := c.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: key.GetMeterId()})
			return err
		}},
	}
}

// A network that is founded open shows everything to everybody. Once a certified
// configuration says otherwise, every replica shows a measurement to whom it
// concerns alone, and all else as before.
func TestWhoMayRead(t *testing.T) {
	t.Parallel()
	c, m := running(t)
	via := c.leader(four...)
	index := c.measure(via, m, 2).GetOutcomes()[1].GetIndex()
	stranger := c.register(via, "another")
	c.measure(via, stranger, 1)
	c.same(four...)

	record, err := c.mirror.Store.Record(index)
	c.must(err)
	measurement, err := receipt.ParseMeasurement(record)
	c.must(err)
	key := &ledgerv1.MeasurementKey{MeterId: m.ID, Counter: measurement.Sample.Counter}
	check := notice.CheckOf(measurement.Message.GetSignature())
	wrong := notice.CheckOf([]byte("guessed"))

	ask := func(id string, as *identity.Node, check []byte) map[string]reason.Reason {
		answers := make(map[string]reason.Reason)
		for _, q := range questions(key, index, check) {
			answers[q.name] = reason.Of(q.ask(c.context(), c.client(id, as)))
		}
		return answers
	}
	expect := func(who string, as *identity.Node, check []byte, refused ...string) {
		t.Helper()
		want := make(map[string]reason.Reason)
		for _, name := range refused {
			want[name] = reason.PermissionDenied
		}
		for _, id := range four {
			for name, got := range ask(id, as, check) {
				if got != want[name] {
					t.Errorf("%s asks %s for %s: %q, want %q", who, id, name, got, want[name])
				}
			}
		}
	}
	expect("everybody before", nil, nil)

	press := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	observer, err := identity.NewNode(press)
	c.must(err)
	c.change(via, func(config *recordv1.NetworkConfig) { config.RecordVersion = max(2, config.RecordVersion) })
	expect("everybody under the later version", nil, nil)
	c.change(via, func(config *recordv1.NetworkConfig) {
		config.Visibility = []*recordv1.Visibility{{Audience: recordv1.Audience_AUDIENCE_CONCERNED}}
		spki := observer.SPKI()
		config.Observers = []*recordv1.Observer{{Id: "press", TlsSpki: spki[:]}}
	})
	c.same(four...)
	all := []string{"receipt", "bundle", "list", "empty list", "values", "record", "records", "raw vectors"}
	expect("everybody", nil, nil, all...)
	expect("who guesses a code", nil, wrong[:], all...)
	expect("who has the notice", nil, check[:], all[2:]...)
	expect("the observer", observer, nil)
	expect("the meter itself", c.identity(m.ID), nil, "records", "raw vectors")
	expect("another meter", c.identity(stranger.ID), nil, all...)
	expect("a replica", c.identity(four[0]), nil)
	expect("the gateway", c.gateway, nil, "bundle", "raw vectors")
	expect("an endorser", c.identity(c.mirror.Endorsers[0].ID), nil, all...)

	status, err := c.public(four[1]).GetStatus(c.context(), &ledgerv1.GetStatusRequest{})
	if err != nil || len(status.GetVisibility()) != 1 ||
		status.GetVisibility()[0].GetAudience() != recordv1.Audience_AUDIENCE_CONCERNED {
		t.Errorf("the status shows %v (%v)", status.GetVisibility(), err)
	}
	service := c.nodes[four[1]].service
	backups := backupHandler{ledger: service.ledger, restricted: service.servers.api.Restricted}
	for address, want := range map[string]int{"192.0.2.1:1234": http.StatusForbidden,
		"[::ffff:127.0.0.1]:1234": http.StatusOK} {
		asked, answer := httptest.NewRequest(http.MethodGet, backup.Path, http.NoBody), httptest.NewRecorder()
		asked.RemoteAddr = address
		if backups.ServeHTTP(deadlines{answer}, asked); answer.Code != want {
			t.Errorf("%s asks for a backup: status %d, want %d: %.200s", address, answer.Code, want, answer.Body)
		}
	}
	t.Run("tiles", func(t *testing.T) { tilesFor(t, c, observer) })
}

// deadlines lets a recorder take a write deadline, which a connection does.
type deadlines struct{ *httptest.ResponseRecorder }

func (deadlines) SetWriteDeadline(time.Time) error { return nil }

// tilesFor: hash tiles are for everybody, entry tiles for who shows an
// observer's key.
func tilesFor(t *testing.T, c *cluster, observer *identity.Node) {
	size := c.mirror.Store.Head().Size
	hashes, entries := fmt.Sprintf("/tile/0/000.p/%d", size), fmt.Sprintf("/tile/entries/000.p/%d", size)
	for path, want := range map[string]int{"/checkpoint": http.StatusOK, hashes: http.StatusOK,
		entries: http.StatusForbidden} {
		if status, text := c.tile(four[1], path); status != want {
			t.Errorf("%s over plain HTTP: status %d, want %d: %.200s", path, status, want, text)
		}
	}
	c.halt(four[0])
	dir := t.TempDir()
	key := filepath.Join(dir, "web.pem")
	c.must(identity.WriteKey(key, statetest.Key("web")))
	web, err := identity.Load(key)
	c.must(err)
	certificate := filepath.Join(dir, "web.crt")
	c.must(os.WriteFile(certificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate()}),
		0o600))
	c.nodes[four[0]].config.Tiles = replica.Tiles{Listen: "127.0.0.1:0", Certificate: certificate, Key: key}
	c.start(four[0])
	c.same(four...)
	for who, want := range map[*identity.Node]int{nil: http.StatusForbidden, c.identity("nobody"): http.StatusForbidden,
		observer: http.StatusOK} {
		config := identity.AnonymousTLS(identity.Pin(web.SPKI()))
		if who != nil {
			config = who.ClientTLS(identity.Pin(web.SPKI()))
		}
		if status := get(t, c, config, entries); status != want {
			t.Errorf("%v asks for entries: status %d, want %d", who, status, want)
		}
	}
}

func get(t *testing.T, c *cluster, config *tls.Config, path string) int {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
	defer client.CloseIdleConnections()
	request, err := http.NewRequestWithContext(c.context(), http.MethodGet,
		"https://"+c.nodes[four[0]].service.TilesAddr().String()+path, http.NoBody)
	c.must(err)
	response, err := client.Do(request)
	c.must(err)
	defer response.Body.Close()
	return response.StatusCode
}

// listsEvent: every replica tells everybody of an event, without its evidence.
func (c *cluster) listsEvent(report *recordv1.EventReport) {
	c.t.Helper()
	shown := proto.CloneOf(report)
	shown.Evidence = nil
	for _, id := range four {
		client := c.public(id)
		page, err := client.ListEvents(c.context(), &ledgerv1.ListEventsRequest{PageSize: 1})
		c.must(err)
		if len(page.GetEvents()) != 1 || page.GetNextPageToken() != "" {
			c.t.Fatalf("%s lists %v", id, page)
		}
		listed := page.GetEvents()[0]
		if !bytes.Equal(listed.GetReport(), wire.MustEncode(shown)) ||
			int(listed.GetEvidence()) != len(report.GetEvidence()) || listed.GetOrganisation() == "" {
			c.t.Errorf("%s lists %v, the event is %v", id, listed, report)
		}
		for _, token := range []string{"?", strings.Repeat("A", 200)} {
			if _, err := client.ListEvents(c.context(),
				&ledgerv1.ListEventsRequest{PageToken: token}); reason.Of(err) != reason.Malformed {
				c.t.Errorf("page token %.10q: %v, want a refusal", token, err)
			}
		}
	}
}
