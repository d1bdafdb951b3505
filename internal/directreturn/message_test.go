package directreturn

import (
	"bytes"
	"reflect"
	"testing"
)

func TestPackAndUnpack(t *testing.T) {
	var want, got []Message
	for i := range uint64(20) {
		want = append(want, Message{Progress, Timeout, i, i << 40, i + 1, 7, bytes.Repeat([]byte{byte(i)}, int(i))})
	}
	for packet, n := range Pack(want, 150) {
		list := Unpack(bytes.Clone(packet))
		if len(packet) > 150 || len(list) != n || len(Unpack(packet[:len(packet)-1])) != n-1 {
			t.Errorf("a packet of %d bytes has %d messages, want %d, and one less if it is truncated", len(packet), len(list), n)
		}
		got = append(got, list...)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestReasonOfLaterVersion(t *testing.T) {
	if got := Unpack((&Message{Kind: Answer, Reason: 200}).append(nil))[0].Reason; got != Unknown {
		t.Errorf("got %d, want Unknown", got)
	}
}
