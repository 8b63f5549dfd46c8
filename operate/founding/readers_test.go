package founding

import (
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A network directory keeps its draft. One of the first record version must still give the id that its signers saw.
func TestOldDraftDescribesTheSameNetwork(t *testing.T) {
	text, err := os.ReadFile("testdata/draft-of-record-version-1")
	if err != nil {
		t.Fatal(err)
	}
	d, err := ParseDraft(text)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := d.NetworkID().String(),
		"e20be2ba1bedd78a86bddbede223c5c000cdfad59a9d47cfee6b088a61dc5c50"; got != want {
		t.Errorf("the network's id is %s, its signers saw %s", got, want)
	}
	if !strings.Contains(d.Text(), "readers  of measurements: everybody\n") {
		t.Errorf("the signers do not see who reads:\n%s", d.Text())
	}
}

func TestReadersOfADraft(t *testing.T) {
	list, _ := four(t)
	terms := terms(t)
	for _, text := range []string{"concerned", "speed=everybody"} {
		r, err := ParseReaders(text)
		if err != nil {
			t.Fatal(err)
		}
		terms.Readers = append(terms.Readers, r)
	}
	o, err := ParseObserver("press=" + strings.Repeat("AB", 32))
	if err != nil {
		t.Fatal(err)
	}
	terms.Observers = []Observer{o}
	d, err := NewDraft(terms, members(list)...)
	if err != nil {
		t.Fatal(err)
	}
	want := &recordv1.NetworkConfig{Visibility: []*recordv1.Visibility{
		{Audience: recordv1.Audience_AUDIENCE_CONCERNED}, {Instrument: "speed",
			Audience: recordv1.Audience_AUDIENCE_EVERYBODY},
	}, Observers: []*recordv1.Observer{{Id: "press", TlsSpki: []byte(strings.Repeat("\xab", 32))}}}
	if got := (&recordv1.NetworkConfig{Visibility: d.config.GetVisibility(),
		Observers: d.config.GetObservers()}); !proto.Equal(got, want) {
		t.Errorf("the configuration has %v, want %v", got, want)
	}
	if text := d.Text(); !strings.Contains(text, "concerned, speed: everybody") || !strings.Contains(text,
		"observer press reads all measurements") {
		t.Errorf("the signers do not see who reads:\n%s", text)
	}
}

func TestReadersOfTheCommandLineAreChecked(t *testing.T) {
	for _, text := range []string{"", "nobody", "speed=", "speed=some", "concerned=speed"} {
		if r, err := ParseReaders(text); err == nil {
			t.Errorf("--readers %q is %+v", text, r)
		}
	}
	for _, text := range []string{"", "press", "press=", "press=abcd", "press=" + strings.Repeat("x", 64)} {
		if o, err := ParseObserver(text); err == nil {
			t.Errorf("--observer %q is %+v", text, o)
		}
	}
}
