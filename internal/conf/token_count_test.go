package conf

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/goccy/go-yaml/parser"
)

// countBoth returns the tokens of a text according to the counter and to the library; ok is false if the library rejects the text.
func countBoth(text string) (counted, scanned int, ok bool) {
	c := tokenCounter{text: []byte(text), parent: -1}
	for c.offset < len(text) {
		c.next()
	}
	tokens, err := scan(text, MaxWords)
	if err == nil {
		_, err = parser.Parse(tokens, 0)
	}
	return c.tokens, len(tokens), err == nil
}

func TestTokenCount(t *testing.T) {
	const signs = `[a, {b: "c"}], - d: 'e`
	for text, missed := range map[string]int{
		"a: b\nc:\n- d\n- e: f\n  g: [h, {i: j}]\n":                 0,
		`{"a":"b","c":[1,true,{"d":null}]}`:                         0,
		"{a: [10.0.0.1:80, fd00::1, http://h/a#b]}":                 0,
		"a: b # " + signs + "\n# " + signs + "\nc: d":               0,
		"a: '" + strings.ReplaceAll(signs, "'", "''") + "'\nc: d":   0,
		`a: "\", [b], \\"` + "\nc: \"d,\n  - e: f\"\ng: h":          0,
		"a: it's [b, c], {d} - \"e\nf: g":                           0,
		"a: b,\n  [c, d]\n\n  'e\nf: g":                             0,
		"a: [b\n  c, d]":                                            0,
		"a: |\n  " + signs + "\n\n  " + signs + "\nb: c":            1,
		"- a: >-\n    " + signs + "\n  b: c\n- |\n " + signs + "\n": 2,
		"a: &x \"[b, c]\"\nd: *x\ne: !!str '[f, g]'":                2,
		"{a:1,b:2}":                    4,
		`{"a" :"}{", "b" :["[c, d]"]}`: 0,
		`{a:"}{", 'b':'}{, c'}`:        0,
		"{a:\"b}\n{c\"}":               0,
	} {
		if counted, scanned, ok := countBoth(text); !ok || scanned-counted != missed {
			t.Errorf("%q: counted %d of %d tokens, want %d fewer; valid: %v", text, counted, scanned, missed, ok)
		}
		if err := checkTokenCount([]byte(text), MaxWords); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestTokenCountOfShippedFiles(t *testing.T) {
	files := 0
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".yaml" || strings.Contains(path, "chart") {
			return err
		}
		text, err := os.ReadFile(path)
		if counted, scanned, ok := countBoth(string(text)); ok {
			files++
			if counted > scanned || counted < scanned*3/4 {
				t.Errorf("%s: counted %d of %d tokens", path, counted, scanned)
			}
		}
		return err
	})
	if err != nil || files == 0 {
		t.Fatalf("%d files, %v", files, err)
	}
}

func TestTooManyTokensAreRejectedBeforeTheyAreScanned(t *testing.T) {
	const tooMany = "the document has more than 4194304 values, keys and signs"
	for name, tc := range map[string]struct{ in, want string }{
		"block":      {strings.Repeat("- a: b\n", 1<<20+1), "1048577:1: " + tooMany},
		"one line":   {"[" + strings.Repeat(`{"aa":"bb"},`, 700_000), "1:8388608: " + tooMany},
		"a JSON log": {strings.Repeat(`{"level":"info","msg":"hello"}`+"\n", 50_000), "2:1: " + oneDocument},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := read(tc.in)
		runtime.ReadMemStats(&after)
		if err == nil || err.Error() != "f.yaml:"+tc.want {
			t.Errorf("%s:\n got %v\nwant %s", name, err, tc.want)
		}
		if took := after.TotalAlloc - before.TotalAlloc; took > 10*uint64(len(tc.in)) {
			t.Errorf("%s: %d MiB of memory for %d MiB", name, took>>20, len(tc.in)>>20)
		}
	}
}
