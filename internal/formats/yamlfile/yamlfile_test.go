package yamlfile

import (
	"testing"

	"go.yaml.in/yaml/v3"
)

func countNodes(node *yaml.Node) int {
	nodes := 1
	for _, child := range node.Content {
		nodes += countNodes(child)
	}
	return nodes
}

// The count that Parse makes beforehand must bound the tree that the library builds.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		"", "a: 1\nb:\n- c\n-\n", `["a":b,"c":d]`, "{a,b,c}", "? a\n? b", "- - - a", "-\u0085-\u0085-\u0085-", "&a [*a]",
		"a: &a {b: c}\nd: {<<: *a}", "\"a\n#\": [b]", "[?a,?b,?c]",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		document, err := Parse([]byte(text))
		if err != nil {
			return
		}
		const root = 2 // the document and its value
		if nodes, items := countNodes(document), countItems([]byte(text)); nodes > root+3*items {
			t.Errorf("%q has %d nodes, but counts as %d items", text, nodes, items)
		}
	})
}
