package main

import (
	"fmt"
	"html"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"
)

// repositoryURL precedes the path of a file in a link from the site to the repository.
const repositoryURL = "https://github.com/lacre-metrology/lacre/blob/main/"

// These patterns suffice because Sphinx escapes the angle brackets in text, and quotes every attribute.
var (
	htmlAddress = regexp.MustCompile(`<([a-z]+)\b[^>]*?\s(?:href|src|action)="([^"]*)"`)
	htmlID      = regexp.MustCompile(`<[a-z][^>]*?\sid="([^"]*)"`)
	cssAddress  = regexp.MustCompile(`(?:url\(["']?|@import ?["'])([^"')]*)`)
)

// A site is the manual as `make docs` has built it.
type site struct {
	files map[string]string          // the contents, by path within the site
	ids   map[string]map[string]bool // the fragments of each page
}

// A reference is an address in a file of the site.
type reference struct {
	address string
	loaded  bool // whether the browser fetches it without a click
}

// checkSite checks the site in dir. Every link must lead to a page and a fragment of the site, or to a file of the
// repository, unless it names another host. Nothing may be loaded from outside dir.
func checkSite(dir string) []error {
	s, err := readSite(os.DirFS(dir))
	if err != nil {
		return []error{fmt.Errorf("reading the site in %s: %w", dir, err)}
	}
	if _, ok := s.files["index.html"]; !ok {
		return []error{fmt.Errorf("%s has no index.html; run make docs", dir)}
	}
	var failures []error
	for name, text := range s.files {
		for _, ref := range references(name, text) {
			if err := s.check(name, ref); err != nil {
				failures = append(failures, fmt.Errorf("the site's %s %w", name, err))
			}
		}
	}
	return failures
}

func readSite(root fs.FS) (*site, error) {
	s := &site{files: make(map[string]string), ids: make(map[string]map[string]bool)}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if !entry.Type().IsRegular() {
			return fmt.Errorf("%s is not a regular file, so a copy of the site would lack it", name)
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		s.files[name] = string(text)
		s.ids[name] = make(map[string]bool)
		for _, match := range htmlID.FindAllSubmatch(text, -1) {
			s.ids[name][html.UnescapeString(string(match[1]))] = true
		}
		return nil
	})
	return s, err
}

// references returns the addresses in a page, a picture or a style sheet.
func references(name, text string) []reference {
	var found []reference
	switch path.Ext(name) {
	case ".css":
		for _, match := range cssAddress.FindAllStringSubmatch(text, -1) {
			found = append(found, reference{address: match[1], loaded: true})
		}
	case ".html", ".svg":
		for _, match := range htmlAddress.FindAllStringSubmatch(text, -1) {
			found = append(found, reference{address: html.UnescapeString(match[2]), loaded: match[1] != "a"})
		}
	}
	return found
}

// check checks a reference in page. The error continues a sentence about the page.
func (s *site) check(page string, ref reference) error {
	address := ref.address
	if strings.HasPrefix(address, "data:") {
		return nil
	}
	if file, ok := strings.CutPrefix(address, repositoryURL); ok && !ref.loaded {
		if checkLink("README.md", file) != nil {
			return fmt.Errorf("links to %s, which is not in the repository", file)
		}
		return nil
	}
	target, err := url.Parse(address)
	if err != nil {
		return fmt.Errorf("has a malformed address: %w", err)
	}
	if target.Scheme != "" || target.Host != "" {
		if ref.loaded {
			return fmt.Errorf("loads %s from elsewhere", address)
		}
		return nil // external links are not checked
	}
	file := page
	if target.Path != "" {
		file = path.Join(path.Dir(page), target.Path)
	}
	if _, ok := s.files[file]; !ok || path.IsAbs(target.Path) {
		return fmt.Errorf("links to %s, which is not in its folder", address)
	}
	if !ref.loaded && target.Fragment != "" && !s.ids[file][target.Fragment] {
		return fmt.Errorf("links to %s, but %s has no such fragment", address, file)
	}
	return nil
}
