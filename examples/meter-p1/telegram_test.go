package main

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// seal makes a telegram of the given lines.
func seal(lines ...string) string {
	body := "/LCR5\\simulated\r\n\r\n" + strings.Join(lines, "\r\n") + "\r\n!"
	return fmt.Sprintf("%s%04X\r\n", body, crc16(body))
}

// twoTariffs returns a telegram with a gas meter, whose id and time the bridge must not use.
func twoTariffs(stamp, equipment string, wh [2]uint64) string {
	lines := []string{"1-3:0.2.8(50)", "0-0:1.0.0(" + stamp + ")", "0-0:96.1.1(" + equipment + ")"}
	for direction, total := range wh {
		for tariff, part := range []uint64{total / 3, total - total/3} {
			line := fmt.Sprintf("1-0:%d.8.%d(%06d.%03d*kWh)", direction+1, tariff+1, part/1000, part%1000)
			lines = append(lines, line)
		}
	}
	return seal(append(lines, "0-1:96.1.1(4741)", "0-1:24.2.1(200101000000W)(00012.345*m3)")...)
}

// scan returns the readings of a stream, and the errors of its other frames.
func scan(t *testing.T, stream string, offset time.Duration) (readings []reading, faults []string) {
	t.Helper()
	for input := bufio.NewReader(strings.NewReader(stream)); ; {
		frame, err := readFrame(input)
		if err != nil {
			return readings, faults
		}
		if len(frame) > maxFrameBytes {
			t.Fatalf("a frame has %d bytes, want at most %d", len(frame), maxFrameBytes)
		}
		if r, err := parse(frame, offset); err != nil {
			faults = append(faults, err.Error())
		} else {
			readings = append(readings, r)
		}
	}
}

func TestCRCIsARC(t *testing.T) {
	if got := crc16("123456789"); got != 0xBB3D {
		t.Errorf("got %04X, want the check value BB3D", got)
	}
}

const (
	noon     = "0-0:1.0.0(250115120000W)"
	imported = "1-0:1.8.0(00000012.345*kWh)"
	exported = "1-0:2.8.0(00000000.6*kWh)"
)

var telegrams = []struct {
	name, text string
	offset     time.Duration
	want       string // the reading, or a part of the error
}{
	{"summer time", twoTariffs("251026023000S", "41", [2]uint64{1234567, 89}), time.Hour,
		`2025-10-26T00:30:00Z "41" [1234567 89]`},
	{"winter time", twoTariffs("251026023000W", "41", [2]uint64{}), time.Hour, `2025-10-26T01:30:00Z "41" [0 0]`},
	{"totals without an id", seal(noon, imported, exported), 2 * time.Hour, `2025-01-15T10:00:00Z "" [12345 600]`},
	{"a device name", seal(noon, "0-0:42.0.0(4C55)", imported, exported), time.Hour, `"4C55" [12345 600]`},
	{"totals and tariffs", seal(noon, imported, "1-0:1.8.1(12.345*kWh)", exported), time.Hour, `[12345 600]`},
	{"3 tariffs", seal(noon, "1-0:1.8.1(1*kWh)", "1-0:1.8.2(2*kWh)", "1-0:1.8.3(4*kWh)", exported), 0, `[7000 600]`},
	{"one tariff missing", seal(noon, "1-0:1.8.1(1*kWh)", exported), 0, `1-0:1.8.2 is ""`},
	{"no export", seal(noon, imported), 0, `1-0:2.8.1 is ""`},
	{"Wh", seal(noon, "1-0:1.8.0(000012345*Wh)", exported), 0, "[12345 600]"},
	{"MWh", seal(noon, "1-0:1.8.0(1.2345*MWh)", exported), 0, "[1234500 600]"},
	{"mixed units", seal(noon, "1-0:1.8.1(1*KWH)", "1-0:1.8.2(2.0*wh)", exported), 0, "[1002 600]"},
	{"padding", seal(noon, "1-0:1.8.0(000000000000012.3450000*kWh)", exported), 0, "[12345 600]"},
	{"milliwatt-hours", seal(noon, "1-0:1.8.0(12345*mWh)", exported), 0, "Wh, kWh or MWh"},
	{"power", seal(noon, "1-0:1.8.0(12345*kW)", exported), 0, "Wh, kWh or MWh"},
	{"no unit", seal(noon, "1-0:1.8.0(12345)", exported), 0, "Wh, kWh or MWh"},
	{"four decimals", seal(noon, "1-0:1.8.0(1.2345*kWh)", exported), 0, "whole watt-hours"},
	{"half a Wh", seal(noon, "1-0:1.8.0(1.5*Wh)", exported), 0, "whole watt-hours"},
	{"too large", seal(noon, "1-0:1.8.0(10000000*MWh)", exported), 0, "less than"},
	{"a NUL under the CRC", seal(noon, "0-0:96.13.0(\x00)", imported, exported), 0, "[12345 600]"},
	{"LF and a blank under the CRC", strings.ReplaceAll(seal(noon, "0-0:96.13.0() ", imported, exported), "\r", ""), 0,
		"[12345 600]"},
	{"a repeated line", seal(noon, imported, imported, exported), 0, "repeats a line: 1-0:1.8.0"},
	{"no season", seal("0-0:1.0.0(250115120000)", imported, exported), 0, "S or W"},
	{"no such day", seal("0-0:1.0.0(250230120000W)", imported, exported), 0, "day out of range"},
	{"a changed digit", strings.Replace(seal(noon, imported, exported), "345", "845", 1), 0, "CRC is wrong"},
	{"DSMR 3", "/LCR3\r\n\r\n1-0:1.8.1(00001.000*kWh)\r\n!\r\n", 0, "DSMR 2 and 3 are not supported"},
}

