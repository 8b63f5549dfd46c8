package bucket

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/lacre-metrology/lacre/platform/bucket/buckettest"
)

// dialled sends every connection of a store to a server that refuses, and notes whom the store wanted.
type dialled struct {
	mu     sync.Mutex
	hosts  []string
	asked  []string // method, host and path
	header http.Header
}

func (d *dialled) serve(t *testing.T, transport *http.Transport) (at string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.asked, d.header = append(d.asked, r.Method+" "+r.Host+r.URL.EscapedPath()), r.Header
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	transport.Proxy = nil
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		d.mu.Lock()
		d.hosts = append(d.hosts, address)
		d.mu.Unlock()
		if strings.HasSuffix(address, ":443") {
			return nil, errors.New("no TLS here")
		}
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}
	return server.URL
}

// URLs address buckets as they did when gocloud.dev and the AWS SDK opened them: the requests below are what the build
// of release 0.1.0 sent.
func TestURLsKeepTheirMeaning(t *testing.T) {
	buckettest.New(t) // the environment
	const (
		own    = "s3://plates?region=r-1&endpoint=http://store.example"
		amazon = "s3://plates?region=eu-central-1&disable_https=true"
	)
	for location, want := range map[string]string{
		own:                                      "PUT plates.store.example/k",
		own + ":9000&use_path_style=true":        "PUT store.example:9000/plates/k",
		own + "&s3ForcePathStyle=true&awssdk=v2": "PUT store.example/plates/k",
		own + "&hostname_immutable=true":         "PUT store.example/plates/k",
		own + "/a/b&use_path_style=true":         "PUT store.example/a/b/plates/k",
		"s3://pla.tes?region=r-1&endpoint=http://store.example":                    "PUT pla.tes.store.example/k",
		"s3://pla_tes?region=r-1&endpoint=http://store.example":                    "PUT store.example/pla_tes/k",
		"s3://plates?endpoint=http://store.example":                                "PUT plates.store.example/k",
		"s3://plates?region=r-1&endpoint=https://store.example&disable_https=true": "PUT plates.store.example/k",
		"s3://plates/ignored?region=eu-central-1&disable_https=true":               "PUT plates.s3.eu-central-1.amazonaws.com/k",
		"blob+s3://plates?region=eu-central-1&disable_https=true":                  "PUT plates.s3.eu-central-1.amazonaws.com/k",
		amazon +
			"&use_path_style=true": "PUT s3.eu-central-1.amazonaws.com/plates/k",
		amazon +
			"&dualstack=true": "PUT plates.s3.dualstack.eu-central-1.amazonaws.com/k",
		"s3://plates?region=us-east-2&disable_https=true&fips=true":                "PUT plates.s3-fips.us-east-2.amazonaws.com/k",
		"s3://plates?region=us-east-2&disable_https=true&fips=true&dualstack=true": "PUT plates.s3-fips.dualstack.us-east-2.amazonaws.com/k",
		"s3://plates?region=cn-north-1&disable_https=true":                         "PUT plates.s3.cn-north-1.amazonaws.com.cn/k",
		amazon +
			"&accelerate=true": "PUT plates.s3-accelerate.amazonaws.com/k",
		amazon +
			"&prefix=a/../b%01//__0x2f__/": "PUT plates.s3.eu-central-1.amazonaws.com/a/..__0x2f__b__0x1__//__0x5f___0x2f__/k",
		own + "&anonymous=true&rate_limiter_capacity=5":     "PUT plates.store.example/k",
		own + "&ssetype=aws:kms:dsse&kmskeyid=key-1":        "PUT plates.store.example/k",
		own + "&request_checksum_calculation=when_required": "PUT plates.store.example/k",
	} {
		s, err := Open(location)
		if err != nil {
			t.Errorf("%s: %v", location, err)
			continue
		}
		var d dialled
		d.serve(t, s.(*s3).http)
		if err := s.Put(t.Context(), "k", strings.NewReader("x"), 1); err == nil {
			t.Errorf("%s: the server refused, and it was stored", location)
		}
		if len(d.asked) != 1 || d.asked[0] != want {
			t.Errorf("%s:\nasked %q\nwant  %q", location, d.asked, want)
		}
		if signed := d.header.Get("Authorization") != ""; signed == strings.Contains(location, "anonymous") {
			t.Errorf("%s: signed: %v", location, signed)
		}
		const encryption = "X-Amz-Server-Side-Encryption"
		got := d.header.Get(encryption) + " " + d.header.Get(encryption+"-Aws-Kms-Key-Id")
		if strings.Contains(location, "sse") && got != "aws:kms:dsse key-1" {
			t.Errorf("%s: encrypted with %q", location, got)
		}
		if encoding := d.header.Get("Content-Encoding"); encoding != "" || d.header.Get("Content-Md5") == "" {
			t.Errorf("%s: the bytes are sent as %q, MD5 %q", location, encoding, d.header.Get("Content-Md5"))
		}
	}
}

