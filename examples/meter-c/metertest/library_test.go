package metertest

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/heartbeat"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
)

// Sizes for a meter without evidence.
const (
	lineSize  = 684
	maxHeader = 262
)

func TestLimits(t *testing.T) { run(t, build(t, "testdata/limits.c"), nil) }

// grammar compiles a pattern in which N is a number, D a digest and W a word. Only the numbers are captured.
func grammar(pattern string) *regexp.Regexp {
	parts := strings.NewReplacer("N", `(\d+)`, "D", "[0-9a-f]{64}", "W", "[!-~]+")
	return regexp.MustCompile("^(?:" + parts.Replace(pattern) + ")$")
}

var (
	plainLines = grammar("place N D|block N D N|receipt N|refused N W")
	answers    = grammar("position none|position (?:sample|heartbeat) (?:[0-9a-f]{2})+ DD|head N D N N|" +
		"certified N D|rejected N D W")
)

// decode is a second decoder. It returns a line without its checksum and leading zeros, or "noise".
func decode(line string) string {
	line = strings.ReplaceAll(line, "\r", "")
	if len(line) >= lineSize {
		return "noise"
	}
	pattern := plainLines
	if text := line[:max(0, len(line)-9)]; checked("%s", text) == line {
		line = text
		pattern = answers
	}
	spans := pattern.FindStringSubmatchIndex(line)
	if spans == nil {
		return "noise"
	}
	var numbers []uint64
	for i := len(spans) - 2; i > 0; i -= 2 {
		if spans[i] < 0 {
			continue
		}
		n, err := strconv.ParseUint(line[spans[i]:spans[i+1]], 10, 64)
		if err != nil || n > maxCounter {
			return "noise"
		}
		numbers = slices.Insert(numbers, 0, n)
		line = line[:spans[i]] + strconv.FormatUint(n, 10) + line[spans[i+1]:]
	}
	if strings.HasPrefix(line, "block") && numbers[1] > maxCounter/1_000_000_000 ||
		strings.HasPrefix(line, "head") && (numbers[1] == 0 || numbers[2] < numbers[1]) {
		return "noise"
	}
	return line
}

// variants returns every prefix of text, and text with each byte replaced in turn. One process decodes them all.
func variants(text string, replacement byte) (all []string) {
	for i := range len(text) {
		changed := []byte(text)
		changed[i] = replacement
		all = append(all, text[:i+1], string(changed))
	}
	return all
}

func FuzzLine(f *testing.F) {
	program := build(f, "testdata/decode.c", "../lacre_line.c")
	for _, seed := range []string{"place 4611686018427387904 D", "block 0 D 4611686018",
		"receipt 18446744073709551617", "refused 1 X", "position none", "position heartbeat 0a DD",
		"head 1 D 15 16", "certified 1 D", "rejected 1 D X",
		"position sample " + strings.Repeat("0a", maxHeader) + " DD", "refused 1 " + strings.Repeat("X", lineSize)} {
		for _, replacement := range []byte("9 \x00") {
			f.Add(strings.ReplaceAll(seed, "D", otherDigest.String()), replacement)
		}
	}
	f.Fuzz(func(t *testing.T, text string, replacement byte) {
		text = text[:min(len(text), 2*lineSize)]
		lines := variants(checked("%s", text), replacement)
		for _, variant := range variants(text, replacement) {
			lines = append(lines, variant, checked("%s", variant))
		}
		lines = strings.Split(strings.Join(lines, "\n"), "\n")
		got, _ := run(t, program, lines)
		for i, line := range lines {
			if want := decode(line); got[i] != want {
				t.Fatalf("%q is decoded as %q, want %q", line, got[i], want)
			}
		}
	})
}

// resumed returns the state that decode.c must print after a message, or "" if the ledger cannot parse the message.
// The meter never signs such a message, so its signature protects it.
func resumed(kind string, message []byte) string {
	state := func(network digest.Digest, meter string, counter, key uint64, at int64, newest digest.Digest) string {
		if network != (digest.Digest{1}) || meter != "m-1" || counter == 0 || counter > maxCounter {
			return "1 0 0 " + digest.Zero.String()
		}
		return fmt.Sprint(counter+1, key, at, newest)
	}
	if s, err := sample.Parse(message); err == nil && kind == "sample" {
		return state(s.NetworkID, s.MeterID, s.Counter, s.Counter, s.CapturedAtUnixNano, s.Digest)
	}
	if h, err := heartbeat.Parse(message); err == nil && kind == "heartbeat" {
		return state(h.NetworkID, h.MeterID, h.NewestCounter, h.NewestCounter+1, h.AtUnixNano, h.NewestSample)
	}
	return ""
}

func FuzzPosition(f *testing.F) {
	program := build(f, "testdata/decode.c", "../lacre_line.c")
	for _, counter := range []uint64{41, maxCounter} {
		first := sample.Header{NetworkID: digest.Digest{1}, MeterID: "m-1", Counter: counter, CapturedAtUnixNano: 1e18,
			ClockSync: 1, KnownBlock: otherDigest, Channels: 1, SamplesPerChannel: 1, SampleRateMillihertz: 1,
			Encoding: 1, RawDigest: otherDigest}
		leaf := must(heartbeat.Sign(testrand.Ed25519(f), &heartbeat.Heartbeat{NetworkID: first.NetworkID,
			MeterID: "m-1", NewestCounter: counter, NewestSample: otherDigest, AtUnixNano: 1e18, ClockSync: 1,
			KnownBlock: otherDigest}))
		f.Add(must(first.Encode()), byte(0xff))
		f.Add(must(record.Parse(leaf)).GetHeartbeat().GetHeartbeat(), byte(0x7f))
	}
	f.Fuzz(func(t *testing.T, message []byte, replacement byte) {
		var lines, want []string
		for _, variant := range variants(string(message[:min(len(message), maxHeader)]), replacement) {
			for _, kind := range []string{"sample", "heartbeat"} {
				lines = append(lines, checked("position %s %x %0128d", kind, variant, 0))
				want = append(want, resumed(kind, []byte(variant)))
			}
		}
		got, _ := run(t, program, lines, "resume")
		for i, line := range lines {
			if want[i] != "" && got[i] != want[i] {
				t.Fatalf("%s gives the state %q, want %q", line, got[i], want[i])
			}
		}
	})
}
