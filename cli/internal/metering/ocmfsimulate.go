package metering

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/ocmf2/curve"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// maxSimulatedPages keeps a session's file small enough to import.
const maxSimulatedPages = 1000

// stationSimulation is the command line of `ocmf simulate`.
type stationSimulation struct {
	sessions, first, pages int64
	stations               int
	seed                   uint64
	driver, label          string
	curve                  *curve.Curve
}

func curveNames() string {
	var names []string
	for _, c := range curve.All {
		names = append(names, c.Name)
	}
	return strings.Join(names, ", ")
}

// NewOCMFSimulate returns the command "lacre ocmf simulate".
func NewOCMFSimulate(a *base.App) *cobra.Command {
	var s stationSimulation
	var curveName string
	c := a.Reading(&cobra.Command{
		Use:   "simulate FOLDER",
		Short: "Generate sample records from a simulated charging station",
		Long: `Writes one file per session, in the XML format of the transparency software.
Anyone can derive the simulated station's key, so never register it for a real
station.

With --stations it writes the records of many stations into backend.log, as OCPP
2.0.1 messages, and their keys into manufacturer.csv. Every second station sends
its records without its key.`,
		Example: `  lacre ocmf simulate records --sessions 5 --label label.txt
  lacre ocmf simulate records --sessions 1 --page 6 --driver 04A2B6C1
  lacre ocmf simulate records --curve brainpoolP256r1 --pages 4
  lacre ocmf simulate fleet --stations 1000 --sessions 100 --driver 04A2B6C1`,
		Args: base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if s.sessions < 1 || s.first < 1 {
				return base.Usage("--sessions is %d and --page %d; want 1 or more", s.sessions, s.first)
			}
			if s.pages < 1 || s.pages > maxSimulatedPages {
				return base.Usage("--pages is %d; want 1 to %d", s.pages, maxSimulatedPages)
			}
			if (s.first-1)%s.pages != 0 {
				return base.Usage("--page is %d, but sessions of %d pages begin on pages 1, %d, %d and so on", s.first, s.pages,
					1+s.pages, 1+2*s.pages)
			}
			if s.stations < 0 || s.stations > batch.MaxStatements {
				return base.Usage("--stations is %d; want 1 to %d", s.stations, batch.MaxStatements)
			}
			if s.curve = curve.ByName(curveName); s.curve == nil {
				return base.Usage("--curve is %q; want one of %s", curveName, curveNames())
			}
			if err := os.MkdirAll(args[0], 0o700); err != nil {
				return err
			}
			write := s.write
			if s.stations > 0 {
				write = s.writeFleet
			}
			files, err := write(args[0])
			if err != nil {
				return err
			}
			if s.label != "" && s.stations == 0 {
				key := fmt.Appendf(nil, "%X\n", sim.KeyOn(s.curve, sim.Station).Info())
				if err := os.WriteFile(s.label, key, 0o600); err != nil {
					return err
				}
			}
			return a.Print(files, escape.Sprintf("%s\n", escape.Join(files, "\n")))
		},
	})
	f := c.Flags()
	f.Int64Var(&s.sessions, "sessions", 3, "number of sessions")
	f.Int64Var(&s.first, "page", 1, "page number of the first session")
	f.Uint64Var(&s.seed, "seed", 1, "random seed; the same seed gives the same records")
	f.StringVar(&s.driver, "driver", "", "`identifier` of the driver that the records name, such as a card's number")
	f.Int64Var(&s.pages, "pages", 1, "records in each session")
	f.IntVar(&s.stations, "stations", 0, "simulate this many stations, each with --sessions sessions")
	f.StringVar(&curveName, "curve", curve.P256.Name, "`curve` of the station's key: "+curveNames())
	f.StringVar(&s.label, "label", "", "`file` for the station's public key, as its label shows it")
	base.IgnoredWith(c, "stations", "label")
	return c
}

// simulatedStation is the state of a station between two sessions.
type simulatedStation struct {
	serial   string
	register int64 // Wh
	at       time.Time
}

