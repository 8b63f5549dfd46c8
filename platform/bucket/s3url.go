package bucket

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
)

// s3Parameters holds the validated parameters of an s3:// URL, which have the same meaning as in gocloud.dev.
type s3Parameters struct {
	region, endpoint, profile, role string
	sse                             encryption

	anonymous, pathStyle, immutable, noTLS, accelerate, dualstack, fips bool
}

func parseS3(query url.Values) (*s3Parameters, error) {
	p := &s3Parameters{
		region:   firstOf(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		endpoint: firstOf(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")),
	}
	texts := map[string]*string{"region": &p.region, "endpoint": &p.endpoint, "profile": &p.profile, "role": &p.role,
		"ssetype": &p.sse.algorithm, "kmskeyid": &p.sse.key}
	switches := map[string]*bool{
		"anonymous": &p.anonymous, "use_path_style": &p.pathStyle, "s3ForcePathStyle": &p.pathStyle,
		"hostname_immutable": &p.immutable, "disable_https": &p.noTLS,
		"accelerate": &p.accelerate, "dualstack": &p.dualstack, "fips": &p.fips,
	}
	for parameter := range query {
		value := query.Get(parameter)
		isLimit := slices.Contains([]string{"endpoint", "role", "ssetype", "kmskeyid"}, parameter)
		if isLimit && (value == "" || len(query[parameter]) > 1) { // the default would trust another party or key
			return nil, fmt.Errorf("%s: give it once and with a value, or leave it out", parameter)
		}
		if text := texts[parameter]; text != nil {
			if value != "" {
				*text = value
			}
			continue
		}
		if on := switches[parameter]; on != nil {
			set, err := strconv.ParseBool(value)
			if err != nil && value != "" {
				return nil, fmt.Errorf("%s: %q is neither true nor false", parameter, printable(value))
			}
			*on = *on || set
			continue
		}
		switch parameter {
		case "awssdk", "rate_limiter_capacity", "request_checksum_calculation", "response_checksum_validation":
			// These AWS SDK settings have no effect here.
		default:
			return nil,
				unknownParameter(parameter, "region, endpoint, prefix, use_path_style, profile, role, anonymous, "+
					"disable_https, hostname_immutable, accelerate, dualstack, fips, ssetype and kmskeyid")
		}
	}
	if p.role != "" && !strings.HasPrefix(p.role, "arn:") {
		return nil, errors.New("role: is not the ARN of a role (arn:aws:iam::ACCOUNT:role/NAME)")
	}
	if p.fips && p.region == "" && p.endpoint == "" {
		return nil, errors.New("fips: needs a region in the URL, or in AWS_REGION")
	}
	return p, p.sse.check()
}

func firstOf(values ...string) string {
	for _, v := range values {
		if v != "" {
			return v
		}
	}
	return ""
}

// openS3 opens the bucket of a URL s3://BUCKET?PARAMETERS.
func openS3(bucket string, query url.Values, prefix string) (Store, error) {
	if err := s3utils.CheckValidBucketName(bucket); err != nil {
		return nil, fmt.Errorf("%q is not a bucket name: %w", printable(bucket), err)
	}
	p, err := parseS3(query)
	if err != nil {
		return nil, err
	}
	endpoint, err := p.address()
	if err != nil {
		return nil, err
	}
	if p.region == "" && p.endpoint != "" {
		p.region = "us-east-1" // other stores accept this; Amazon reports a bucket's region itself
	}
	secure := endpoint.Scheme == "https"
	transport, err := newTransport(secure)
	if err != nil {
		return nil, err
	}
	keys := p.credentials()
	options := &minio.Options{
		Creds: keys, Secure: secure, Region: p.region, Transport: transport, BucketLookup: p.lookup(endpoint, bucket),
	}
	if path := strings.TrimSuffix(endpoint.Path, "/"); path != "" {
		options.Transport = &below{next: transport, host: endpoint.Host, path: path, region: p.region, keys: keys}
	}
	options.Transport = wholeReplies{options.Transport}
	options.MaxRetries = minio.MaxRetry
	if attempts, err := strconv.Atoi(os.Getenv("AWS_MAX_ATTEMPTS")); err == nil && attempts > 0 {
		options.MaxRetries = attempts
	}
	client, err := minio.New(endpoint.Host, options)
	if err != nil {
		return nil, err
	}
	client.SetS3EnableDualstack(p.dualstack)
	if p.accelerate {
		client.SetS3TransferAccelerate("s3-accelerate.amazonaws.com")
	}
	s := &s3{client: client, core: minio.Core{Client: client}, bucket: bucket, http: transport}
	s.attempts = options.MaxRetries
	s.prefix = escape(prefix, func(before string, c rune) bool {
		return c < ' ' || c == '/' && strings.HasSuffix(before, "..")
	})
	if p.sse != (encryption{}) {
		s.sse = p.sse
	}
	return s, nil
}

// address returns the store's endpoint.
func (p *s3Parameters) address() (*url.URL, error) {
	text := p.endpoint
	if text == "" {
		text = "https://s3.amazonaws.com"
		if p.fips {
			text = "https://s3-fips." + p.region + ".amazonaws.com"
			if p.dualstack {
				text = "https://s3-fips.dualstack." + p.region + ".amazonaws.com"
			}
		}
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("endpoint: is not a URL such as https://s3.example.org:9000")
	}
	if p.noTLS {
		u.Scheme = "http"
	}
	return u, nil
}

var hostable = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]*[a-z0-9]$`)

// lookup decides whether the bucket's name goes in the host name, as it did with gocloud.dev, or in the path.
func (p *s3Parameters) lookup(endpoint *url.URL, bucket string) minio.BucketLookupType {
	dotted := strings.Contains(bucket, ".") && endpoint.Scheme == "https" // a wildcard certificate covers only one label
	if p.pathStyle || p.immutable || dotted || !hostable.MatchString(bucket) ||
		net.ParseIP(endpoint.Hostname()) != nil {
		return minio.BucketLookupPath
	}
	return minio.BucketLookupDNS
}

// newTransport returns a transport that trusts the system's certificate authorities and those in SSL_CERT_FILE. If
// AWS_CA_BUNDLE is set, it trusts only those in that file.
func newTransport(secure bool) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(secure)
	file := os.Getenv("AWS_CA_BUNDLE")
	if err != nil || !secure || file == "" {
		return transport, err
	}
	authorities, err := keyfile.ReadPool(file)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	transport.TLSClientConfig.RootCAs = authorities
	return transport, nil
}

// below is a transport that sends requests to a store whose endpoint has a path, which the client library does not
// support. It adds the path and signs each request again, because the signature covers the path.
type below struct {
	next               http.RoundTripper
	host, path, region string
	keys               *credentials.Credentials
}

func (b *below) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != b.host && !strings.HasSuffix(r.URL.Host, "."+b.host) {
		return b.next.RoundTrip(r) // a request to a credential service
	}
	r = r.Clone(r.Context())
	if r.URL.RawPath != "" {
		r.URL.RawPath = b.path + r.URL.RawPath
	}
	r.URL.Path = b.path + r.URL.Path
	client := &http.Client{Transport: b.next}
	keys, err := b.keys.GetWithContext(&credentials.CredContext{Client: client, Context: r.Context()})
	if err != nil {
		return nil, err
	}
	if !keys.SignerType.IsAnonymous() {
		r = signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, b.region)
	}
	return b.next.RoundTrip(r)
}

// encryption holds the server-side encryption settings ssetype and kmskeyid.
type encryption struct{ algorithm, key string }

func (e *encryption) check() error {
	for _, known := range []string{"", "AES256", "aws:kms", "aws:kms:dsse"} {
		if strings.EqualFold(e.algorithm, known) {
			e.algorithm = known
			return nil
		}
	}
	return fmt.Errorf("ssetype: %q is neither AES256, aws:kms nor aws:kms:dsse", printable(e.algorithm))
}

// Type implements encrypt.ServerSide.
func (e encryption) Type() encrypt.Type {
	if e.algorithm == "AES256" {
		return encrypt.S3
	}
	return encrypt.KMS
}

// Marshal implements encrypt.ServerSide.
func (e encryption) Marshal(h http.Header) {
	if e.algorithm != "" {
		h.Set(encrypt.SseGenericHeader, e.algorithm)
	}
	if e.key != "" {
		h.Set(encrypt.SseKmsKeyID, e.key)
	}
}
