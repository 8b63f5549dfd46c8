package web

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"mime"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/services/public/internal/station"
)

// apiDocument is the part of OpenAPI that openapi.yaml uses. Decoding fails on any other keyword, so the tests cannot
// silently ignore a constraint.
type apiDocument struct {
	OpenAPI, Info, Servers, Security any
	Paths                            map[string]map[string]apiOperation
	Components                       struct {
		Parameters map[string]apiParameter
		Responses  map[string]apiBody
		Schemas    map[string]*apiSchema
	}
}

type apiOperation struct {
	ID                   string `yaml:"operationId"`
	Summary, Description string
	Parameters           []apiParameter
	RequestBody          apiBody `yaml:"requestBody"`
	Responses            map[string]apiBody
}

type apiParameter struct {
	Ref                   string `yaml:"$ref"`
	Name, In, Description string
	Required              bool
	Schema                any
}

type apiBody struct {
	Ref         string `yaml:"$ref"`
	Description string
	Required    bool
	Content     map[string]struct{ Schema *apiSchema }
}

type apiSchema struct {
	Ref                       string `yaml:"$ref"`
	Type, Format, Description string
	Encoding                  string `yaml:"contentEncoding"`
	Enum, Required            []string
	Properties                map[string]*apiSchema
	Additional                *apiSchema `yaml:"additionalProperties"`
	Items                     *apiSchema
	MinItems                  int `yaml:"minItems"`
	MaxItems                  int `yaml:"maxItems"`
}

func readAPI(t *testing.T) *apiDocument {
	t.Helper()
	decoder, d := yaml.NewDecoder(bytes.NewReader(openAPI)), new(apiDocument)
	decoder.KnownFields(true)
	if err := decoder.Decode(d); err != nil {
		t.Fatal(err)
	}
	return d
}

func refName(ref string) string { return ref[strings.LastIndex(ref, "/")+1:] }

func (d *apiDocument) resolve(s *apiSchema) *apiSchema {
	if s != nil && s.Ref != "" {
		return d.Components.Schemas[refName(s.Ref)]
	}
	return s
}

// validate returns the ways in which a JSON value violates a schema. Unlike JSON Schema, it also rejects a property
// that the schema does not describe.
func (d *apiDocument) validate(at string, s *apiSchema, value any) (problems []string) {
	if s = d.resolve(s); s == nil {
		return []string{at + " is not documented"}
	}
	valid := false
	switch v := value.(type) {
	case bool:
		valid = s.Type == "boolean"
	case float64:
		valid = s.Type == "number" || s.Type == "integer" && v == math.Trunc(v)
	case string:
		var err error
		if s.Format != "" {
			_, err = time.Parse(map[string]string{"date": time.DateOnly, "date-time": time.RFC3339}[s.Format], v)
		} else if s.Encoding != "" {
			_, err = base64.StdEncoding.DecodeString(v)
		}
		valid = s.Type == "string" && err == nil && (s.Enum == nil || slices.Contains(s.Enum, v))
	case []any:
		valid = s.Type == "array" && len(v) >= s.MinItems && (s.MaxItems == 0 || len(v) <= s.MaxItems)
		for i, item := range v {
			problems = append(problems, d.validate(at+"/"+strconv.Itoa(i), s.Items, item)...)
		}
	case map[string]any:
		valid = s.Type == "object"
		for _, name := range s.Required {
			if _, found := v[name]; !found {
				problems = append(problems, at+"/"+name+" is missing")
			}
		}
		for name, item := range v {
			property := s.Properties[name]
			if property == nil {
				property = s.Additional
			}
			problems = append(problems, d.validate(at+"/"+name, property, item)...)
		}
	}
	if !valid && s.Type != "" {
		problems = append(problems, fmt.Sprintf("%s is %.80v, want %s %s %v", at, value, s.Type, s.Format, s.Enum))
	}
	return problems
}

