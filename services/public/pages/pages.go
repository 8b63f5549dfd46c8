// Package pages embeds the pages of lacre-public. The HTML, JavaScript and styles are served as they are, without a
// build step.
//
// Invariants, which the package's tests check:
//   - A page's HTML has no inline script, style or event handler, and refers to no other host.
//   - Text is inserted into a page only as text: no script sets HTML.
//   - Every page is available in all languages.
//
// # How to add a page
//
// Create a folder NAME with three files: index.html (a copy of the one in check or ledger; its paths begin with
// ../), words.js, and page.js, which calls lacre.page. Add NAME to lacre.pages in shared/shell.js, and its label to
// shared/words.js. The page is served at /NAME/. The scripts are classic scripts that extend the global object
// lacre, so that a page can also be built as a single file. They must pass `tsc -p services/public/pages`.
//
// If the page needs data from the server, add a route. Write internal/web/NAME.go with
//
//	func (s *Server) routesNAME(mux *http.ServeMux) {
//		mux.Handle("GET /api/NAME/{id}", s.answers(10*time.Second, func(r *http.Request) (any, error) {...}))
//	}
//
// list the method in internal/web/server.go, and describe the route in internal/web/openapi.yaml. In the handler, use
// s.ask to call a replica.
package pages

import "embed"

// Files are the pages by their paths.
//
//go:embed index.html */*.html */*.js */*.css
var Files embed.FS
