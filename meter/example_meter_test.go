package meter_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/lacre-metrology/lacre/meter"
)

// What the commands below made and printed. They start a network on this machine and register a meter in it:
//
//	lacre dev                                                                      # prints address and SPKI of the gateway
//	lacre meter keygen my-meter
//	lacre meter register my-meter --key .lacre/dev/keys/notified-body.pem
//
// The module must be approved before: "lacre dev" prints the commands for that too.
var (
	directory = ".lacre/dev/meters/my-meter" // the meter's
	trusted   = ".lacre/dev/trust"           // says who certifies
	gateway   = meter.Gateway{
		Address: "127.0.0.1:18137",
		Keys:    []string{"6b71fe293d827884eee17905431bec0012bb0a04fcc2afebd0c56e7265334dcd"},
	}
)

// A meter signs a recording, sends it, and waits for its receipt.
func Example() {
	if err := measure(); err != nil {
		fmt.Println(err)
	}
}

func measure() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	config, err := meter.LoadCurrent(ctx, directory, trusted, nil, gateway)
	if err != nil {
		return err
	}
	config.OnAlarm = func(a meter.Alarm) { fmt.Fprintln(os.Stderr, a.Kind, a.Err) }

	m, err := meter.Open(ctx, config)
	if err != nil {
		return err
	}
	defer m.Close()

	recording, err := os.Open("testdata/example.csv")
	if err != nil {
		return err
	}
	defer recording.Close()
	channels, err := meter.ImportCSV(recording, meter.ImportOptions{Scale: 5000})
	if err != nil {
		return err
	}
	ticket, err := m.Record(ctx, meter.Capture{Channels: channels, CapturedAt: time.Now()}) // on disk when it returns
	if err != nil {
		return err
	}
	receipt, err := m.Wait(ctx, ticket) // verified under the trust bundle
	if err != nil {
		return err
	}
	fmt.Println("the receipt of sample", receipt.Counter, "is in", receipt.Path)
	return nil
}
