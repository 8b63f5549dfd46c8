// Package tsaconfig parses the settings for time-stamping authorities, for the feeder's flags and its configuration
// file. No error quotes a URL, because it may have a password.
package tsaconfig

import (
	"crypto"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Hashes has the hash functions for time stamps, by name.
var Hashes = map[string]crypto.Hash{"sha256": crypto.SHA256, "sha384": crypto.SHA384, "sha512": crypto.SHA512}

// ExposedError indicates that every user of the machine has access to a file of URLs.
type ExposedError struct{ error }

func (e *ExposedError) Unwrap() error { return e.error }

// ReadURLs returns the unparsed URLs in a private file, or nil if path is empty.
func ReadURLs(path string) ([]string, error) {
	if path == "" {
		return nil, nil
	}
	text, err := userfile.ReadText(path)
	if err != nil {
		return nil, err
	}
	const otherUsers = 0o007 // the permissions of everyone but the file's owner and group, who may both have access
	info, statErr := os.Stat(path)
	if statErr == nil && info.Mode()&otherUsers != 0 {
		if err := portable.CheckPrivate(path, info); err != nil {
			return nil, &ExposedError{err}
		}
	}
	return strings.Fields(string(text)), nil
}

// ParseURLs parses the URLs of all authorities.
func ParseURLs(addresses []string) ([]*url.URL, error) {
	var urls []*url.URL
	for i, address := range addresses {
		parsed, err := ParseURL(address)
		if err != nil {
			return nil, fmt.Errorf("the URL of authority %d is malformed: %w; "+
				"want http[s]://[USER:PASSWORD@]HOST/PATH, with special characters percent-encoded", i+1, err)
		}
		urls = append(urls, parsed)
	}
	return urls, nil
}

// ParseURL parses the URL of one authority.
func ParseURL(address string) (*url.URL, error) {
	parsed, err := url.Parse(address)
	if err != nil {
		return nil, errors.New("it cannot be parsed") // err quotes the URL
	}
	if parsed.Scheme != "http" && parsed.Scheme != "https" {
		return nil, errors.New("its scheme is neither http nor https")
	}
	if parsed.Host == "" {
		return nil, errors.New("it has no host")
	}
	// An unescaped "/", "?" or "#" in a password would move parts of it into the host and path, which are logged.
	afterHost := parsed.EscapedPath() + parsed.RawQuery + parsed.Fragment
	if strings.Contains(afterHost, "@") {
		return nil, errors.New(`it has "@" after the host`)
	}
	return parsed, nil
}