func TestValidateFindsViolations(t *testing.T) {
	d := readAPI(t)
	const valid = `{"meter":"a","from":"2026-01-01T00:00:00Z","until":"2026-01-02T00:00:00Z","outcome":"contested",` +
		`"reasons":[{"id":"x","record":1}]}`
	for old, replacement := range map[string]string{"": "", `"meter":"a",`: "", `"a"`: "null", `"x"`: `"x","new":1`,
		"contested": "fine", ":1}": ":1.5}", "01T": "01 "} {
		var value any
		if err := json.Unmarshal([]byte(strings.Replace(valid, old, replacement, 1)), &value); err != nil {
			t.Fatal(err)
		}
		if problems := d.validate("", d.Components.Schemas["AssessedRange"], value); len(problems) != min(1, len(old)) {
			t.Errorf("with %q instead of %q: %q", replacement, old, problems)
		}
	}
}

var pathParameter = regexp.MustCompile(`\{(\w+)\}`)

// A ServeMux cannot list its patterns, so this test finds them in the package's source.
func TestOpenAPIHasExactlyTheServersRoutes(t *testing.T) {
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	registered := map[string]bool{}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(`\("((?:[A-Z]+ )?/[^"]*)", `).FindAllSubmatch(source, -1) {
			registered[string(match[1])] = true
		}
	}
	// The pages and the programs that they load are not part of the API.
	maps.DeleteFunc(registered, func(pattern string, _ bool) bool {
		return pattern == "GET /" || strings.HasPrefix(pattern, "GET /check") || strings.HasPrefix(pattern, "GET /charging/")
	})
	s, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	d, documented := readAPI(t), map[string]bool{}
	for path, operations := range d.Paths {
		for method, operation := range operations {
			method = strings.ToUpper(method)
			handler, pattern := s.inside.(*http.ServeMux).Handler(httptest.NewRequestWithContext(t.Context(), method,
				pathParameter.ReplaceAllString(path, "x"), nil))
			if documented[pattern] = true; pattern != method+" "+path && pattern != "GET /daily/{path...}" {
				t.Errorf("%s %s is documented, but is served by %q", method, path, pattern)
			}
			var used []string
			if cached, ok := handler.(*route); ok {
				used = slices.Sorted(slices.Values(cached.parameters))
			}
			if described := d.queryParameters(operation); !slices.Equal(used, described) {
				t.Errorf("%s uses the parameters %q, but is documented with %q", path, used, described)
			}
			for _, match := range pathParameter.FindAllStringSubmatch(path, -1) {
				if !d.hasParameter(operation, match[1], "path") {
					t.Errorf("%s does not describe %s", path, match[0])
				}
			}
		}
	}
	if !maps.Equal(registered, documented) {
		t.Errorf("the server has\n%q\nand openapi.yaml has\n%q", slices.Sorted(maps.Keys(registered)),
			slices.Sorted(maps.Keys(documented)))
	}
}

