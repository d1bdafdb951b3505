package distconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestCompression(t *testing.T) {
	for text, want := range map[string]string{
		"true":                      "text/html APPLICATION/JSON; image/svg+xml",
		"false":                     "",
		"{algorithms: [gzip]}":      "text/html APPLICATION/JSON; image/svg+xml",
		"{types: [text/*, a/b]}":    "text/html text/event-stream a/b",
		"{types: '*/*'}":            "text/html APPLICATION/JSON; text/event-stream a/b image/svg+xml",
		"{types: []}":               "",
		"{types: text}":             `error f:1:65: listeners[0] ("80"): compression: types: "text" is not a content type such as text/html, text/* or */*`,
		"{types: [image/png]}":      "error image/png is already compressed",
		"{types: application/grpc}": "error application/grpc is already compressed",
		"{algorithms: br}":          `error algorithms: "br" is not one of: zstd, gzip`,
		"{algorithms: []}":          "error must contain zstd, gzip or both",
		"{min_size: -1}":            "error must be between 0 and 1073741824",
	} {
		f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80, compression: "+text+"}]\nroutes: [{answer: 404}]"))
		var got []string
		if err != nil {
			got = []string{"error", err.Error()}
		} else if c := f.Listeners[0].Compression; c != nil {
			for _, t := range []string{"text/html", "APPLICATION/JSON;", "text/event-stream", "a/b", "image/png", "image/svg+xml", "font/woff2", "application/grpc+proto"} {
				if c.Fits([]byte(t)) {
					got = append(got, t)
				}
			}
		}
		if s := strings.Join(got, " "); s != want && (err == nil || !strings.Contains(s, strings.TrimPrefix(want, "error "))) {
			t.Errorf("%s: got %s, want %s", text, s, want)
		}
	}
	_, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80, protocol: tcp, compression: true}]\nroutes: [{answer: 404, compression: true}]"))
	for _, want := range []string{"compression: requires protocol http or https, not tcp", "compression: requires a route with pool"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
