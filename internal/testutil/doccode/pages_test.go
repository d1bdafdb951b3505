package doccode

import (
	"reflect"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestRead(t *testing.T) {
	path := filetest.Temp(t, "page.md", "# Title\n\nText:\n\n"+
		"    client --> router\n\n"+
		"Then, to\nmake it:\n\n"+
		"    make demo     # a lab\n    build/drover lab run \\\n        examples/x\n\n"+
		"```sh\n$ sudo make install\nthe output of it\n```\n\n"+
		"1. On each host:\n\n"+
		"        # /etc/drover/a.yaml\n        director: {interface: eth0}\n        cluster:\n          name: a\n\n        vips: []\n\n"+
		"        # b.yaml\n        # a comment\n        vips: []\n\n"+
		"        drover apply -f b.yaml\n        drover status\n\n"+
		"   ```yaml\n   # b.yaml\n   pool: web\n   ```\n")
	got, err := Read(path)
	if err != nil {
		t.Fatal(err)
	}
	want := &Code{
		Files: []File{
			{"/etc/drover/a.yaml", "director: {interface: eth0}\ncluster:\n  name: a\n\nvips: []\n"},
			{"b.yaml", "# a comment\nvips: []\n"}, {"b.yaml", "pool: web\n"},
		},
		Commands: []string{"make demo", "build/drover lab run examples/x", "sudo make install", "drover apply -f b.yaml", "drover status"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if b := got.Named("b.yaml"); len(b) != 2 {
		t.Errorf("got %q", b)
	}
}
