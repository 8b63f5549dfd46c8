package meter

import (
	"reflect"
	"strings"
	"testing"
)

func TestWideCounts(t *testing.T) {
	const text = "a,b\n1,2147483647\n-1,-2147483648\n32768,65535\n8388607,65536\n-8388608,-32769\n"
	r, err := ReadRecording(strings.NewReader(text), ImportOptions{Scale: 1, Wide: true})
	want := &Recording{Names: []string{"a", "a", "b", "b"}, Channels: [][]int16{
		{0, -1, 0, 127, -128}, {1, -1, -32768, -1, 0}, // the example in docs/formats.md
		{32767, -32768, 0, 1, -1}, {-1, 0, -1, 0, 32767}}}
	if err != nil || !reflect.DeepEqual(r, want) {
		t.Errorf("got %+v, %v, want %+v", r, err, want)
	}
}

func TestWideCountsAreRefused(t *testing.T) {
	for _, c := range []struct {
		text    string
		options ImportOptions
		want    string
	}{
		{"2147483648\n", ImportOptions{Scale: 1, Wide: true}, "outside -2147483648 to 2147483647"},
		{"8388607\n", ImportOptions{Scale: 1}, "8388607, which is outside -32768 to 32767; if the module reads wide"},
		{"1\n", ImportOptions{Wide: true}, "need a scale"},
		{"1;2;3;4;5;6;7;8;9\n", ImportOptions{Scale: 1, Wide: true}, "need 18 channels, want at most 16"},
	} {
		if _, err := ReadRecording(strings.NewReader(c.text), c.options); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.text, err, c.want)
		}
	}
}

func TestLostResolutionIsReported(t *testing.T) {
	for _, c := range []struct {
		name, text string
		options    ImportOptions
		rounds     bool
	}{
		{"24 bits scaled down", "100001\n8000000\n", ImportOptions{Scale: 1.0 / 256}, true},
		{"24 bits scaled automatically", "0\n100001\n8000000\n", ImportOptions{}, true},
		{"wide counts scaled down", "100001\n8000000\n", ImportOptions{Scale: 0.5, Wide: true}, true},
		{"volts that become equal", "0.50001\n0.50002\n", ImportOptions{Scales: []float64{1000}}, true},
		{"16 bits in a word of 24", "256\n-8388608\n", ImportOptions{Scale: 1.0 / 256}, false},
		{"counts", "7\n7\n-9\n", ImportOptions{Scale: 1}, false},
		{"counts printed as volts", "0.000305\n0.000610\n", ImportOptions{Scale: 3276.8}, false},
		{"decimals scaled automatically", "0\n0.500001\n0.500002\n", ImportOptions{}, false},
	} {
		r, err := ReadRecording(strings.NewReader(c.text), c.options)
		if err != nil || (r.Rounding != "") != c.rounds {
			t.Errorf("%s: %+v, %v; want rounding: %v", c.name, r, err, c.rounds)
		}
	}
}
