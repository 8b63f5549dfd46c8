// Tests of the web site in a real browser. The module is outside go.work, so that its dependencies stay out of the
// product. The tests start the programs with internal/system/supervisor, build a module with sandbox/wasmtest, and read
// the pages as a visitor would. Run them with `make browser`.
module github.com/lacre-metrology/lacre/interop/browser

go 1.27.0

require (
	github.com/chromedp/cdproto v0.162.8
	github.com/chromedp/chromedp v0.25.0
	github.com/lacre-metrology/lacre v0.0.0
	github.com/makiuchi-d/gozxing v0.1.1
)

replace github.com/lacre-metrology/lacre => ../..

require (
	github.com/go-json-experiment/json v0.0.0-20260213210345-44df1a37e875 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	golang.org/x/xerrors v0.0.0-20200804184101-5ec99f83aff1 // indirect
)
