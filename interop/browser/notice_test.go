package browser_test

import (
	"bytes"
	"encoding/base64"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/qrcode"

	"github.com/lacre-metrology/lacre/interop/browser"
)

// scan decodes the QR code in a PNG image with a decoder that shares no code with the encoder.
func scan(t *testing.T, picture []byte) string {
	t.Helper()
	decoded, err := png.Decode(bytes.NewReader(picture))
	if err != nil {
		t.Fatal(err)
	}
	bitmap, err := gozxing.NewBinaryBitmapFromImage(decoded)
	if err != nil {
		t.Fatal(err)
	}
	result, err := qrcode.NewQRCodeReader().Decode(bitmap, nil)
	if err != nil {
		t.Fatalf("no readable QR code: %v", err)
	}
	return result.GetText()
}

// A driver scans the QR code on a notice and sees the verdict. No request has the notice code in its URL.
func TestQRCodeOfANoticeOpensTheVerdict(t *testing.T) {
	site, out := browser.Network(t), t.TempDir()
	notice := decode[struct {
		Code         string `json:"notice_code"`
		Link, Folder string
	}](t, browser.Lacre(t, "notice", "meter-01", "2", "--network", site.Dir, "--url", site.URL, "--out", out,
		"--json"))
	read := func(name string) []byte {
		content, err := os.ReadFile(filepath.Join(out, notice.Folder, name))
		if err != nil {
			t.Fatal(err)
		}
		return content
	}

	link := scan(t, read("qr.png"))
	if want := site.URL + "check/#" + notice.Code; link != want || notice.Link != want {
		t.Fatalf("the PNG has %q and the index %q, want %q", link, notice.Link, want)
	}
	page := browser.Open(t, link, browser.Phone)
	if got := page.Text(".verdict h2"); lead(got) != "Genuine, and unchallenged" {
		t.Errorf("the link shows %q", got)
	}
	page.Shot("notice-link")
	requests := page.Requests()
	if len(requests) == 0 {
		t.Error("the proxy saw no request")
	}
	check := notice.Code[strings.LastIndex(notice.Code, "/")+1:]
	plain := func(s string) string { return strings.NewReplacer("-", "", "%2D", "").Replace(strings.ToUpper(s)) }
	for _, address := range requests {
		if strings.Contains(plain(address), plain(check)) {
			t.Errorf("the request for %s contains the code", address)
		}
	}

	// On a black page, the SVG can be scanned only if it has a white background and margin.
	const show = `document.body.style.background = "black"; document.body.style.padding = "40px";
		document.body.appendChild(Object.assign(new Image(), { src: "data:image/svg+xml;base64,SVG" }))
			.decode().then(() => true)`
	page.Do(chromedp.Navigate("about:blank"), chromedp.EmulateViewport(browser.Desk.Width, browser.Desk.Height))
	browser.Value[bool](page, strings.Replace(show, "SVG", base64.StdEncoding.EncodeToString(read("qr.svg")), 1))
	if got := scan(t, browser.Get(page, chromedp.CaptureScreenshot())); got != link {
		t.Errorf("the SVG has %q, want %q", got, link)
	}
}
