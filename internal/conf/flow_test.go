package conf

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goccy/go-yaml/ast"
)

const flowDocument = "# a: b\n# {\"c\": 1}\n{\"vips\": [\"10.0.0.1\",\"fd00::1\"],\n \"services\": [\n" +
	`  {"name":"a: #b","port":80,"on":true,"checks":[{"uri":""}],"health":{},"servers": &IPv4 [{"weight":0}] },` + "\n" +
	`  {"name":"b","servers": *IPv4 }]}` + "\n"

// describeTree returns everything that decoding can observe.
func describeTree(n ast.Node) string {
	out := fmt.Sprintf("%s %q %v(", n.Type(), strings.TrimSpace(n.GetToken().Value), posOf(n.GetToken()))
	switch x := n.(type) {
	case *ast.MappingNode:
		for _, v := range x.Values {
			out += describeTree(v.Key) + describeTree(v.Value)
		}
	case *ast.SequenceNode:
		for _, v := range x.Values {
			out += describeTree(v)
		}
	case *ast.AnchorNode:
		out += x.Name.GetToken().Value + describeTree(x.Value)
	case *ast.AliasNode:
		out += x.Value.GetToken().Value
	case ast.ScalarNode:
		out += fmt.Sprintf("%#v", x.GetValue())
	}
	return out + ")\n"
}

func compareWithLibrary(t *testing.T, text string) (supported bool) {
	t.Helper()
	got := flowTree([]byte(text))
	if got == nil {
		return false
	}
	want, err := Tree([]byte(text))
	if err != nil {
		t.Fatalf("%q is accepted, but the library returns: %v", text, err)
	}
	if describeTree(got) != describeTree(want) {
		t.Fatalf("%q: got\n%s\nwant\n%s", text, describeTree(got), describeTree(want))
	}
	return true
}

// Each document that differs from a supported one in a single character is either left to the library, or has the same tree.
func TestFlowTreeEqualsTheLibrary(t *testing.T) {
	if !compareWithLibrary(t, flowDocument) {
		t.Fatal("the document is not supported")
	}
	for i := range flowDocument {
		for c := range strings.SplitSeq(" \n\",:[]{}&*#01a-\\", "") {
			compareWithLibrary(t, flowDocument[:i]+c+flowDocument[i:])
		}
		compareWithLibrary(t, flowDocument[:i]+flowDocument[i+1:])
		compareWithLibrary(t, flowDocument[:i])
	}
	for _, text := range []string{`{"a":1,"a":2}`, `{"a":` + strings.Repeat("[", 20) + strings.Repeat("]", 20) + "}"} {
		if flowTree([]byte(text)) != nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func FuzzFlowTree(f *testing.F) {
	f.Add(flowDocument)
	f.Add("{\"a\":1 \n}")
	f.Add("{\"a\":[true  \n]}")
	f.Add("{\"a\":&x [1],\"b\":*x  \n}")
	f.Fuzz(func(t *testing.T, text string) { compareWithLibrary(t, text) })
}
