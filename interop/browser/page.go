package browser

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"
)

var shots = flag.String("shots", "", "folder that keeps the pictures of pages (default: a new one, which is told)")

// shotsFolder is where pictures go.
var shotsFolder = sync.OnceValues(func() (string, error) {
	if *shots != "" {
		return *shots, os.MkdirAll(*shots, 0o750)
	}
	return os.MkdirTemp("", "lacre-shots-*")
})

// Size is that of a window, in CSS pixels.
type Size struct{ Width, Height int64 }

// Windows that pages must suit.
var (
	Desk  = Size{1200, 900}
	Phone = Size{360, 740}
)

// Page is a tab in a browser of its own, which ends with the test.
type Page struct {
	t       testing.TB
	ctx     context.Context
	proxy   *proxy
	mu      sync.Mutex // guards console
	console []string   // errors
	expects []string
}

// Open starts a browser without a past, opens an address in it, and judges the page when the test ends.
func Open(t testing.TB, address string, size Size) *Page {
	t.Helper()
	p := &Page{t: t, proxy: newProxy(t, address)}
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.NoSandbox, // root and most containers have none
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-domain-reliability", true),
		chromedp.Flag("no-pings", true),
		chromedp.Flag("disable-features", "Translate,AutofillServerCommunication,OptimizationHints"),
		chromedp.Flag("lang", "en-US"),
		chromedp.ProxyServer(p.proxy.nowhere.URL), // what Chromium asks its maker on its own account
		chromedp.WindowSize(int(size.Width), int(size.Height)),
		chromedp.WSURLReadTimeout(patience), // a busy machine starts Chromium in more than the usual 20 s
	)
	bounded, end := context.WithTimeout(context.Background(), patience)
	allocated, release := chromedp.NewExecAllocator(bounded, options...)
	browser, closed := chromedp.NewContext(allocated)
	t.Cleanup(func() {
		end() // first: the others wait for the browser's end
		closed()
		release()
	})
	if err := chromedp.Do(browser); err != nil { // starts it
		t.Fatalf("Chromium is needed (Debian: apt install chromium): %v", err)
	}
	// its context ends with the browser's
	p.ctx, _ = chromedp.NewContext(browser, chromedp.WithListener(p.hear),
		chromedp.WithNewBrowserContext(func(c *target.CreateBrowserContextParams) {
			c.ProxyServer = p.proxy.server.URL
			c.ProxyBypassList = "<-loopback>" // the site is on loopback, and goes through the proxy too
		}))
	t.Cleanup(p.judge)
	p.Do(chromedp.EmulateViewport(size.Width, size.Height), chromedp.Navigate(address))
	return p
}

// In sets the reader's time zone, by its IANA name. It applies to what the page draws afterwards.
func (p *Page) In(zone string) {
	p.t.Helper()
	Get(p, func(ctx context.Context, t *chromedp.Target) (cdp.Empty, error) {
		return cdp.Call(ctx, t, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: zone})
	})
}

// hear keeps the console's errors and exceptions.
func (p *Page) hear(event any) {
	said := ""
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		said = e.ExceptionDetails.Text
		if e.ExceptionDetails.Exception != nil {
			said += " " + e.ExceptionDetails.Exception.Description
		}
	case *runtime.EventConsoleAPICalled:
		if e.Type != runtime.ConsoleAPICalledTypeError && e.Type != runtime.ConsoleAPICalledTypeAssert {
			return
		}
		for _, argument := range e.Args {
			said += string(argument.Value) + argument.Description + " "
		}
	case *log.EventEntryAdded: // what the browser itself says: a broken policy, a file that is not there
		if e.Entry.Level != log.EntryLevelError {
			return
		}
		said = string(e.Entry.Source) + ": " + e.Entry.Text + " " + e.Entry.URL
	default:
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.console = append(p.console, said)
}

// Expect says that the console may tell an error with this text: a server's refusal is one.
func (p *Page) Expect(text string) { p.expects = append(p.expects, text) }

func (p *Page) judge() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, said := range p.console {
		if !slices.ContainsFunc(p.expects, func(text string) bool { return strings.Contains(said, text) }) {
			p.t.Errorf("the console says: %s", said)
		}
	}
	for _, address := range p.proxy.foreign() {
		p.t.Errorf("the page asks another host: %s", address)
	}
}

// Step is an action of chromedp that gives nothing: Click, WaitVisible, SendKeys, ... Give selectors as chromedp.CSS.
type Step = chromedp.Action[chromedp.Void]

