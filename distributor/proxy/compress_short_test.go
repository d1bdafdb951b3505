package proxy

import (
	"bytes"
	"net/http"
	"strconv"
	"testing"
)

// Short responses share one encoder. They keep the preferred coding and their own content, even if more of them are in progress than a loop
// has encoders.
func TestShortResponsesNeedNoEncoderOfTheirOwn(t *testing.T) {
	const responses = 80
	text := words(compressPiece + responses)
	content := func(i int) []byte { return text[i:][:compressPiece-i*700] }
	proceed := make(chan struct{})
	server := func(w http.ResponseWriter, r *http.Request) {
		i, _ := strconv.Atoi(r.Header.Get("X-Index"))
		b := content(i)
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("Content-Length", strconv.Itoa(len(b)))
		_, _ = w.Write(b[:2000])
		w.(http.Flusher).Flush()
		select {
		case <-proceed:
			_, _ = w.Write(b[2000:])
		case <-r.Context().Done():
		}
	}
	eachProtocol(t, ", compression: true", "", "{path: /h1, pool: h1}, {pool: h2}", server, func(t *testing.T, c *http.Client, url string) {
		var all []*http.Response
		for i := range responses {
			all = append(all, request(t, c, "GET", url+"/a", "Accept-Encoding: zstd, gzip", "X-Index: "+strconv.Itoa(i)))
		}
		for range responses {
			proceed <- struct{}{}
		}
		for i, res := range all {
			if got := res.Header.Get("Content-Encoding"); got != "zstd" {
				t.Fatalf("response %d has the coding %q, want zstd", i, got)
			}
			if got := decoded(t, res); !bytes.Equal(got, content(i)) {
				t.Fatalf("response %d has other content: %d bytes, want %d", i, len(got), len(content(i)))
			}
		}
	})
}
