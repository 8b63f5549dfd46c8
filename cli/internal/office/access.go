package office

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	_ "embed" // for signScript
	"encoding/base64"
	"errors"
	"fmt"
	"mime/multipart"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/internal/system/sockets"
)

// listen listens at a loopback address.
//
// The default address is random, in 127.0.0.0/8, so that the office's origin is new to the browser. Another user's
// server at a predictable origin could have left a service worker there, which would see every request.
func listen(ctx context.Context, config *net.ListenConfig, address string) (net.Listener, error) {
	if address != "" {
		if at, err := netip.ParseAddrPort(address); err != nil || !at.Addr().IsLoopback() {
			return nil, fmt.Errorf("--listen is %.80q; want a loopback address in digits with a port, such as "+
				"127.0.0.1:0", address)
		}
		return sockets.Listen(*config, address)
	}
	var ip [3]byte
	rand.Read(ip[:])
	if listener, err := config.Listen(ctx, "tcp", fmt.Sprintf("127.%d.%d.%d:0", ip[0], ip[1], 1+ip[2]%254)); err == nil {
		return listener, nil
	}
	return config.Listen(ctx, "tcp", "127.0.0.1:0") // the only loopback address that macOS has by default
}

// access holds the secrets of one run, each of 128 bits.
//
// The session secret is the first element of every path. It is not a cookie, because a browser sends cookies to every
// port of a host, including those of other users' servers.
type access struct {
	host    string // the only Host header that is accepted
	entry   string // in the link that the terminal shows; exchanged once for the session
	session string
	csrf    string // in every form
	proof   string // in the page that asks for a passphrase; the browser never sends it (assets/sign.js)
	entered atomic.Bool
}

const (
	entryPath = "/enter/"
	// maxRequestBytes bounds a form with its files. All of it stays in memory, so no passphrase reaches a disk.
	maxRequestBytes = 64 << 20
)

// headers are set on every response. The referrer policy is not no-referrer, under which browsers omit the Origin.
var headers = map[string]string{
	"Content-Security-Policy": "default-src 'none'; style-src 'self'; img-src data:; form-action 'self'; " +
		"base-uri 'none'; frame-ancestors 'none'",
	"X-Frame-Options":              "DENY",
	"X-Content-Type-Options":       "nosniff",
	"Referrer-Policy":              "same-origin",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Cache-Control":                "no-store",
}

// signScript is the office's only script. Its header comment explains its purpose.
//
//go:embed assets/sign.js
var signScript string

// allowSignScript extends the content security policy of a response to signScript, and to no other script.
func allowSignScript(w http.ResponseWriter) {
	hash := sha256.Sum256([]byte(signScript))
	w.Header().Set("Content-Security-Policy", headers["Content-Security-Policy"]+"; connect-src 'self'; "+
		"script-src 'sha256-"+base64.StdEncoding.EncodeToString(hash[:])+"'")
}

func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// guard passes to next only the requests of the examiner's browser from the office's own pages. It removes the session
// from the path, and parses the form of a POST.
func (o *Office) guard(next http.Handler) http.Handler {
	a := &o.access
	next = http.StripPrefix("/"+a.session, next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range headers {
			w.Header().Set(name, value)
		}
		if token, ok := strings.CutPrefix(r.URL.Path, entryPath); ok && r.Host == a.host && same(token, a.entry) {
			o.enter(w, r)
			return
		}
		if !a.admits(r) {
			refuse(w, r, http.StatusForbidden, a.cause(r))
			return
		}
		if r.Method == http.MethodPost {
			r.Body = http.MaxBytesReader(w, r.Body, maxRequestBytes)
			err := r.ParseMultipartForm(2 * maxRequestBytes) //nolint:gosec // the body is bounded above.
			if _, large := errors.AsType[*http.MaxBytesError](err); large || errors.Is(err, multipart.ErrMessageTooLarge) {
				refuse(w, r, http.StatusRequestEntityTooLarge, "refused.size")
				return
			}
			if err != nil || !same(r.PostFormValue("csrf"), a.csrf) {
				refuse(w, r, http.StatusForbidden, "refused.access")
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// admits reports whether a request has the session secret, and whether its headers show that it comes from the office.
func (a *access) admits(r *http.Request) bool {
	session, _, inside := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	switch {
	case r.Host != a.host, !inside, !same(session, a.session):
		return false
	case r.Method == http.MethodGet: // "none" is a typed address, or one from the history
		return (origin == "" || origin == "http://"+a.host) && (site == "" || site == "none" || site == "same-origin")
	}
	return r.Method == http.MethodPost && origin == "http://"+a.host && (site == "" || site == "same-origin")
}

// cause returns the translation key of the reason why a request is not admitted. The reason depends only on the
// request's address and origin, so it reveals nothing about the secrets.
func (a *access) cause(r *http.Request) string {
	switch origin := r.Header.Get("Origin"); {
	case strings.EqualFold((&url.URL{Host: r.Host}).Hostname(), "localhost"):
		return "refused.localhost"
	case r.Host != a.host, origin != "" && origin != "null" && origin != "http://"+a.host:
		return "refused.tunnel"
	}
	return "refused.access"
}

// enter exchanges the entry link for the session. The link works once, because a terminal passes a clicked link to the
// browser in arguments that other users can see. If another user is faster, the examiner is refused and told so.
//
// The answer is a page and not a redirect, so that the next request comes from the office's own origin. The page
// stays visible while the register is loaded.
func (o *Office) enter(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method != http.MethodGet, r.Header.Get("Sec-Purpose") != "": // a prefetch must not use the link up
		refuse(w, r, http.StatusForbidden, "refused.access")
	case o.access.entered.Swap(true):
		refuse(w, r, http.StatusForbidden, "refused.used")
	default:
		o.handle(w, r, func(r *request) error {
			w.Header().Set("Refresh", "0; url="+r.root())
			return r.render("enter", r.say("nav.register"), nil)
		})
	}
}

// refuse answers in plain text, because an HTML page of the office would contain the session secret. It closes the
// connection, so that a client without the secret cannot keep one.
func refuse(w http.ResponseWriter, r *http.Request, status int, key string) {
	w.Header().Set("Connection", "close")
	http.Error(w, preferred(r).say(key), status)
}
