package comparison_test

import (
	"bytes"
	"encoding/base64"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/sitelink"
)

func TestOnlyAMeterThatPassedIsCertified(t *testing.T) {
	sum := digest.Plain([]byte("a report"))
	for grams, verdict := range map[string]comparison.Verdict{"28000": comparison.Pass, "21567": comparison.Inconclusive,
		"1000": comparison.Fail} {
		r, err := against(t, measurementstest.Scales(t), "m-1", "counter,mass (g)\n1,"+grams+"\n", comparison.Options{})
		if err != nil || r.Verdict != verdict {
			t.Fatalf("got %+v, %v; want %s", r, err, verdict)
		}
		_, err = r.Certificate(sum, &url.URL{Scheme: "https", Host: "radar.example"})
		if (err == nil) != (verdict == comparison.Pass) || !r.OfMeter(verdict) {
			t.Errorf("%s: the certificate's error is %v", verdict, err)
		}
		recordings := &comparison.Report{Verdict: verdict, Subject: "module speed"}
		if recordings.OfMeter(verdict) {
			t.Errorf("%s: recordings are taken for a meter", verdict)
		}
	}
}

func TestCertificate(t *testing.T) {
	r, err := against(t, measurementstest.Scales(t), "m-1", "counter,mass (g)\n1,28000\n4,25000\n",
		comparison.Options{Instrument: "<script>"})
	if err != nil {
		t.Fatal(err)
	}
	sum := digest.Plain([]byte("a report"))
	for address, link := range map[string]string{
		"https://radar.example":              "https://radar.example/meters/?id=m-1",
		"https://gov.example/lacre/?lang=pt": "https://gov.example/lacre/meters/?id=m-1",
		"https://radar.example/check/":       "https://radar.example/meters/?id=m-1",
		"https://radar.example/meters/?id=x": "https://radar.example/meters/?id=m-1",
	} {
		site, err := sitelink.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		page, err := r.Certificate(sum, site)
		if err != nil {
			t.Fatal(err)
		}
		text := html.UnescapeString(string(page))
		for _, want := range []string{link, sum.String(), "25 to 28 kg", "0.4670 kg", "0,4670 kg", "Faixa de massa",
			"not a recorded verification", "não é uma verificação registrada"} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: no %q", address, want)
			}
		}
		if bytes.Contains(page, []byte("<script")) || strings.Contains(text, "no legal effect") {
			t.Error("the page has a script, or calls the network a development network")
		}
		_, want, err := sitelink.QR(link)
		if err != nil {
			t.Fatal(err)
		}
		got := regexp.MustCompile(`base64,([^"]*)`).FindStringSubmatch(text)
		if len(got) < 2 || got[1] != base64.StdEncoding.EncodeToString(want) {
			t.Errorf("%s: the QR code is not that of %s", address, link)
		}
	}
}
