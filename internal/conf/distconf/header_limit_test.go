package distconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestHeaderLimit(t *testing.T) {
	for keys, want := range map[string]string{
		"header_limit: 16k": "{16384 1 256}",
		"header_limit: {size: 8KiB, buffers: 4, fields: 9}": "{8192 4 9}",
		"header_limit: 255":               "must be a size from 256 bytes to 64 KiB",
		"header_limit: 65k":               "must be a size from 256 bytes to 64 KiB",
		"header_limit: {fields: 9}":       "size: is required",
		"header_limit: 1k, protocol: tcp": "requires protocol http or https",
	} {
		f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80, "+keys+"}]\nroutes: [{pool: a}]\n"+
			"pools: [{name: a, port: 80, real_servers: [10.0.0.1]}]"))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(*f.Listeners[0].HeaderLimit)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", keys, got, want)
		}
	}
}
