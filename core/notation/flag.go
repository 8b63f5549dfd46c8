package notation

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
)

// Flag is a value of the command line in one of these notations; it implements flag.Value, and Value of
// github.com/spf13/pflag.
type Flag[T comparable] struct {
	into     *T
	kind     string
	optional bool // an empty text is one that is not given, such as by an unset variable of a shell
	read     func(string) (T, error)
	write    func(T) string
}

// Set implements flag.Value.
func (f *Flag[T]) Set(text string) error {
	if f.optional && clean(text) == "" {
		var none T
		*f.into = none
		return nil
	}
	value, err := f.read(text)
	if err == nil {
		*f.into = value
	}
	return err
}

// String implements flag.Value: what help shows as the default, and nothing for the zero value.
func (f *Flag[T]) String() string {
	var zero T
	if f.into == nil || *f.into == zero {
		return ""
	}
	return f.write(*f.into)
}

// Type names the kind in a help text.
func (f *Flag[T]) Type() string { return f.kind }

// TimeFlag reads a time; the zero time stays if the flag is not given.
func TimeFlag(into *time.Time) *Flag[time.Time] {
	return &Flag[time.Time]{into, KindTime, true, ParseTime, Time}
}

// MomentFlag reads a time as the ledger has it, in nanoseconds since 1970; 0 stays if the flag is not given.
func MomentFlag(intoUnixNano *int64) *Flag[int64] {
	return &Flag[int64]{intoUnixNano, KindTime, true, ParseMoment, Moment}
}

// DurationFlag reads a duration; what is in it already is the default.
func DurationFlag(into *time.Duration) *Flag[time.Duration] {
	return &Flag[time.Duration]{into, KindDuration, false, ParseDuration, Duration}
}

// ShareFlag reads a part of 1; what is in it already is the default.
func ShareFlag(into *float64) *Flag[float64] {
	return &Flag[float64]{into, KindShare, false, ParseShare, Share}
}

// DigestFlag reads a digest, and gives it as programs write it.
func DigestFlag(into *string) *Flag[string] {
	return TextFlag(into, KindDigest, func(text string) (string, error) {
		d, err := digest.ParseTyped(text)
		return d.String(), err
	})
}

// KeyFlag reads a public key in hexadecimal, and gives it as programs write it. Whether it is a key is for its user to
// say.
func KeyFlag(into *string) *Flag[string] {
	return TextFlag(into, KindKey, func(text string) (string, error) {
		plain := Key(text)
		if _, err := hex.DecodeString(plain); err != nil {
			return "", fmt.Errorf("%.140q is not a public key in hexadecimal: %w", text, err)
		}
		return plain, nil
	})
}

// TextFlag reads a text of a kind, and gives its one form; it stays empty if the flag is not given.
func TextFlag(into *string, kind string, read func(string) (string, error)) *Flag[string] {
	return &Flag[string]{into, kind, true, read, func(text string) string { return text }}
}

// SizeFlag reads a size in a unit of so many bytes, which a number without a unit has too.
func SizeFlag(into *float64, unitBytes float64) *Flag[float64] {
	read := func(text string) (float64, error) {
		if v, err := strconv.ParseFloat(clean(text), 64); err == nil {
			return v, nil
		}
		bytes, err := ParseSize(text)
		return float64(bytes) / unitBytes, err
	}
	return &Flag[float64]{into, KindSize, false, read,
		func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }}
}
