package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

var (
	positionQuestion = withChecksum(`{"ask":"position"}`)
	headQuestion     = withChecksum(`{"ask":"head"}`)
)

func checked(format string, args ...any) string { return withChecksum(fmt.Sprintf(format, args...)) }

// signer returns the meter after its first sample.
func (f *fixture) signer() *statetest.Meter {
	return &statetest.Meter{Network: f.ledger.Network, ID: "m-1", Key: statetest.Key("meter/m-1"), Counter: 2,
		Previous: f.sample.Sample.Digest}
}

func TestAPlainLineGetsOnlyPlainLines(t *testing.T) {
	withRelay(t, func(t *testing.T, f *fixture) {
		f.send(positionQuestion) // from the meter that was connected before
		f.expect(0, checked("position none"))

		f.send(lineOf(f.sample))
		f.expect(blockEvery, "receipt 1", f.block)
		stored, err := os.ReadFile(filepath.Join(f.relay.receipts, "1.tlog"))
		if err != nil || !bytes.Equal(stored, f.answer.GetReceipt().GetReceipt()) {
			t.Fatalf("the receipt is not stored: %v", err)
		}
		f.answer = refusalOf("BACK_DATED", true)
		f.send(lineOf(f.sample))
		f.in.Close()
		f.expect(0, "refused 1 BACK_DATED")
		if err := <-f.ended; err != nil {
			t.Fatal(err)
		}
	})
}

func TestThePositionIsTheNewestThatVerifies(t *testing.T) {
	withRelay(t, func(_ *testing.T, f *fixture) {
		place := f.head.GetPlace()
		place.Proofs = [][]byte{[]byte("not a proof")}
		f.send(positionQuestion)
		f.expect(0)

		place.Proofs = append(place.Proofs, f.answer.GetReceipt().GetReceipt())
		f.send(positionQuestion)
		f.expect(0, checked("position sample %x %x", must(f.sample.Sample.Encode()), f.sample.Signature))

		m := f.signer()
		m.Capture() // never delivered
		leaf := m.Heartbeat()
		place.Proofs = append([][]byte{f.prove(f.ledger.Accept(leaf))}, place.Proofs...)
		signed := must(record.Parse(leaf)).GetHeartbeat()
		f.send(positionQuestion)
		f.expect(0, checked("position heartbeat %x %x", signed.GetHeartbeat(), signed.GetSignature()))
	})
}

func TestADamagedLineMakesTheMeterResend(t *testing.T) {
	withRelay(t, func(_ *testing.T, f *fixture) {
		line := lineOf(f.sample)
		otherRaw := strings.Replace(line, `"raw_vector":"`, `"raw_vector":"00`, 1)
		for _, damaged := range []string{line[:50], line[50:], line[:50] + line, line + " 00000000", "\x00\xff", "{}",
			`{"ask":"head"}`, strings.Repeat("x", maxLine+1), otherRaw} {
			f.send(damaged)
			f.expect(blockEvery, emptyPlace, f.block)
		}
		f.send("\r\n# a comment\n" + withChecksum(line) + "\r")
		f.expect(blockEvery, checked("certified 1 %s", f.sample.Sample.Digest), f.block)

		f.answer = refusalOf("MALFORMED", true)
		f.send(otherRaw) // a repeated fault is the meter's own
		f.expect(0, "refused 1 MALFORMED")
	})
}

func TestADroppedSignatureInDERIsExplained(t *testing.T) {
	var log bytes.Buffer
	withRelay(t, func(t *testing.T, f *fixture) {
		inDER := *f.sample
		inDER.Signature = signature.ToDER(inDER.Signature)
		f.send(lineOf(&inDER))
		f.expect(blockEvery, emptyPlace, f.block)
		if !strings.Contains(log.String(), "not DER") {
			t.Errorf("the log has no remedy: %s", &log)
		}
	}, func(f *fixture) { f.relay.log = &log })
}

