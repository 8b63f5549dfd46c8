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

var shots = flag.String("shots", "", "folder for screenshots (default: a new one, whose path is printed)")

// shotsFolder returns the folder for screenshots.
var shotsFolder = sync.OnceValues(func() (string, error) {
	if *shots != "" {
		return *shots, os.MkdirAll(*shots, 0o750)
	}
	return os.MkdirTemp("", "lacre-shots-*")
})

// Size is the size of a window, in CSS pixels.
type Size struct{ Width, Height int64 }

// Window sizes that pages must support.
var (
	Desk  = Size{1200, 900}
	Phone = Size{360, 740}
)

// Page is a tab in a dedicated browser, which exits when the test ends.
type Page struct {
	t       testing.TB
	ctx     context.Context
	proxy   *proxy
	mu      sync.Mutex // guards console
	console []string   // errors logged to the console
	expects []string
}

// Open starts a browser with a fresh profile and opens an address. It checks the page for errors when the test ends.
func Open(t testing.TB, address string, size Size) *Page {
	t.Helper()
	p := &Page{t: t, proxy: newProxy(t, address)}
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.NoSandbox, // unavailable for root and in most containers
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-domain-reliability", true),
		chromedp.Flag("no-pings", true),
		chromedp.Flag("disable-features", "Translate,AutofillServerCommunication,OptimizationHints"),
		chromedp.Flag("lang", "en-US"),
		chromedp.ProxyServer(p.proxy.nowhere.URL), // Chromium's own background requests to its vendor
		chromedp.WindowSize(int(size.Width), int(size.Height)),
		chromedp.WSURLReadTimeout(patience), // on a busy machine Chromium can take longer than the default 20 s to start
	)
	bounded, end := context.WithTimeout(context.Background(), patience)
	allocated, release := chromedp.NewExecAllocator(bounded, options...)
	browser, closed := chromedp.NewContext(allocated)
	t.Cleanup(func() {
		end() // runs first: the other cleanups wait for the browser to exit
		closed()
		release()
	})
	if err := chromedp.Do(browser); err != nil { // starts it
		t.Fatalf("Chromium is needed (Debian: apt install chromium): %v", err)
	}
	// The tab's context ends when the browser's context does.
	p.ctx, _ = chromedp.NewContext(browser, chromedp.WithListener(p.hear),
		chromedp.WithNewBrowserContext(func(c *target.CreateBrowserContextParams) {
			c.ProxyServer = p.proxy.server.URL
			c.ProxyBypassList = "<-loopback>" // the site is on loopback, and goes through the proxy too
		}))
	t.Cleanup(p.judge)
	if err := chromedp.Do(p.ctx); err != nil { // opens the tab, which must outlive the timeout of Do
		t.Fatal(err)
	}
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

// hear records the console's errors and exceptions.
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
	case *log.EventEntryAdded: // the browser's own messages, such as a policy violation or a missing file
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

// Expect allows a console error with this text, such as an expected refusal by the server.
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
		p.t.Errorf("the page sent a request to another host: %s", address)
	}
}

// Step is a chromedp action without a result: Click, WaitVisible, SendKeys, ... Pass selectors as chromedp.CSS.
type Step = chromedp.Action[chromedp.Void]

// Do runs steps; each waits for what it needs. It times out before the browser does, so a failure has a screenshot.
func (p *Page) Do(steps ...Step) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience/4)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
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

// Get runs one chromedp action and returns its result.
func Get[T any](p *Page, action chromedp.Action[T]) T {
	p.t.Helper()
	value, err := chromedp.Run(p.ctx, action)
	if err != nil {
		p.fail(err)
	}
	return value
}

// Text waits until the first element that matches a CSS selector shows text, and returns it. The polling runs inside
// the page, because a page under construction may replace the element between two chromedp calls.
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

// Value returns the value of a JavaScript expression, which may be a promise.
func Value[T any](p *Page, expression string) T {
	p.t.Helper()
	return Get(p, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// Fits fails the test if an element is wider than the window, or text extends beyond its drawing.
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

// Shot saves a screenshot of the whole page as NAME.png.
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

// Print saves the printed page as NAME.pdf, and fails the test if it includes a screen-only element.
func (p *Page) Print(name string) {
	p.t.Helper()
	Get(p, func(ctx context.Context, t *chromedp.Target) (cdp.Empty, error) {
		return cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	})
	left := Value[int](p, `[...document.querySelectorAll(".screen")].filter((e) => e.offsetParent).length`)
	if left > 0 {
		p.t.Errorf("%d screen-only elements are printed", left)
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

// Requests returns the addresses requested so far.
func (p *Page) Requests() []string { return p.proxy.requests() }

// Received returns the size of all response bodies so far, compressed as they were sent.
func (p *Page) Received() int64 { return p.proxy.received.Load() }
