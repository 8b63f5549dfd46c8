package main

import (
	"bufio"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const maxFrameBytes = 16 << 10 // a telegram has about 1 kB, plus a text message of up to 2 kB

// A reading is what the bridge uses of one telegram.
type reading struct {
	At        time.Time // by the meter's clock
	Received  time.Time // by the host's clock
	Equipment string    // empty if the meter sends no id
	Wh        [2]uint64 // the import and export registers, over all tariffs
}

// readFrame returns the bytes from the next "/" to the end of the CRC. It skips noise and unfinished telegrams.
func readFrame(r *bufio.Reader) ([]byte, error) {
	var frame []byte
	for bang := 0; ; {
		c, err := r.ReadByte()
		switch {
		case err != nil:
			return nil, err
		case c == '/':
			frame, bang = append(frame[:0], c), 0
		case len(frame) == 0:
		case bang > 0 && (c == '\r' || c == '\n'), len(frame) == maxFrameBytes:
			return frame, nil
		default:
			frame = append(frame, c)
			if c == '!' {
				bang = len(frame)
			} else if bang > 0 && len(frame) == bang+4 {
				return frame, nil
			}
		}
	}
}

// crc16 computes CRC-16/ARC: the polynomial x^16 + x^15 + x^2 + 1, least significant bit first, starting from 0.
func crc16(text string) (crc uint16) {
	for i := range 8 * len(text) {
		bit := (crc ^ uint16(text[i/8]>>(i%8))) & 1
		crc = crc>>1 ^ bit*0xA001
	}
	return crc
}

var (
	usedLine  = regexp.MustCompile(`(?m)^(0-0:1\.0\.0|0-0:96\.1\.1|0-0:42\.0\.0|1-0:[12]\.8\.\d)\((.*)\)\r?$`)
	timestamp = regexp.MustCompile(`^(\d{12})([SW])$`)
	energy    = regexp.MustCompile(`^(\d{1,10})(?:\.(\d{1,3}))?\*kWh$`)
)

// parse checks a frame's CRC and extracts its reading. The offset is that of winter time from UTC.
func parse(frame []byte, offset time.Duration) (r reading, err error) {
	body, sum, ended := strings.Cut(string(frame), "!")
	if ended && sum == "" {
		return r, errors.New("it has no CRC: DSMR 2 and 3 are not supported")
	}
	want := crc16(body + "!")
	if got, err := strconv.ParseUint(sum, 16, 16); err != nil || got != uint64(want) {
		return r, fmt.Errorf("its CRC is wrong: got %.8q, want %04X", sum, want)
	}
	values := map[string]string{}
	for _, line := range usedLine.FindAllStringSubmatch(body, -1) {
		if _, seen := values[line[1]]; seen {
			return r, fmt.Errorf("it repeats a line: %s", line[1])
		}
		values[line[1]] = line[2]
	}
	r.Equipment = values["0-0:96.1.1"] + values["0-0:42.0.0"] // Luxembourg uses the second

	stamp := timestamp.FindStringSubmatch(values["0-0:1.0.0"])
	if stamp == nil {
		return r, fmt.Errorf("its time is invalid: got %.40q, want YYMMDDhhmmss and S or W", values["0-0:1.0.0"])
	}
	if stamp[2] == "S" { // only this letter distinguishes the two hours that repeat in autumn
		offset += time.Hour
	}
	if r.At, err = time.Parse("20060102150405", "20"+stamp[1]); err != nil {
		return r, fmt.Errorf("its time is invalid: %w", err)
	}
	r.At = r.At.Add(-offset)
	if r.Wh[0], err = register(values, "1-0:1.8."); err == nil {
		r.Wh[1], err = register(values, "1-0:2.8.")
	}
	return r, err
}

// register returns one direction's total in Wh. If the telegram has no total, register adds up the tariffs.
func register(values map[string]string, prefix string) (sum uint64, err error) {
	tariffs := "123456789"
	if _, ok := values[prefix+"0"]; ok {
		tariffs = "0"
	}
	for _, tariff := range tariffs {
		value, ok := values[prefix+string(tariff)]
		if !ok && tariff > '2' {
			continue
		}
		number := energy.FindStringSubmatch(value)
		if number == nil {
			return 0, fmt.Errorf("a register is unreadable: %s%c is %.40q, want kWh with at most three decimals",
				prefix, tariff, value)
		}
		wh, _ := strconv.ParseUint(number[1]+(number[2] + "000")[:3], 10, 64) // at most 13 digits
		sum += wh
	}
	return sum, nil
}
