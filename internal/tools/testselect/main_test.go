package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestPlan(t *testing.T) {
	root, files := t.TempDir(), fstest.MapFS{}
	for name, content := range map[string]string{
		"go.mod": "",
		"a/a_test.go": "package a\nfunc TestMain() { size() }\nfunc size() { testing.Short() }\nfunc (w) start() { size() }\n" +
			"//test:soak -n 5\nfunc TestA() { x.start() }\n//test:heavy\n//test:soak\nfunc TestSame() {}",
		"a/kernel_test.go":     "//go:build kernel\n\npackage a\nfunc TestKernel() {}",
		"a/soak_test.go":       "//go:build kernel && soak\n\npackage a\nfunc TestSoak() {}",
		"a/testdata/x_test.go": "not Go",
		"b/b_test.go":          "package b\nfunc TestSame() {}",
		"b/norace_test.go":     "//go:build !race\n\n//test:first\n\npackage b\nfunc FuzzB() {}",
		"m/go.mod":             "",
		"m/c/c_test.go":        "package c\nfunc Example() {}",
	} {
		files[name] = &fstest.MapFile{Data: []byte(content)}
	}
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		selector, flags string
		want            []string
	}{
		{"all", "", []string{".: ./b ./a -skip=^()$", "./m: ./m/c -skip=^()$"}},
		{"more", "", []string{".: ./a -run=^(TestA)$"}},
		{"!heavy !module", "-race", []string{".: ./b -skip=^()$ -race", ".: ./a -run=^(TestA)$ -race"}},
		{"soak", "-v", []string{".: ./a -run=^(TestA)$ -v -n 5", ".: ./a -run=^(TestSame)$ -v"}},
		{"kernel", "-tags kernel", []string{".: ./a -run=^(TestKernel)$ -tags kernel"}},
		{"kernel", "-tags kernel,soak", []string{".: ./a -run=^(TestKernel|TestSoak)$ -tags kernel,soak"}},
		{"kernel", "", nil},
	} {
		commands, err := plan(root, tc.selector, strings.Fields("go test "+tc.flags))
		var got []string
		for _, cmd := range commands {
			got = append(got, strings.ReplaceAll(cmd.Dir+": "+strings.Join(cmd.Args[2:], " "), root, "."))
		}
		if !slices.Equal(got, tc.want) || (err != nil) != (tc.want == nil) {
			t.Errorf("%s %s: got %q, %v; want %q", tc.selector, tc.flags, got, err, tc.want)
		}
	}
}
