// Command relay forwards a small meter's signed samples to a gateway, and returns the receipts. It does the part of a
// site controller's work that a chip cannot do. It does not need the key that signs samples, so it cannot forge them.
//
//	go run ./examples/relay METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY < LINE > LINE
//
// LINE is a serial port or a pipe to the meter. METER-DIRECTORY is the directory that "lacre meter keygen" and "lacre
// meter register" created. It has no key.pem if a secure element holds that key. Receipts are written to its
// subdirectory "receipts".
//
// Both sides write lines of text. The meter sends one sample after the other:
//
//	{"header":"HEX","signature":"HEX","raw_vector":"HEX"}
//	{"heartbeat":"HEX","signature":"HEX"}     while it measures nothing; has no answer
//
// and the relay sends these lines, after verifying their content against the trust bundle:
//
//	place COUNTER DIGEST          the meter's newest sample on the ledger, 0 for none; once, first
//	block HEIGHT DIGEST SECONDS   the newest block, and when it was certified; every few seconds
//	receipt COUNTER               this sample is certified
//	refused COUNTER REASON        this one never will be
//
// It exits on a line that it cannot parse. After a restart it resends the "place" line, and the meter resends its
// unanswered samples.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/conformance"
	"github.com/lacre-metrology/lacre/platform/reach"
)

const (
	answerWithin = 30 * time.Second
	blockEvery   = 5 * time.Second
	retryAfter   = time.Second
	maxLine      = 2 << 20 // the largest raw vector in hexadecimal, and its header
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "relay:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 4 {
		return errors.New("usage: relay METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY < LINE > LINE")
	}
	directory := args[0]
	trust := args[1]
	gateway := meter.Gateway{Address: args[2], Keys: args[3:]}
	config, err := meter.LoadCurrent(context.Background(), directory, trust, nil, gateway)
	if err != nil {
		return err
	}
	receipts := filepath.Join(directory, "receipts")
	if err := os.MkdirAll(receipts, 0o700); err != nil {
		return err
	}
	path, err := reach.New(gateway.Address) // records the last connection error
	if err != nil {
		return err
	}
	connection, err := grpc.NewClient(gateway.Address,
		append(meter.TransportOptions(), path.DialOptions(credentials.NewTLS(config.TLS))...)...)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // the program ends
	r := &relay{meterID: config.MeterID, receipts: receipts, out: os.Stdout, path: path,
		gateway: ingestv1.NewIngestServiceClient(connection), verifier: meter.NewVerifier(config.Trust)}
	return r.run(os.Stdin)
}

type relay struct {
	meterID  string
	receipts string // a directory
	gateway  ingestv1.IngestServiceClient
	verifier *meter.Verifier
	out      io.Writer // to the meter
	path     *reach.Path
	waits    string // the last retry reason logged since the last message to the meter
}

// run forwards samples until the meter closes its end.
func (r *relay) run(in io.Reader) error {
	if err := r.untilDone(r.tellPlace); err != nil {
		return err
	}
	if err := r.untilDone(r.tellBlock); err != nil {
		return err
	}
	scanner := bufio.NewScanner(in)
	scanner.Buffer(nil, maxLine)
	lines := make(chan []byte)
	go func() {
		defer close(lines)
		for scanner.Scan() {
			lines <- bytes.Clone(scanner.Bytes())
		}
	}()
	blocks := time.Tick(blockEvery)
	for {
		select {
		case line, open := <-lines:
			if !open {
				return scanner.Err()
			}
			if err := r.forward(line); err != nil {
				return err
			}
		case <-blocks:
			if _, err := r.tellBlock(); err != nil {
				return err
			}
		}
	}
}

// untilDone retries a step until it succeeds. It returns only errors that retrying cannot fix.
func (r *relay) untilDone(step func() (done bool, err error)) error {
	for {
		done, err := step()
		if done || err != nil {
			return err
		}
		<-time.After(retryAfter)
	}
}

// tellPlace sends the meter's newest position on the ledger, so that a meter that lost its state can resume there.
func (r *relay) tellPlace() (told bool, err error) {
	head, ok := r.head(r.meterID)
	if !ok {
		return false, nil
	}
	if !head.GetPlace().GetTold() {
		r.wait("not registered", "the gateway has not yet reported the position "+
			"of "+r.meterID+"; if this persists, the meter is not "+
			"registered with the tls.pem that is used here")
		return false, nil
	}
	counter, newest, err := r.verifier.Place(r.meterID, head.GetPlace().GetProofs())
	if err != nil {
		return false, err
	}
	return r.say("place %d %s", counter, newest)
}

