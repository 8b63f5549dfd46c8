package sources

import (
	"bytes"
	"context"
	"encoding/json"
	"html"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/command"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
)

var (
	homeLink = regexp.MustCompile(`class="brand" href="([^"]+)/"`)
	csrf     = regexp.MustCompile(`name="csrf" value="([^"]+)"`)
	tag      = regexp.MustCompile(`<[^>]*>`)
)

// askOffice starts an office, and returns the text of one page. If a query follows the path, it submits the page's
// form with those values. An error page counts as exit code 2.
func (n *network) askOffice(dir, page, flags string) answer {
	args := []string{"office", "--json", "--no-browser", "--any-user", "--listen", n.newAddress(), "--network", dir,
		"--key", "net/keys/notified-body.pem", "--zone", "UTC"}
	args = append(args, strings.Fields(flags)...)
	ctx, stop := context.WithCancel(n.t.Context())
	printed, stdout := io.Pipe()
	ended := make(chan answer, 1)
	go func() {
		var stderr strings.Builder
		code := command.Run(ctx, args, strings.NewReader(""), stdout, &stderr)
		stdout.Close()
		ended <- answer{code: code, stderr: stderr.String()}
	}()
	var started struct{ Link string }
	if json.NewDecoder(printed).Decode(&started) != nil {
		stop()
		return <-ended
	}
	// The office first loads its register under a lock. A request that waited for it would stop the simulated clock.
	n.settle()

	origin, _, _ := strings.Cut(started.Link, "/enter/")
	_, entry := n.browse(started.Link, nil)
	path, query, isForm := strings.Cut(page, "?")
	address := origin + homeLink.FindStringSubmatch(entry)[1] + path
	status, body := n.browse(address, nil)
	if isForm && status == http.StatusOK {
		values, err := url.ParseQuery(query)
		n.must(err)
		values.Set("csrf", csrf.FindStringSubmatch(body)[1])
		status, body = n.browse(address, values)
	}
	stop()
	n.must(printed.Close())
	<-ended

	text := strings.Join(strings.Fields(html.UnescapeString(tag.ReplaceAllString(body, " "))), " ") + "\n"
	if status != http.StatusOK {
		return answer{code: base.ExitUndecidable, stderr: text}
	}
	return answer{stdout: text}
}

// browse sends a request as the office's pages do: a GET if form is nil, and otherwise a POST. The body
// of a download begins with its file name.
func (n *network) browse(address string, form url.Values) (status int, body string) {
	request, err := http.NewRequestWithContext(n.t.Context(), http.MethodGet, address, nil)
	n.must(err)
	if form != nil {
		var content bytes.Buffer
		fields := multipart.NewWriter(&content)
		for name := range form {
			n.must(fields.WriteField(name, form.Get(name)))
		}
		n.must(fields.Close())
		request, err = http.NewRequestWithContext(n.t.Context(), http.MethodPost, address, &content)
		n.must(err)
		request.Header.Set("Content-Type", fields.FormDataContentType())
		request.Header.Set("Origin", "http://"+request.Host)
	}
	response, err := sockets.HTTPClient().Do(request)
	n.must(err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	n.must(err)
	return response.StatusCode, response.Header.Get("Content-Disposition") + string(content)
}
