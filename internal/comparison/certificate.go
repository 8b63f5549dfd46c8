package comparison

import (
	"bytes"
	_ "embed"
	"encoding/base64"
	"html/template"
	"math/big"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/sitelink"
)

//go:embed certificate.html
var certificateText string

var certificatePage = template.Must(template.New("certificate").Funcs(template.FuncMap{
	"quantity": withUnit, "portuguese": func(name string) string { return portuguese[name] },
	"comma": func(number string) string { return strings.ReplaceAll(number, ".", ",") },
}).Parse(certificateText))

// A Certificate summarises on one page a comparison that a meter passed. It is not a verification.
type Certificate struct {
	Meter, Value, Unit, MeanError, LargestError, From, Until, ReportSHA256 string

	Points, Remarks           int
	Development, DefaultLimit bool
	Facts                     map[string]string // by name, shortened to fit the page
	Ranges                    [3][]string       // the least and greatest reference, permissible error and U
}

// Certificate returns the certificate that names the report's page by its digest. It returns nil unless a meter
// passed.
func (r *Report) Certificate(page digest.Digest) *Certificate {
	if r.meter == "" || r.Verdict != Pass {
		return nil
	}
	c := &Certificate{Meter: r.meter, Value: r.Value, Unit: r.Unit, MeanError: r.MeanError, Points: len(r.Points),
		LargestError: r.LargestError, ReportSHA256: page.String(), Remarks: len(r.Notes), Development: r.development,
		DefaultLimit: slices.Contains(r.Warnings, defaultLimit), Facts: map[string]string{}}
	for _, f := range append([]Fact{{"Reference", r.Reference.Instrument}}, r.Instrument...) {
		text := []rune(strings.TrimPrefix(c.Facts[f.Name]+"; "+f.Text, "; "))
		if len(text) > 120 {
			text = append(text[:120], '…')
		}
		c.Facts[f.Name] = string(text)
	}
	var times []int64
	var columns [3][]*big.Rat
	for _, p := range r.Points {
		times = append(times, p.captured)
		for i, number := range []string{p.Reference, p.Permissible, p.Uncertainty} {
			columns[i] = append(columns[i], decimal(number))
		}
	}
	c.From, c.Until = notation.Second(slices.Min(times)), notation.Second(slices.Max(times))
	for i, all := range columns {
		c.Ranges[i] = slices.Compact([]string{exact(slices.MinFunc(all, (*big.Rat).Cmp)),
			exact(slices.MaxFunc(all, (*big.Rat).Cmp))})
	}
	return c
}

// HTML returns the certificate as a page that loads nothing. Its QR code opens the meter's page on the given site.
func (c *Certificate) HTML(site *url.URL) ([]byte, error) {
	link := site.JoinPath("meters/")
	if last := path.Base(site.Path); last == "meters" || last == "check" { // the address of a page of the site
		link = site.JoinPath("../meters/")
	}
	link.RawQuery = url.Values{"id": {c.Meter}}.Encode()
	_, picture, err := sitelink.QR(link.String())
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = certificatePage.Execute(&b, struct {
		*Certificate
		Link, PNG string
	}{c, link.String(), base64.StdEncoding.EncodeToString(picture)})
	return b.Bytes(), err
}

// SuspensionReason returns the reason for suspending a meter, which names the report's page by its digest. It returns
// "" unless a meter failed.
func (r *Report) SuspensionReason(page digest.Digest) string {
	if r.meter == "" || r.Verdict != Fail {
		return ""
	}
	return "failed comparison with a reference, report sha256:" + page.String()
}