// Do runs steps; each waits for what it needs.
func (p *Page) Do(steps ...Step) {
	p.t.Helper()
	if err := chromedp.Do(p.ctx, steps...); err != nil {
		p.fail(err)
	}
}

func (p *Page) fail(err error) {
	p.t.Helper()
	p.Shot("failed-" + strings.ReplaceAll(p.t.Name(), "/", "-"))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.t.Fatalf("%v\nthe console says: %s", err, strings.Join(p.console, "\n"))
}

// Get runs one action of chromedp, and returns what it gives.
func Get[T any](p *Page, action chromedp.Action[T]) T {
	p.t.Helper()
	value, err := chromedp.Run(p.ctx, action)
	if err != nil {
		p.fail(err)
	}
	return value
}

// Text is what the first element of a CSS selector shows, once it shows something. The page itself looks: between two
// questions of chromedp, a page that is being built may have put another element in its place.
func (p *Page) Text(selector string) string {
	p.t.Helper()
	return Value[string](p, fmt.Sprintf(`new Promise((shown) => {
		const look = () => {
			const text = document.querySelector(%q)?.innerText.trim();
			text ? shown(text) : setTimeout(look, 20);
		};
		look();
	})`, selector))
}

// Value is what a JavaScript expression gives; it may be a promise.
func Value[T any](p *Page, expression string) T {
	p.t.Helper()
	return Get(p, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// Fits fails the test if something is wider than the window, or a word of a drawing leaves it.
func (p *Page) Fits() {
	p.t.Helper()
	wide := Value[[]string](p, `[...document.querySelectorAll("body *")].filter((e) =>
		e.getBoundingClientRect().right > document.documentElement.clientWidth + 1 && !e.closest(".table, svg, .skip"))
		.map((e) => e.tagName + "." + e.className + " " + e.textContent.slice(0, 40))`)
	if len(wide) > 0 {
		p.t.Errorf("wider than the window: %q", wide)
	}
	cut := Value[[]string](p, `[...document.querySelectorAll("svg text")].filter((e) => {
		const word = e.getBoundingClientRect(), drawing = e.ownerSVGElement.getBoundingClientRect();
		return word.left < drawing.left - 1 || word.right > drawing.right + 1;
	}).map((e) => e.textContent)`)
	if len(cut) > 0 {
		p.t.Errorf("cut off by their drawing: %q", cut)
	}
}

// Shot keeps a picture of the whole page, NAME.png.
func (p *Page) Shot(name string) {
	p.t.Helper()
	p.keep(name, chromedp.FullScreenshot(100))
}

// Screen is like Shot for the part of the page that the window shows.
func (p *Page) Screen(name string) {
	p.t.Helper()
	p.keep(name, chromedp.CaptureScreenshot())
}

func (p *Page) keep(name string, take chromedp.Action[[]byte]) {
	p.t.Helper()
	folder, err := shotsFolder()
	if err != nil {
		p.t.Fatal(err)
	}
	picture, err := chromedp.Run(p.ctx, take)
	if err != nil {
		p.t.Errorf("no picture %s: %v", name, err)
		return
	}
	file := filepath.Join(folder, name+".png")
	if err := os.WriteFile(file, picture, 0o600); err != nil {
		p.t.Fatal(err)
	}
	p.t.Logf("picture: %s", file)
}

// Print keeps the page as it is printed, NAME.pdf, and fails the test if that has a part that is for the screen alone.
func (p *Page) Print(name string) {
	p.t.Helper()
	Get(p, func(ctx context.Context, t *chromedp.Target) (cdp.Empty, error) {
		return cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	})
	left := Value[int](p, `[...document.querySelectorAll(".screen")].filter((e) => e.offsetParent).length`)
	if left > 0 {
		p.t.Errorf("%d parts that are for the screen are printed", left)
	}
	folder, err := shotsFolder()
	if err != nil {
		p.t.Fatal(err)
	}
	file := filepath.Join(folder, name+".pdf")
	if err := os.WriteFile(file, Get(p, chromedp.PrintToPDF()), 0o600); err != nil {
		p.t.Fatal(err)
	}
	p.t.Logf("print: %s", file)
}

// Requests are the addresses that were asked so far.
func (p *Page) Requests() []string { return p.proxy.requests() }

// Received are the bytes of all answers so far, compressed as they were sent, without their heads.
func (p *Page) Received() int64 { return p.proxy.received.Load() }