// queryParameters returns the sorted names of an operation's query parameters.
func (d *apiDocument) queryParameters(o apiOperation) (names []string) {
	for _, p := range o.Parameters {
		if p = d.Components.Parameters[refName(p.Ref)]; p.In == "query" {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (d *apiDocument) hasParameter(o apiOperation, name, in string) bool {
	return slices.ContainsFunc(o.Parameters, func(p apiParameter) bool {
		p = d.Components.Parameters[refName(p.Ref)]
		return p.Name == name && p.In == in
	})
}

// compare checks that a schema has the same properties and types as a Go type, including the optional fields that a
// sample response may lack.
func (d *apiDocument) compare(t *testing.T, at string, s *apiSchema, typ reflect.Type) {
	t.Helper()
	if typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	if s = d.resolve(s); s == nil {
		t.Errorf("%s is not documented", at)
		return
	}
	want := "integer"
	switch kind := typ.Kind(); {
	case typ == reflect.TypeFor[json.Number]():
		want = "number"
	case kind == reflect.String, typ == reflect.TypeFor[[]byte](), typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		want = "string"
	case kind == reflect.Bool:
		want = "boolean"
	case kind == reflect.Slice, kind == reflect.Array:
		want = "array"
		d.compare(t, at+"[]", s.Items, typ.Elem())
	case kind == reflect.Map:
		want = "object"
		d.compare(t, at+"{}", s.Additional, typ.Elem())
	case kind == reflect.Struct:
		want = "object"
		fields := 0
		for _, f := range reflect.VisibleFields(typ) {
			name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			if f.Anonymous || !f.IsExported() {
				continue
			}
			fields++
			d.compare(t, at+"."+name, s.Properties[name], f.Type)
			if options != "" && slices.Contains(s.Required, name) {
				t.Errorf("%s.%s is documented as required, but can be omitted", at, name)
			}
		}
		if fields != len(s.Properties) {
			t.Errorf("%s has %d fields, but %d are documented", at, fields, len(s.Properties))
		}
	}
	if s.Type != want {
		t.Errorf("%s is documented as %q, want %q", at, s.Type, want)
	}
}

func TestOpenAPISchemasMatchTheGoTypes(t *testing.T) {
	d := readAPI(t)
	for name, value := range map[string]any{
		"Error": refused{}, "Ledger": standing{}, "Events": securityEvents{}, "Canary": canary{},
		"ComputedDays": computed{}, "MeterRow": meterRow{}, "MeterPage": meterPage{}, "MeterDay": meterDay{},
		"Site": site{}, "Challenged": challengedDay{}, "Trends": trends{}, "BundleFiles": bundleFiles{},
		"StationProof": station.Proof{}, "DailyIndex": daily.Index{}, "DailyMonth": daily.Month{},
		"DailySummary": daily.Summary{}, "DailyMeter": daily.Meter{}, "DailyOutliers": daily.Outliers{},
		"DailyAssessments": daily.Assessments{}, "DailyInspections": daily.Inspections{}, "Current": comparison{},
	} {
		d.compare(t, name, d.Components.Schemas[name], reflect.TypeOf(value))
	}
}

// documentedSite returns a site with an eventful ledger and with daily files that the indexer wrote, and a notice code.
func documentedSite(t *testing.T) (*bench, notice.Code) {
	content, err := os.ReadFile("../../../../core/testdata/receipts/measurement.bundle")
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := receipt.ParseBundle(content)
	if err != nil {
		t.Fatal(err)
	}
	r, err := receipt.Parse(bundle.GetReceipt())
	if err != nil {
		t.Fatal(err)
	}
	ledger := ledgerUnder(t, state.RegisterSince)
	ledger.Do(func(n *statetest.Network) {
		n.Register("m-1")
		n.Register("m-2")
		n.Register("m-3")
		n.Register("m-4")
		n.Accept(n.Sign(n.Parameters("m-1", n.NowUnix*statetest.Second), statetest.Body()))
		wrong := n.Accept(n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter("m-1")), MeterId: "m-1",
			Action: recordv1.MeterAction_METER_ACTION_SEAL_BROKEN}, statetest.Body()))
		n.Accept(n.Sign(n.Correction("m-1", wrong), statetest.Body()))
		n.Accept(n.Sign(n.Doubt(record.SubjectMeter("m-1"), &recordv1.CaptureSpan{FromUnixNano: 1}), statetest.Body()))
	})
	s := siteOf(t, ledger, nil, func(_ int, replica *ledgertest.Replica) {
		replica.BundleRegisterProof = []byte("proof")
		replica.OnBundle = func(*ledgerv1.GetBundleRequest) ([]byte, error) { return content, nil }
	})
	s.daily = os.DirFS("testdata/daily")
	s.witnessFiles = stampFiles()
	return s, notice.Code{MeterID: r.Sample.MeterID, Counter: r.Sample.Counter,
		Check: notice.CheckOf(r.Message.GetSignature())}
}