func (r *relay) tellBlock() (told bool, err error) {
	head, ok := r.head("")
	if !ok {
		return false, nil
	}
	block, err := r.verifier.Head(head.GetProof())
	if err != nil {
		return false, err
	}
	return r.say("block %d %s %d", block.Height, block.Header, block.CertifiedAt.Unix())
}

func (r *relay) head(meterID string) (head *ingestv1.GetHeadResponse, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), answerWithin)
	defer cancel()
	head, err := r.gateway.GetHead(ctx, &ingestv1.GetHeadRequest{MeterId: meterID})
	return head, r.answered(err)
}

// answered reports whether a call got an answer. If it did not, answered logs the reason.
func (r *relay) answered(err error) bool {
	if err != nil {
		why := (&meter.GatewayError{Endpoint: r.path.Address(), Err: r.path.Explain(err)}).Error()
		r.wait(why, why)
	}
	return err == nil
}

// wait logs why a step is retried, unless the reason is unchanged.
func (r *relay) wait(reason, detail string) {
	if reason != r.waits {
		r.waits = reason
		fmt.Fprintf(os.Stderr, "relay: %s (trying again)\n", detail)
	}
}

// forward handles a line that the meter signed.
func (r *relay) forward(line []byte) error {
	var signed struct {
		conformance.Sample
		Heartbeat conformance.Hex `json:"heartbeat"`
	}
	if err := json.Unmarshal(line, &signed); err != nil {
		return fmt.Errorf("the meter sent %.40q: %w", line, err)
	}
	if len(signed.Heartbeat) > 0 {
		return r.forwardHeartbeat(signed.Heartbeat, signed.Signature)
	}
	return r.forwardSample(&signed.Sample)
}

// forwardHeartbeat sends a heartbeat without retrying, since the next one supersedes it.
func (r *relay) forwardHeartbeat(heartbeat, signature []byte) error {
	leaf, err := record.Encode(&recordv1.Record{Body: &recordv1.Record_Heartbeat{
		Heartbeat: &recordv1.SignedHeartbeat{Heartbeat: heartbeat, Signature: signature}}})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerWithin)
	defer cancel()
	_, err = r.gateway.SubmitHeartbeat(ctx, &ingestv1.SubmitHeartbeatRequest{Record: leaf})
	r.answered(err)
	return nil
}

// forwardSample resends a sample until it gets a final answer, and reports that to the meter.
func (r *relay) forwardSample(signed *conformance.Sample) error {
	s, err := sample.Parse(signed.Header)
	if err != nil {
		return fmt.Errorf("the sample's header: %w", err)
	}
	return r.untilDone(func() (done bool, err error) {
		ctx, cancel := context.WithTimeout(context.Background(), answerWithin)
		defer cancel()
		answer, err := r.gateway.Submit(ctx, &ingestv1.SubmitRequest{
			Header: signed.Header, Signature: signed.Signature, RawVector: signed.RawVector})
		if !r.answered(err) {
			return false, nil
		}
		if refusal := answer.GetRefusal(); refusal.GetPermanent() {
			fmt.Fprintf(os.Stderr, "relay: sample %d is refused: %s\n", s.Counter, refusal.GetDetail())
			return r.say("refused %d %s", s.Counter, refusal.GetReason())
		}
		text := answer.GetReceipt().GetReceipt()
		if refusal := answer.GetRefusal(); refusal != nil {
			r.wait(refusal.GetReason(),
				fmt.Sprintf("sample %d is not accepted yet: %s: %s", s.Counter, refusal.GetReason(), refusal.GetDetail()))
		}
		if len(text) == 0 { // pending, or refused temporarily
			return false, nil
		}
		if _, err := r.verifier.Receipt(text, s.Digest); err != nil {
			return false, err
		}
		file := filepath.Join(r.receipts, fmt.Sprintf("%d.tlog", s.Counter))
		if err := os.WriteFile(file, text, 0o600); err != nil {
			return false, err
		}
		return r.say("receipt %d", s.Counter)
	})
}

// say writes one line to the meter.
func (r *relay) say(format string, args ...any) (said bool, err error) {
	r.waits = ""
	_, err = fmt.Fprintf(r.out, format+"\n", args...)
	return err == nil, err
}
