//go:build ignore

// Command differ makes the C firmware sign random captures, and checks the output with the ledger's code. The same
// fields must give the same bytes and digests.
//
//	go run examples/meter-c/differ.go KEY.pem [SEED]
//
// SEED defaults to LACRE_SEED, or else to a random number.
//
// It belongs to no module, like examples/verify-py/judge.go.
package main

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"encoding/json"

	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/meter/conformance"
)

const (
	source   = "examples/meter-c"
	captures = 500
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "differ:", err)
		os.Exit(1)
	}
}

func run(args []string) (err error) {
	seed := rand.Uint64()
	if len(args) == 2 {
		seed, err = strconv.ParseUint(args[1], 10, 64)
	} else if text := os.Getenv(testseed.Variable); text != "" {
		seed, err = strconv.ParseUint(text, 10, 64)
	}
	if len(args) < 1 || len(args) > 2 || err != nil {
		return errors.New("usage: differ KEY.pem [SEED]")
	}
	dir, err := os.MkdirTemp("", "differ")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	given := challenge(rand.New(rand.NewPCG(seed, 0)))
	text, err := conformance.CHeader(given)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "challenge.h"), text, 0o600); err != nil {
		return err
	}
	program := filepath.Join(dir, "answer")
	cc := exec.Command("cc", "-I", dir, "-o", program, "answer.c", "host.c", "lacre_meter.c", "sha256.c", "-lcrypto")
	cc.Dir, cc.Stderr = source, os.Stderr
	if err := cc.Run(); err != nil {
		return fmt.Errorf("%v: %w", cc, err)
	}
	answer := exec.Command(program, args[0])
	answer.Stderr = os.Stderr
	out, err := answer.Output()
	if err != nil {
		return fmt.Errorf("seed %d: %v: %w", seed, answer, err)
	}
	made, err := conformance.Parse(out)
	if err != nil {
		return err
	}
	if len(made.Samples) != captures {
		return fmt.Errorf("%d samples, want %d", len(made.Samples), captures)
	}
	for i, m := range made.Samples {
		s := &given.Samples[i]
		s.Header = m.Header
		s.Signature = m.Signature
		s.Digest = m.Digest
		s.RawVector = m.RawVector
	}
	given.PublicKey = made.PublicKey
	report := conformance.Judge(given)
	if report.Verdict != conformance.OK {
		return fmt.Errorf("seed %d: %s: %s\n%s", seed, report.Verdict, strings.Join(report.Failures(), ", "), report)
	}
	fmt.Printf("%d random captures: the C encoder and the Go decoder agree (seed %d)\n", captures, seed)
	return nil
}

// challenge returns a chain of random captures that covers everything the format allows.
func challenge(r *rand.Rand) *conformance.Submission {
	// number returns a value with a random bit length, which determines its encoded size.
	number := func(bits int) uint64 { return r.Uint64() >> (64 - r.IntN(bits+1)) }
	octets := func(n int) conformance.Hex {
		b := make(conformance.Hex, n)
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		return b
	}
	s := &conformance.Submission{
		NetworkID: octets(32), MeterID: strings.Repeat("m", 1+r.IntN(64)), FirstCounter: 1 + number(61),
		Channels: 2 + r.Uint32N(15), SampleRateMillihertz: 1 + number(63),
	}
	captured := int64(1 + number(62))
	height := number(62)
	for range captures {
		captured += int64(number(40))
		height += 1 + number(30)
		at := captured
		known := height
		block := octets(32)
		clock, flags := 1+r.Int32N(3), uint32(number(32))
		pieces := make([]conformance.Piece, r.IntN(9)*r.IntN(2))
		for i := range pieces {
			pieces[i] = conformance.Piece{Digest: octets(32), Size: 1 + number(26)%(1<<26), MediaType: "a/" +
				strings.Repeat("b", 1+r.IntN(62))}
		}
		values := make([][]int16, s.Channels)
		length := 1 + r.IntN(20)
		for c := range values {
			for range length {
				values[c] = append(values[c], int16(r.IntN(math.MaxUint16+1)+math.MinInt16))
			}
		}
		text, err := json.Marshal(values)
		if err != nil {
			panic(err) // cannot happen: the values are integers
		}
		s.Samples = append(s.Samples, conformance.Sample{CapturedAtUnixNano: &at, ClockSync: &clock, KnownHeight: &known,
			KnownBlock: &block, Evidence: &pieces, StatusFlags: &flags, Values: string(text)})
	}
	return s
}