// What a URL asks for and cannot have is refused; nothing secret of it is repeated.
func TestURLsThatAreRefused(t *testing.T) {
	buckettest.New(t)
	for location, want := range map[string]string{
		"gs://plates":                               "gs:// is not a supported store",
		"mem://":                                    "mem:// is not a supported store",
		"s3://plates?region=r-1&nonsense=1":         `unknown query parameter "nonsense"`,
		"s3://plates?key=hunter2":                   "one object for everything",
		"s3://hunter2:hunter2@ab?region=r-1":        "not a bucket name",
		"s3://plates?use_path_style=hunter":         "neither true nor false",
		"s3://plates?endpoint=hunter2":              "endpoint: is not a URL",
		"s3://plates?endpoint=http://a:hunter2@%zz": "write % as %25",
		"s3://plates?role=hunter2":                  "role: is not the ARN",
		"s3://plates?endpoint=":                     "endpoint",
		"s3://plates?ssetype=aws:kms&kmskeyid=":     "kmskeyid",
		"s3://plates?ssetype=rot13":                 "ssetype",
		"s3://plates?fips=true":                     "fips: needs a region",
		"s3://hunter2:hunter2@plates:x?region=r-1":  "cannot be read",
		"file:///tmp?nonsense=1":                    `unknown query parameter "nonsense"`,
		"file:///tmp?dir_file_mode=x":               "dir_file_mode",
		"\x1b[31m://":                               "cannot be read",
		"":                                          "names no directory",
		"file://evidence":                           "three slashes",
	} {
		s, err := Open(location)
		if err == nil || !strings.Contains(err.Error(), want) ||
			regexp.MustCompile("hunter2|\x1b").MatchString(err.Error()) {
			t.Errorf("%q: %v, %v, want %q", location, s, err, want)
		}
	}
	if got := Shown("s3://hunter2:hunter2@plates/a?region=r-1&x=hunter2"); got != "s3://plates/a" {
		t.Errorf("shown as %s", got)
	}
}

// Without keys in the environment or a file nobody is asked for any, unless the environment says where.
func TestNoMetadataServiceIsAsked(t *testing.T) {
	buckettest.New(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	var d dialled
	others := http.DefaultTransport.(*http.Transport).Clone()
	// and AWS_EC2_METADATA_DISABLED, which buckettest sets
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", d.serve(t, others))
	standing := http.DefaultTransport
	http.DefaultTransport = others
	t.Cleanup(func() { http.DefaultTransport = standing })
	s, err := Open("s3://plates?region=r-1&endpoint=http://store.example")
	if err != nil {
		t.Fatal(err)
	}
	s.(*s3).http.DialContext, s.(*s3).http.Proxy = others.DialContext, nil
	if err := Probe(t.Context(), s, true); !errors.Is(err, ErrCredentials) {
		t.Errorf("%v, want %v", err, ErrCredentials)
	}
	if len(d.hosts)+len(d.asked) > 0 {
		t.Errorf("it asked %q %q", d.hosts, d.asked)
	}
}