func TestParse(t *testing.T) {
	for _, c := range telegrams {
		readings, got := scan(t, c.text, c.offset)
		for _, r := range readings {
			got = append(got, fmt.Sprintf("%s %q %d", utc(r.At), r.Equipment, r.Wh))
		}
		if len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// Some meters omit the leading zeros of the CRC.
func TestShortCRC(t *testing.T) {
	for wh := range uint64(100) {
		text := strings.Replace(twoTariffs("250115120000W", "41", [2]uint64{wh, 0}), "!0", "!", 1)
		if readings, faults := scan(t, text, 0); len(readings) != 1 {
			t.Errorf("%q: %q", text, faults)
		}
	}
}

func lineEnds(end string) func(string) string { return strings.NewReplacer("\r\n", end).Replace }

// savedAs holds the changes that terminals, loggers and editors make to a capture.
var savedAs = map[string]func(string) string{
	"LF":               lineEnds("\n"),
	"CR":               lineEnds("\r"),
	"CR CR LF":         lineEnds("\r\r\n"),
	"LF LF":            lineEnds("\n\n"),
	"trailing blanks":  lineEnds(" \t\r\n"),
	"indentation":      lineEnds("\n    "),
	"a logger's times": lineEnds("\n[2025-01-15 12:00:00.123] "),
	"no empty line":    strings.NewReplacer("\r\n\r\n", "\n").Replace,
	"no last line end": strings.TrimSpace,
	"byte-order mark":  func(text string) string { return "\uFEFF" + text },
	"UTF-16 LE":        func(s string) string { return "\xff\xfe" + strings.ReplaceAll(s, "", "\x00")[1:] },
	"UTF-16 BE":        func(s string) string { return "\xfe\xff" + strings.ReplaceAll(s, "", "\x00")[:2*len(s)] },
}

func TestSavedCaptures(t *testing.T) {
	for name, save := range savedAs {
		for wh := range uint64(100) { // some of these have a short CRC
			text := strings.Replace(twoTariffs("250115120000W", "41", [2]uint64{wh, 7}), "!0", "!", 1)
			want, _ := scan(t, text+text, 0)
			if got, faults := scan(t, save(text+text), 0); len(got) != 2 || !slices.Equal(got, want) {
				t.Errorf("%s: got %v %q, want %v", name, got, faults, want)
				break
			}
		}
	}
}

func TestSavedCapturesNeedTheirCRC(t *testing.T) {
	good := telegrams[0].text
	body, _, _ := strings.Cut(good, "!")
	damaged := []string{body + "!\r\n", strings.Replace(good, "!", "1-0:1.8.3(1*kWh)\r\n!", 1)}
	for i, c := range good {
		if c >= '0' && c <= '9' {
			damaged = append(damaged, good[:i]+string(c^1)+good[i+1:])
		}
	}
	for name, save := range savedAs {
		for _, text := range damaged {
			if got, _ := scan(t, save(text), 0); len(got) > 0 {
				t.Errorf("%s: accepted %q", name, save(text))
			}
		}
	}
}

func TestDamageCostsOnlyOneTelegram(t *testing.T) {
	good := telegrams[0].text
	want, _ := scan(t, good, 0)
	damaged := []string{"/" + strings.Repeat("x", 3*maxFrameBytes), "/" + strings.Repeat("!", 3*maxFrameBytes)}
	for i := range len(good) {
		flipped := []byte(good)
		flipped[i] ^= 1 << (i % 8)
		damaged = append(damaged, good[:i], good[i:], string(flipped))
	}
	for _, before := range damaged {
		alone, _ := scan(t, before, 0)
		got, _ := scan(t, before+good, 0)
		if len(got) != len(alone)+1 || got[0] != want[0] || got[len(got)-1] != want[0] {
			t.Fatalf("after %.400q: got %v, want %v", before, got, want)
		}
	}
}

// FuzzTelegram checks that no input hides the next telegram, and that a reading survives being sent again. It also
// parses the input under a correct CRC, which a fuzzer would rarely find.
func FuzzTelegram(f *testing.F) {
	for _, c := range telegrams {
		f.Add([]byte(c.text))
	}
	good := telegrams[0].text
	for _, save := range savedAs {
		f.Add([]byte(save(good)))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		want, _ := scan(t, good, 0)
		if got, _ := scan(t, string(input)+good, 0); len(got) == 0 || got[len(got)-1] != want[0] {
			t.Fatalf("got %v, want %v at the end", got, want)
		}
		body, _, _ := bytes.Cut(bytes.ReplaceAll(input, []byte("/"), nil), []byte("!"))
		readings, _ := scan(t, seal(string(body)), 0)
		for _, r := range readings {
			if r.At.Year() < 2000 || max(r.Wh[0], r.Wh[1]) >= 1e13 {
				continue // a telegram cannot express it
			}
			again, faults := scan(t, twoTariffs(r.At.Format("060102150405W"), "", r.Wh), 0)
			if len(again) != 1 || !again[0].At.Equal(r.At) || again[0].Wh != r.Wh {
				t.Fatalf("got %v %q, want %v", again, faults, r)
			}
		}
	})
}