func TestResponsesMatchOpenAPI(t *testing.T) {
	d := readAPI(t)
	s, code := documentedSite(t)
	succeeded := map[string]bool{}
	check := func(target, body string, status int) {
		t.Helper()
		method := http.MethodGet
		if body != "" {
			method = http.MethodPost
		}
		request := httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body))
		path := d.match(request.URL.Path)
		operation, found := d.Paths[path][strings.ToLower(method)]
		if !found {
			t.Errorf("%s %s is not documented", method, target)
			return
		}
		for name := range request.URL.Query() {
			if !d.hasParameter(operation, name, "query") {
				t.Errorf("%s: parameter %s is not documented", target, name)
			}
		}
		recorder := httptest.NewRecorder()
		s.ServeHTTP(recorder, request)
		if recorder.Code != status {
			t.Errorf("%s: status %d, want %d: %s", target, recorder.Code, status, recorder.Body)
			return
		}
		response := d.Components.Responses[refName(operation.Responses["default"].Ref)]
		if status == http.StatusOK {
			response, succeeded[path] = operation.Responses["200"], true
			if body != "" {
				d.checkBody(t, "request to "+target, operation.RequestBody, "application/json", strings.NewReader(body))
			}
		}
		d.checkBody(t, target, response, recorder.Header().Get("Content-Type"), recorder.Body)
	}
	for _, path := range []string{"openapi.yaml", "ledger", "events", "canaries", "computed", "trust", "checkpoint",
		"meters", "meters?q=km&light=doubt&page=1", "meters?q=nothing", "meters?page=9", "meters/m-1",
		"meters/m-1?at=2026-01-02T00:00:00Z&from=2026-01-01T00:00:00Z&until=2026-01-03T00:00:00Z", "meters/m-1/days",
		"sites", "sites?q=nothing&page=2", "days/2026-01-01/challenged", "trends?site=km+41",
		"trends?meter=m-1&weeks=1&until=2026-01-03", "trends/days.csv?meter=m-1", "trends/hours.csv?site=km+41"} {
		check("/api/"+path, "", http.StatusOK)
	}
	check("/api/bundle", fmt.Sprintf(`{"code":%q}`, code), http.StatusOK)
	check("/api/bundle", fmt.Sprintf(`{"code":%q,"register":true}`, code), http.StatusOK)
	check("/api/station", fmt.Sprintf(`{"key":%q}`, state.StationKeyDigest([]int64{7})), http.StatusOK)
	module, _ := s.supplyModule()
	check(module, "", http.StatusOK)
	check("/api/station", "{}", http.StatusBadRequest)
	check("/api/current", `{"sizes":[1,3]}`, http.StatusOK)
	check("/api/current", `{"sizes":[1],"code":"hello"}`, http.StatusBadRequest)
	for _, sizes := range []string{"[]", "[0]", "[-1]", "[1,2,3]"} {
		check("/api/current", `{"sizes":`+sizes+"}", http.StatusBadRequest)
	}
	check("/timestamps/index", "", http.StatusOK)
	check("/timestamps/000001-1.tsr", "", http.StatusOK)
	check("/timestamps/000009.txt", "", http.StatusNotFound)
	check("/api/instruments", "", http.StatusOK)
	check("/api/meters/absent", "", http.StatusNotFound)
	check("/daily/days/2020-01-01/summary.json", "", http.StatusNotFound)
	if err := fs.WalkDir(s.daily, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			check("/daily/"+name, "", http.StatusOK)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	for path := range d.Paths {
		if !succeeded[path] {
			t.Errorf("no successful response of %s was checked", path)
		}
	}

	s.daily, s.fresh = fstest.MapFS{}, newFresh()
	for _, path := range []string{"/daily/index.json", "/daily/counterproofs/index.json", "/api/computed",
		"/api/meters/m-1/days", "/api/trends?meter=m-1"} {
		check(path, "", http.StatusOK)
	}
	s.daily = fstest.MapFS{daily.IndexPath: {Data: []byte("damaged")}}
	check("/api/trends?meter=m-2", "", http.StatusServiceUnavailable)
}

// match returns the documented path for a URL path. A path without parameters takes precedence.
func (d *apiDocument) match(urlPath string) string {
	if d.Paths[urlPath] != nil {
		return urlPath
	}
	for path := range d.Paths {
		if regexp.MustCompile("^" + pathParameter.ReplaceAllString(path, "[^/]+") + "$").MatchString(urlPath) {
			return path
		}
	}
	return ""
}

func (d *apiDocument) checkBody(t *testing.T, at string, documented apiBody, contentType string, body io.Reader) {
	t.Helper()
	mediaType, _, err := mime.ParseMediaType(contentType)
	content, found := documented.Content[mediaType]
	if err != nil || !found {
		t.Errorf("%s: content type %q is not documented", at, contentType)
	}
	if mediaType != "application/json" {
		return
	}
	var value any
	if err := json.NewDecoder(body).Decode(&value); err != nil {
		t.Errorf("%s: %v", at, err)
	}
	for _, problem := range d.validate(at+"#", content.Schema, value) {
		t.Error(problem)
	}
}
