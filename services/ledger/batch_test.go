package ledger

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/outcome"
)

// The statements of a request make one block, through a replica that forwards too, and a repetition records nothing.
func TestStatementsShareABlock(t *testing.T) { simulate(t, testStatementsShareABlock) }

func testStatementsShareABlock(t *testing.T) {
	c := newCluster(t, statetest.Options{})
	c.start(four...)
	c.approve(c.leader(four...))
	n, via := c.mirror, c.follower(four...)
	const count, forged = 50, 7
	request := &ledgerv1.SubmitRequest{}
	for i := range count {
		id, signer := fmt.Sprint("meter-", i), statetest.Body()
		if i == forged {
			signer = statetest.Key("stranger")
		}
		request.Statements = append(request.Statements, n.Sign(n.MeterRegistration(id, statetest.Key(id)), signer))
	}
	client, before := c.client(via, c.gateway), len(n.Store.Leaves)
	for range 2 {
		var response *ledgerv1.SubmitResponse
		c.until("the statements are answered", func() bool {
			response, _ = client.Submit(c.context(), request) // an election may interrupt it
			return len(response.GetOutcomes()) == count
		})
		_, err := c.nodes[via].service.ledger.collector.Wait(c.context(), response.GetCertifiedHeight())
		c.must(err)
		c.sync(via)
		first := response.GetOutcomes()[0].GetIndex()
		for i, o := range response.GetOutcomes() {
			if i == forged {
				if o.GetReason() != string(reason.NotAuthorised) {
					t.Errorf("the forged statement: %v", o)
				}
			} else if !outcome.Stands(o) || !bytes.Equal(n.Store.Leaves[o.GetIndex()], request.GetStatements()[i]) {
				t.Errorf("statement %d: %v", i, o)
			}
		}
		// No header lies between the first statement and the last.
		if last := response.GetOutcomes()[count-1].GetIndex(); first < uint64(before) || last-first != count-2 {
			t.Errorf("%d statements are leaves %d to %d", count-1, first, last)
		}
	}
	c.same(four...)

	good := request.GetStatements()[0]
	configuration := n.Sign(&recordv1.NetworkConfig{Header: n.Header(record.SubjectNetwork)}, statetest.Body())
	for name, bad := range map[string]struct {
		request *ledgerv1.SubmitRequest
		want    reason.Reason
	}{
		"with records": {&ledgerv1.SubmitRequest{Statements: [][]byte{good}, Records: [][]byte{good}}, reason.Malformed},
		"too many":     {&ledgerv1.SubmitRequest{Statements: slices.Repeat([][]byte{good}, 1001)}, reason.TooLarge},
		"empty":        {&ledgerv1.SubmitRequest{Statements: [][]byte{good, nil}}, reason.TooLarge},
		"too large": {&ledgerv1.SubmitRequest{Statements: slices.Repeat([][]byte{make([]byte, 50_000)}, 100)},
			reason.TooLarge},
		"rule C6": {&ledgerv1.SubmitRequest{Statements: [][]byte{good, configuration}}, reason.Malformed},
	} {
		var err error
		c.until("a leader answers", func() bool {
			_, err = client.Submit(c.context(), bad.request)
			return reason.Of(err) != reason.NotLeader
		})
		if reason.Of(err) != bad.want {
			t.Errorf("%s: %v, want %s", name, err, bad.want)
		}
	}
}

func TestMetersAreFoundByCertificate(t *testing.T) { simulate(t, testMetersAreFoundByCertificate) }

func testMetersAreFoundByCertificate(t *testing.T) {
	c := newCluster(t, statetest.Options{})
	c.start(four...)
	via := c.leader(four...)
	c.approve(via)
	n := c.mirror
	for id, certificate := range map[string]string{"a": "SP 2026/1", "b": "other", "c": "sp  2026/1", "d": "SP 2026/1"} {
		m := n.MeterRegistration(id, statetest.Key(id))
		m.Verification.Certificate = certificate
		c.accept(via, [][]byte{n.Sign(m, statetest.Body())}, nil)
	}
	from := n.NowUnix * statetest.Second
	c.accept(via, [][]byte{n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter("d")), MeterId: "d",
		Action:       recordv1.MeterAction_METER_ACTION_VERIFIED,
		Verification: &recordv1.Verification{Certificate: "renewed", ValidFromUnixNano: from, ValidUntilUnixNano: 2 * from},
	}, statetest.Body())}, nil)
	const typed = "sp 2026/1" + " " // another case and a trailing blank
	for certificate, want := range map[string]string{typed: "ac", "Renewed": "d", "unknown": ""} {
		request := &ledgerv1.ListMetersRequest{Certificates: []string{certificate}, PageSize: 1, AtUnixNano: from}
		found := ""
		for more := true; more; more = request.GetPageToken() != "" {
			page, err := c.public(via).ListMeters(c.context(), request)
			c.must(err)
			for _, m := range page.GetMeters() {
				found += m.GetMeterId()
			}
			request.PageToken = page.GetNextPageToken()
		}
		if found != want {
			t.Errorf("certificate %q: meters %q, want %q", certificate, found, want)
		}
	}
	_, err := c.public(via).ListMeters(c.context(), &ledgerv1.ListMetersRequest{Certificates: make([]string, 100_001)})
	if reason.Of(err) != reason.Malformed {
		t.Errorf("too many certificates: %v", err)
	}
}