func firstSimulated(serial string) simulatedStation {
	return simulatedStation{serial, 1_000_000, time.Date(2026, 1, 1, 6, 0, 0, 0, time.UTC)}
}

// next returns the session that begins on the given page at the nth station, and advances the station's state past
// that session.
func (o *stationSimulation) next(s *simulatedStation, page int64, n int) sim.Session {
	rng := instrument.NewRand(o.seed, uint64(n)<<40+uint64(page))
	session := sim.Session{Station: s.serial, Page: page, Begin: s.register, End: s.register + 1000 + rng.Int64N(60_000),
		BegunAt: s.at, EndedAt: s.at.Add(time.Duration(600+rng.IntN(20_000)) * time.Second), Driver: o.driver,
		Separate: o.pages > 1, Middle: int(max(0, o.pages-2))}
	s.register, s.at = session.End, session.EndedAt.Add(time.Duration(rng.IntN(30_000))*time.Second)
	return session
}

// writeFleet writes a backend's log, in which the stations take turns, and the manufacturer's list of their keys.
func (o *stationSimulation) writeFleet(dir string) (files []string, err error) {
	files = []string{filepath.Join(dir, "backend.log"), filepath.Join(dir, "manufacturer.csv")}
	stations, keys := make([]simulatedStation, o.stations), make([]*curve.Simulated, o.stations)
	list := []byte("serial,station key\n")
	for i := range stations {
		stations[i] = firstSimulated(fmt.Sprintf("SIM-%06d", i+1))
		keys[i] = sim.KeyOn(o.curve, stations[i].serial)
		list = fmt.Appendf(list, "%s,%X\n", stations[i].serial, keys[i].Info())
	}
	if err := os.WriteFile(files[1], list, 0o600); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(files[0], os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	const message = `%s [2,"%d","MeterValues",{"evseId":1,"meterValue":[{"timestamp":%q,"sampledValue":[{"value":%d,` +
		`"signedMeterValue":{"signedMeterData":%q,"signingMethod":"","encodingMethod":"OCMF","publicKey":%q}}]}]}]` + "\n"
	log, encode := bufio.NewWriter(f), base64.StdEncoding.EncodeToString
	for page := int64(1); page < o.first+o.sessions*o.pages; page += o.pages {
		for i := range stations {
			s, key := o.next(&stations[i], page, i+1), ""
			if page < o.first {
				continue
			}
			if i%2 == 0 {
				key = encode(keys[i].Info())
			}
			for n, payload := range s.Payloads() {
				//nolint:errcheck // Flush returns the error.
				fmt.Fprintf(log, message, s.Station, page+int64(n), s.EndedAt.Format(time.RFC3339), s.End,
					encode([]byte(sim.SignWith(keys[i], payload))), key)
			}
		}
	}
	return files, errors.Join(log.Flush(), f.Close())
}

// write writes a file for each session. The register's reading before a page does not depend on the first page.
func (o *stationSimulation) write(dir string) (files []string, err error) {
	key := sim.KeyOn(o.curve, sim.Station)
	sign := func(s *sim.Session) (records []string) {
		if o.curve == curve.P256 { // keep producing the same bytes for a given seed
			return s.Records(sim.Key(sim.Station))
		}
		for _, payload := range s.Payloads() {
			records = append(records, sim.SignWith(key, payload))
		}
		return records
	}
	s := firstSimulated(sim.Station)
	for page := int64(1); page < o.first+o.sessions*o.pages; page += o.pages {
		session := o.next(&s, page, 0)
		if page < o.first {
			continue
		}
		text := bytes.NewBufferString(xml.Header + "<values>\n")
		for _, record := range sign(&session) {
			fmt.Fprintf(text, "  <value transactionId=\"%d\">\n    <signedData format=\"OCMF\" encoding=\"plain\">", page)
			if err := xml.EscapeText(text, []byte(record)); err != nil {
				return nil, err
			}
			fmt.Fprintf(text, "</signedData>\n    <publicKey encoding=\"hex\">%X</publicKey>\n  </value>\n", key.Info())
		}
		text.WriteString("</values>\n")
		file := filepath.Join(dir, fmt.Sprintf("T%d.xml", page))
		if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