func TestAnOutageLosesNeitherTheSampleNorTheTime(t *testing.T) {
	withRelay(t, func(t *testing.T, f *fixture) {
		f.send(headQuestion)
		var height, notBefore, now int64
		var header string
		must(fmt.Sscanf(f.listen(0)[0], "head %d %s %d %d", &height, &header, &notBefore, &now))
		if want := f.ledger.NowUnix * statetest.Second; now != want { // the simulated clock is decades behind
			t.Fatalf("the time is %d, want the network's, %d", now, want)
		}

		f.offline = true
		for range 60 {
			f.send(withChecksum(lineOf(f.sample)))
			f.expect(time.Minute)
		}
		f.send(headQuestion)
		f.expect(0, checked("head %d %s %d %d", height, header, notBefore, now+int64(time.Hour)))
		f.offline = false
		f.expect(retryAfter, checked("certified 1 %s", f.sample.Sample.Digest), f.block)
	})
}

func TestTheTimeComesFromTheNewestCertificate(t *testing.T) {
	withRelay(t, func(t *testing.T, f *fixture) {
		for _, checkpoint := range []string{"", "not a certificate"} {
			f.head.Place.Checkpoint = []byte(checkpoint)
			f.send(headQuestion)
			f.expect(0)
		}
		f.ledger.NowUnix += 3600
		f.head.Place.Checkpoint = f.ledger.Newest().Text()
		f.send(headQuestion)
		if got, want := strings.Fields(f.listen(0)[0])[4], fmt.Sprint(f.ledger.NowUnix*statetest.Second); got != want {
			t.Fatalf("the time is %s, want %s", got, want)
		}
	})
}

func TestAMissingTimeIsLoggedOnlyIfItLasts(t *testing.T) {
	withRelay(t, func(t *testing.T, f *fixture) {
		var log strings.Builder
		r := &relay{network: f.relay.network, log: &log}
		ask := func(checkpoint []byte, wantLog bool) {
			t.Helper()
			f.head.Place.Checkpoint = checkpoint
			f.mu.Unlock()
			_, err := r.headLine(t.Context())
			f.mu.Lock()
			r.logRetry(err)
			if (log.Len() > 0) != wantLog {
				t.Fatalf("the log is %q, want a message: %v", &log, wantLog)
			}
			f.listen(time.Minute)
		}
		ask(nil, false)
		ask(f.ledger.Newest().Text(), false)
		ask(nil, false)
		ask(nil, true)
	})
}

func TestOnlyAStoredReceiptOfTheSameSampleIsReported(t *testing.T) {
	withRelay(t, func(_ *testing.T, f *fixture) {
		f.send(lineOf(f.signer().Peek(func(h *sample.Header) { h.Counter = 1 })))
		f.expect(3 * retryAfter)
		f.answer = refusalOf("X\nreceipt 2", true)
		f.expect(retryAfter, "refused 1 UNKNOWN")
	})
	withRelay(t, func(t *testing.T, f *fixture) {
		os.Remove(f.relay.receipts)
		f.send(lineOf(f.sample))
		f.expect(0)
		if err := <-f.ended; err == nil {
			t.Fatal("the relay reported no error")
		}
	})
}

func TestASampleFromTheFarFutureDoesNotBlockTheQueue(t *testing.T) {
	withRelay(t, func(_ *testing.T, f *fixture) {
		ahead := func(d time.Duration) *statetest.Capture {
			return f.signer().Peek(func(h *sample.Header) { h.CapturedAtUnixNano += int64(d) })
		}
		f.answer = refusalOf("FUTURE_DATED", false)
		far := ahead(maxAhead + time.Second)
		f.send(withChecksum(lineOf(far)))
		f.expect(0, checked("rejected 2 %s FUTURE_DATED", far.Sample.Digest))
		f.send(withChecksum(lineOf(ahead(maxAhead))))
		f.expect(3 * retryAfter)
	})
}

func FuzzRequest(f *testing.F) {
	f.Add(headQuestion, uint(20), byte(1))
	f.Add(withChecksum(`{"heartbeat":"0a","signature":"00"}`), uint(14), byte(1))
	f.Add(`{"header":"0a00","signature":"00","raw_vector":""}`, uint(0), byte(0))
	f.Fuzz(func(t *testing.T, line string, at uint, flip byte) {
		q, err := parseRequest(line)
		if err != nil || q.damage() != nil || !q.checked || flip == 0 {
			return
		}
		changed := []byte(line)
		changed[at%uint(len(changed))] ^= flip
		if _, err := parseRequest(string(changed)); err == nil {
			t.Fatalf("%q passes as %q", changed, line)
		}
	})
}
