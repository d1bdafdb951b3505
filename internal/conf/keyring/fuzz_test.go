package keyring

import (
	"bytes"
	"encoding/base64"
	"slices"
	"testing"
)

// A file that is accepted has valid keys, which are the same when they are encoded and read again.
func FuzzKeyFile(f *testing.F) {
	key := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{1}, 32))
	f.Add([]byte("# keys\n" + key + "\nAAAAAAAAAAAAAAAAAAAAAA==\n"))
	f.Add([]byte("\ufeff" + key + "\r\n"))
	f.Add([]byte(key + "\n" + key))
	f.Fuzz(func(t *testing.T, content []byte) {
		keys, err := parseFile(content)
		if err != nil {
			return
		}
		var text []byte
		for _, k := range keys {
			text = append(base64.StdEncoding.AppendEncode(text, k), '\n')
		}
		if again, err := parseFile(text); err != nil || len(keys) > MaxKeys || !slices.EqualFunc(keys, again, bytes.Equal) {
			t.Errorf("%x is read again as %x: %v", keys, again, err)
		}
	})
}
