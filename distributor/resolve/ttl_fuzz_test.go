package resolve

import (
	"slices"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// The TTL of a well-formed response is the lowest of its answers.
func FuzzTTL(f *testing.F) {
	const header, answer = "\x00\x01\x81\x80\x00\x00\x00\x02\x00\x00\x00\x00", "\x01a\x00\x00\x01\x00\x01\x00\x00\x00"
	f.Add([]byte(header + answer + "\x3c\x00\x04\x0a\x00\x00\x01" + answer + "\x05\x00\x04\x0a\x00\x00\x02"))
	f.Fuzz(func(t *testing.T, response []byte) {
		var got ttls
		got.read(response)
		var m dnsmessage.Message
		if m.Unpack(response) != nil || len(m.Answers) == 0 {
			return
		}
		var all []time.Duration
		for _, a := range m.Answers {
			all = append(all, time.Duration(a.Header.TTL)*time.Second)
		}
		if least, _ := got.get(); least != slices.Min(all) {
			t.Errorf("the lowest of %v is %v", all, least)
		}
	})
}
