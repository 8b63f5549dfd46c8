package main

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const registerLimitWh = 10_000_000_000_000 // far above any real register, and low enough that sums cannot overflow

// A reading is what the bridge uses of one telegram.
type reading struct {
	At        time.Time // by the meter's clock
	Received  time.Time // by the host's clock
	Equipment string    // empty if the meter sends no id
	Wh        [2]uint64 // the import and export registers, over all tariffs
}

var (
	usedLine  = regexp.MustCompile(`(?m)^(0-0:1\.0\.0|0-0:96\.1\.1|0-0:42\.0\.0|1-0:[12]\.8\.\d)\((.*)\)\r?$`)
	timestamp = regexp.MustCompile(`^(\d{12})([SW])$`)
	energy    = regexp.MustCompile(`^(\d+)(?:\.(\d+))?\*([kKM]?)[Ww][Hh]$`)
)

// parse checks a frame's CRC and extracts its reading. The offset is that of winter time from UTC.
func parse(frame []byte, offset time.Duration) (r reading, err error) {
	body, err := verifiedBody(frame)
	if err != nil {
		return r, err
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
		wh, err := wattHours(value)
		if err != nil {
			return 0, fmt.Errorf("a register is unreadable: %s%c is %.40q, %w", prefix, tariff, value, err)
		}
		sum += wh
	}
	return sum, nil
}

// exponents holds the power of ten of each prefix of Wh.
var exponents = map[string]int{"": 0, "k": 3, "K": 3, "M": 6}

// wattHours converts a value such as "012.345*kWh", without rounding.
func wattHours(value string) (uint64, error) {
	parts := energy.FindStringSubmatch(value)
	if parts == nil {
		return 0, errors.New("want a number in Wh, kWh or MWh")
	}
	decimals := strings.TrimRight(parts[2], "0")
	exponent := exponents[parts[3]]
	if len(decimals) > exponent {
		return 0, errors.New("want whole watt-hours")
	}
	wh, err := strconv.ParseUint(parts[1]+decimals+strings.Repeat("0", exponent-len(decimals)), 10, 64)
	if err != nil || wh >= registerLimitWh {
		return 0, fmt.Errorf("want less than %d Wh", uint64(registerLimitWh))
	}
	return wh, nil
}
