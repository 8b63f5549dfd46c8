// Package sitelink makes links to a network's public web site, and QR codes of them for printed documents.
package sitelink

import (
	"fmt"
	"net/url"

	"rsc.io/qr"

	"github.com/lacre-metrology/lacre/internal/text/redact"
)

// maxURL limits the length of the site's URL, which keeps the QR code coarse enough to print and scan.
const maxURL = 200

// Parse reads the address of the site, as given with --url.
func Parse(text string) (*url.URL, error) {
	site, err := url.Parse(text)
	if err != nil || site.Scheme != "https" && site.Scheme != "http" || site.Hostname() == "" || site.User != nil ||
		site.Fragment != "" || len(site.String()) > maxURL {
		return nil, fmt.Errorf("--url is %.80q; want the address of the network's web site, such as "+
			"https://meters.example, with at most %d characters and no user or fragment", redact.URL(text), maxURL)
	}
	return site, nil
}

// quietZone is the white margin, in modules, that ISO/IEC 18004 requires. The library adds it to a PNG.
const quietZone = 4

// QR returns the QR code of text as SVG and as PNG. Error correction level Q lets a scanner read a folded or
// stained letter.
func QR(text string) (asSVG, asPNG []byte, err error) {
	code, err := qr.Encode(text, qr.Q)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot encode the link as a QR code: %w", err)
	}
	side := code.Size + 2*quietZone
	asSVG = fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[1]d" `+
		`viewBox="0 0 %[2]d %[2]d" shape-rendering="crispEdges">`+
		`<rect width="%[2]d" height="%[2]d" fill="#fff"/><path fill="#000" d="`, side*code.Scale, side)
	for row := range code.Size {
		for column := range code.Size {
			if code.Black(column, row) {
				asSVG = fmt.Appendf(asSVG, "M%d %dh1v1h-1z", column+quietZone, row+quietZone)
			}
		}
	}
	return append(asSVG, "\"/></svg>\n"...), code.PNG(), nil
}
