package comparison

import (
	"bytes"
	"encoding/base64"
	"errors"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/sitelink"
)

// OfMeter reports whether a meter was compared, rather than recordings, and got the given verdict.
func (r *Report) OfMeter(v Verdict) bool {
	return r.Verdict == v && r.Meter != ""
}

// Certificate summarises a passed comparison on one printable page, which names the report's page by its digest. Its
// QR code opens the meter's page on the given site.
func (r *Report) Certificate(page digest.Digest, site *url.URL) ([]byte, error) {
	link := site.JoinPath("meters/")
	if last := path.Base(site.Path); last == "meters" || last == "check" { // the address of a page of the site
		link = site.JoinPath("../meters/")
	}
	link.RawQuery = url.Values{"id": {r.Meter}}.Encode()
	_, picture, err := sitelink.QR(link.String())
	if err != nil || !r.OfMeter(Pass) {
		return nil, errors.Join(errors.New("no certificate can be made of this comparison"), err)
	}
	extremes := func(of func(Point) string, compare func(a, b string) int) []string {
		order := func(a, b Point) int { return compare(of(a), of(b)) }
		return slices.Compact([]string{of(slices.MinFunc(r.Points, order)), of(slices.MaxFunc(r.Points, order))})
	}
	byValue := func(a, b string) int { return decimal(a).Cmp(decimal(b)) }
	var b bytes.Buffer
	err = pages.ExecuteTemplate(&b, "certificate.html", map[string]any{"Report": r, "Meter": r.Meter, "SHA256": page,
		"PNG": base64.StdEncoding.EncodeToString(picture), "Nome": portuguese[r.Value], "Link": link.String(),
		"Development": slices.Contains(r.Notes, receipt.CaveatDevelopment.Text()),
		"Times":       extremes(func(p Point) string { return p.captured }, strings.Compare),
		"Values":      extremes(func(p Point) string { return p.Reference }, byValue),
		"Limits":      extremes(func(p Point) string { return p.Permissible }, byValue),
		"U":           extremes(func(p Point) string { return p.Uncertainty }, byValue)})
	return b.Bytes(), err
}
