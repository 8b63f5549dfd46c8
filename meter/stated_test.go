package meter

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// electric reads a recording at 2 kHz, with 10 counts per volt and 1,000 per ampere.
func electric(text string, rateHz float64) (*Recording, error) {
	return ReadRecording(strings.NewReader(text), ImportOptions{RateHz: rateHz, NoRamps: true,
		Scales: []float64{10, 1000}, Units: []string{"V", "A"}})
}

func TestInstrumentsFilesGiveTheirPower(t *testing.T) {
	for _, c := range []struct {
		file   string
		rateHz float64
		want   string
	}{
		{"unit-above-header.lvm", 2000, "23 W"},
		{"settings-beside-data.csv", 2000, "2300 W"},
		{"stated-rate.csv", 2000, `line 2: the file states a rate of 2048 Hz ("Increment 4.882813e-04"), but the given ` +
			"rate is 2000 Hz"},
		{"stated-rate.csv", 2048, "2353 W"}, // 40 samples are a little less than one period
	} {
		text, err := os.ReadFile("testdata/" + c.file)
		if err != nil {
			t.Fatal(err)
		}
		r, err := electric(string(text), c.rateHz)
		got := fmt.Sprint(err)
		if err == nil {
			sum := 0.0
			for i, u := range r.Channels[0] {
				sum += float64(u) / 10 * float64(r.Channels[1][i]) / 1000
			}
			got = fmt.Sprintf("%.0f W", sum/float64(len(r.Channels[0])))
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s at %v Hz: got %s, want %s", c.file, c.rateHz, got, c.want)
		}
	}
}

// statements maps the rows above ten samples to the first sample in counts, or to part of the error. The samples are
// 2 and 3 in the file's units, after a time in seconds if the last row begins with a "t".
var statements = map[string]string{
	"U,I":                                    "20 3000",
	"U (kV),I [mA]":                          "20000 3",
	"U_kV,I_mA":                              "20000 3",
	"U-kV,I （mA）":                            "20000 3",
	"Ua,Ia":                                  "20 3000",
	"Voltage A,Current A":                    "20 3000",
	"Voltage (L1),Current (rms)":             "20 3000",
	"Volts (kV),Amps (mA)":                   "20000 3",
	"U,Current in milliamps":                 "20 3",
	"CH1,CH2\nVolt,mA":                       "20 3",
	"kV,mA\nU,I":                             "20000 3",
	"Operator,Smith\nV,I":                    "20 3000",
	"Units,kV,mA\n\nU,I":                     "20000 3",
	"# currents in mA\nU,I":                  "20 3",
	"Current unit: mA\nU,I":                  "20 3",
	"Channel 1,U,V\nChannel 2,I,mA\n\nt,a,b": "20 3",
	"Range,500 mV,200 mA\nt,a,b":             "20 3000",
	"Range (mA),500\nU,I":                    "20 3000",
	"Horizontal Units,s\nVertical Units,V,mA\nSample Interval,5e-4\ntime,CH1,CH2": "20 3",
	"Vertical Units,CH1:kV,CH2:A\nSample Rate,2 kSa/s\ntime,CH1,CH2":              "20000 3000",
	"\"VUnit\",\"V\",\"mA\"\n\"HResolution\",5.000E-04,5.000E-04\nt,a,b":          "20 3",
	"Sampling interval,500us\nU,I":                                                "20 3000",
	"Sample interval [ms],0.5\nU,I":                                               "20 3000",

	"I (A),U (V)":                         `states "A" for this column, want one unit that is V`,
	"CH1,CH2\nVolt,Volt":                  `column 2: the file states "Volt"`,
	"Vertical Units,V,V\ntime,CH1,CH2":    `column 3: the file states "V"`,
	"Unit,mV\n\nU,I":                      `column 2: the file states "mV"`,
	"U,I (furlong)":                       `states "furlong"`,
	"U,I (10 mA)":                         `states "10 mA"`,
	"U,I (x10)":                           `states "x10"`,
	"U,CURRENT_MA":                        `states "MA"`,
	"CH1,CH2\ncounts,counts":              `states "counts"`,
	"CH1,CH2\nV,Oe":                       `states "Oe"`,
	"Y_Unit_Label,V,Oe\n\nt,a,b":          `states "Oe"`,
	"Y_Unit_Label,V,A\n\nt,U,I (mA)":      `states "A and mA"`,
	"# Sample rate: 2.048 kHz\nU,I":       "a rate of 2048 Hz",
	"Rate,1000\nU,I":                      "a rate of 1000 Hz",
	"Delta_X,0.000488,0.000488\nU,I":      "a rate of 2049.18 Hz",
	"Taxa de amostragem (kHz): 4\nU,I":    "a rate of 4000 Hz",
	"Sample Interval,1 ms\nU,I":           "a rate of 1000 Hz",
	"Sample Interval,5 ticks\nU,I":        "is not a rate in Hz or an interval in s",
	"time (ms),U,I":                       "a rate of 2e+06 Hz",
	"Horizontal Units,ms\ntime,CH1,CH2":   "a rate of 2e+06 Hz",
	"Interval,0.0005\nRate,2048\nt,U,I":   "line 2: the file states a rate of 2048 Hz",
	"Rate,Start\n1000,now\nOperator\nU,I": "a rate of 1000 Hz",
}

func samplesBelow(head string) string {
	text := head + "\n"
	for i := range 10 {
		if head[strings.LastIndex(head, "\n")+1] == 't' {
			text += fmt.Sprintf("%.4f,", float64(i)/2000)
		}
		text += fmt.Sprintf("%d.0,%d.0\n", 2-i*i%3, 3-i*i%5)
	}
	return text
}

func TestStatedUnitsAndRatesAreUsedOrChecked(t *testing.T) {
	for head, want := range statements {
		r, err := electric(samplesBelow(head), 2000)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(r.Channels[0][0], r.Channels[1][0])
		}
		if got != want && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("%q: got %s, want %s", head, got, want)
		}
	}
	for _, head := range []string{"U (V) I (mA)", "# U (V) I (mA)", "U I_mA"} {
		r, err := electric(strings.ReplaceAll(samplesBelow(head), ",", " "), 2000)
		if err != nil || r.Channels[1][0] != 3 {
			t.Errorf("%q: %+v, %v", head, r, err)
		}
	}
	if _, err := electric(samplesBelow("Delta_X,0.000488\nU,I"), 2048); err != nil {
		t.Errorf("an interval rounded to microseconds: %v", err)
	}
	if _, err := electric(samplesBelow("U,I")+"# rate = 50 Hz\n", 2000); err == nil {
		t.Error("a rate below the samples is ignored")
	}
}

func FuzzStatements(f *testing.F) {
	for head := range statements {
		f.Add(samplesBelow(head))
	}
	f.Add("Record Length,3,,0,1,2\nVertical Units,V,,1,3,4\n,,,2,5,6\nTotal,,,,9,12\n")
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := electric(text, 2000); err == nil && (len(r.Channels) != 2 || len(r.Channels[0]) == 0) {
			t.Errorf("%+v", r)
		}
	})
}
