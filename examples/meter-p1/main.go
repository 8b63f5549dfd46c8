// Command meter-p1 is a bridge from an electricity meter's P1 port to a Lacre network. It reads DSMR 4 or 5 telegrams,
// and signs one sample for each quarter hour. The bridge signs, not the meter: README.md explains what that leaves
// unproven.
//
//	go run ./examples/meter-p1 [FLAGS] METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY SOURCE
//
// The first four arguments are those of meter-go. SOURCE is a serial device, a named pipe, a file, or - for stdin.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/meter"
)

const (
	maxSilence  = 2 * time.Minute  // without a valid telegram; a meter sends one every 1 or 10 seconds
	networkWait = 30 * time.Second // for a new meter's first block, and for the receipts at the end of the input
)

func main() {
	replay := flag.Bool("replay", false, "accept old telegrams, such as those of a recording")
	offset := flag.Duration("utc-offset", time.Hour, "offset of the meter's winter time from UTC")
	maxReceipts := flag.Int("max-receipts", 0, "keep only this many receipts; 0 keeps all")
	flag.Parse()
	if err := run(flag.Args(), *replay, *offset, *maxReceipts); err != nil {
		logf("%v", err)
		os.Exit(1)
	}
}

func logf(format string, args ...any) { fmt.Fprintf(os.Stderr, "meter-p1: "+format+"\n", args...) }

func run(args []string, replay bool, offset time.Duration, maxReceipts int) (err error) {
	if len(args) != 5 {
		return errors.New("usage: meter-p1 [FLAGS] METER-DIRECTORY TRUST GATEWAY GATEWAY-KEY SOURCE")
	}
	directory := args[0]
	trust := args[1]
	gateway := meter.Gateway{Address: args[2], Keys: args[3:4]}
	source := args[4]
	config, err := meter.LoadCurrent(context.Background(), directory, trust, nil, gateway)
	if err != nil {
		return err
	}
	if err := checkRegistration(directory); err != nil {
		return err
	}
	config.MaxReceipts = maxReceipts
	config.OnAlarm = func(a meter.Alarm) { logf("alarm: %v", a.Err) }
	config.OnReceipt = func(r meter.Receipt) { fmt.Printf("sample %d is certified: %s\n", r.Counter, r.Path) }
	m, err := meter.Open(context.Background(), config) // its lock also keeps a second bridge away from the state
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()

	b := &bridge{path: filepath.Join(directory, "p1.json"), replay: replay, logf: logf}
	b.record = func(channels [][]int16) error { return record(m, channels) }
	if err := b.load(); err != nil {
		return err
	}
	if err := b.sign(time.Now()); err != nil {
		return err
	}
	input, serial, err := open(source)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	logf("reading %s", source)
	switch err := follow(ctx, b, input, offset); {
	case serial && errors.Is(err, io.EOF), errors.Is(err, syscall.EIO):
		return fmt.Errorf("%s has disappeared (%w): reconnect it and restart the bridge", source, err)
	case !errors.Is(err, io.EOF):
		return err // nil after a signal; the next run sends what is left in the outbox
	case b.last.At.IsZero():
		return fmt.Errorf("%s ended without a new, usable telegram", source)
	case len(b.Unsigned) > 0:
		logf("the last quarter hour has not ended by the host's clock; the next run signs it")
	}
	ctx, cancel := context.WithTimeout(ctx, networkWait)
	defer cancel()
	if err := m.Flush(ctx); err != nil || m.Stats().Refused == 0 {
		return err
	}
	return fmt.Errorf("the network refused %d samples: see \"lacre meter outbox\"", m.Stats().Refused)
}

// checkRegistration checks that the ledger will read the counts as watt-hours in quarter hours.
func checkRegistration(directory string) error {
	r, err := meter.ReadRegistration(directory)
	if err != nil {
		return err
	}
	const remedy = `register the meter with --module interval --parameter "meter_constant=1000 imp/kWh"`
	if r.Schema == nil || len(r.Schema.Parameters) != len(r.Parameters) {
		return fmt.Errorf("the registration of %s does not name its parameters: %s", r.MeterID, remedy)
	}
	check := func(name string, want int64) error {
		i := slices.IndexFunc(r.Schema.Parameters, func(f approval.Field) bool { return f.Name == name })
		if i < 0 {
			return fmt.Errorf("the module of %s has no parameter %s: %s", r.MeterID, name, remedy)
		}
		if r.Parameters[i] != want {
			return fmt.Errorf("the registered %s is %d, want %d: %s", name, r.Parameters[i], want, remedy)
		}
		return nil
	}
	return errors.Join(check("meter_constant", 1000), check("interval_length", int64(interval/time.Minute)))
}

// record signs a raw vector and stores it in the outbox. It needs the network only for a meter's first sample.
func record(m *meter.Meter, channels [][]int16) error {
	ctx, cancel := context.WithTimeout(context.Background(), networkWait)
	defer cancel()
	_, err := m.Record(ctx, meter.Capture{Channels: channels, CapturedAt: time.Now()})
	if reason.Of(err) == reason.BackDated { // the first block may have been created while Record waited for it
		_, err = m.Record(ctx, meter.Capture{Channels: channels, CapturedAt: time.Now()})
	}
	return err
}

// open opens the source of the telegrams, and reports whether it is a serial device.
func open(source string) (input *os.File, serial bool, err error) {
	if source == "-" {
		return os.Stdin, false, nil
	}
	if info, err := os.Stat(source); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		input, err = openSerial(source)
		return input, true, err
	}
	input, err = os.Open(source)
	return input, false, err
}

// follow passes telegrams to the bridge. It returns nil when ctx ends, and io.EOF at the end of the input.
func follow(ctx context.Context, b *bridge, input io.Reader, offset time.Duration) error {
	type arrival struct {
		frame []byte
		at    time.Time
		err   error
	}
	arrivals := make(chan arrival, 64) // a slow disk must not delay the times of arrival
	go func() {
		for r := bufio.NewReader(input); ; {
			frame, err := readFrame(r)
			arrivals <- arrival{frame, time.Now(), err}
			if err != nil {
				return
			}
		}
	}()
	for silence := time.NewTimer(maxSilence); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-silence.C:
			return fmt.Errorf("no valid telegram for %v: check the cable; the meter must send unencrypted DSMR 4 "+
				"or 5 at 115200 baud (DSMR 2 and 3 have no CRC, and are not supported)", maxSilence)
		case a := <-arrivals:
			if a.err != nil {
				return a.err
			}
			r, err := parse(a.frame, offset)
			if err != nil {
				b.ignore(err)
				continue
			}
			r.Received = a.at
			if err := b.accept(r); err != nil {
				return err
			}
			if err := b.sign(time.Now()); err != nil {
				return err
			}
			silence.Reset(maxSilence)
		}
	}
}
