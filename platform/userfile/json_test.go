package userfile

import (
	"strings"
	"testing"
)

func TestJSONNamesTheLine(t *testing.T) {
	type entry struct {
		Name  string `json:"name"`
		Scale int    `json:"scale"`
	}
	type file struct {
		Values []entry `json:"values"`
	}
	var got file
	if err := JSON([]byte("{\"values\": [\n  {\"name\": \"mass\", \"scale\": -3}]}\n"), &got); err != nil || len(got.Values) != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	for text, want := range map[string]string{
		"": "empty", "{\"values\": [": "something is missing",
		"{\"values\": [\n  {\"name\": \"mass\",}\n]}": "line 2 is not JSON",
		"{\"values\": [\n\n  {\"scale\": \"-3\"}]}":   "line 3: values.0.scale: found string, want a whole number",
		"{\"values\": [{\n\"scale\": 0.5}]}":          "line 2: values.0.scale: found number 0.5, want a whole number",
		"{\"values\": [{\"name\": 3}]}": "line 1: values.0.name: found number, want a text " +
			"in quotation marks",
		"{\"values\": {}}":                       "line 1: values: found object, want a list",
		"{\"values\": [{\"unti\": \"kg\"}]}":     `unknown field "unti"`,
		`{"values": [{"scale": 1, "scale": 2}]}`: `line 1: "scale" is given twice`,
		"{\"values\": [{}],\n\"Values\": []}":    `line 2: "Values" is given twice`,
		"{} {}":                                  "more data",
		"{}}":                                    "more data",
		"```json\n{}\n```":                       "line 1 is not JSON",
	} {
		err := JSON([]byte(text), new(file))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, want %q", text, err, want)
		}
	}
}

func FuzzJSON(f *testing.F) {
	f.Add(`{"a": [1, {"b": null}], "c": {}}`)
	f.Fuzz(func(t *testing.T, value string) {
		if JSON([]byte(value), new(any)) == nil && JSON([]byte(`{"k":`+value+`,"K":0}`), new(any)) == nil {
			t.Errorf("a key that is repeated after %q is accepted", value)
		}
	})
}
