package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

// encoded is s in UTF-16 with a byte-order mark.
func encoded(s string, order binary.AppendByteOrder) []byte {
	out := order.AppendUint16(nil, 0xfeff)
	for _, u := range utf16.Encode([]rune(s)) {
		out = order.AppendUint16(out, u)
	}
	return out
}

func TestTheSameTextHoweverItIsSaved(t *testing.T) {
	const want = "größte Seite: 𝕏\r\nzweite\n"
	for name, in := range map[string][]byte{
		"UTF-8":                  []byte(want),
		"UTF-8 with a mark":      []byte("\xef\xbb\xbf" + want),
		"UTF-16, little endian":  encoded(want, binary.LittleEndian),
		"UTF-16, big endian":     encoded(want, binary.BigEndian),
		"empty, but for its own": encoded("", binary.BigEndian),
	} {
		got, err := Decode(in)
		if err != nil || string(got) != want && len(in) > 2 {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestNoText(t *testing.T) {
	for _, tc := range []struct {
		in, want string
		column   int
	}{
		{"a\nüb: gr\xfcn", "line 2: is not UTF-8 (byte 0xfc, in Latin-1 ü): save the file as UTF-8", 7},
		{"\xef\xbb\xbfa\xff", "line 1: is not UTF-8 (byte 0xff, in Latin-1 ÿ): save the file as UTF-8", 2},
		{"a\x93b", "line 1: is not UTF-8 (byte 0x93): save the file as UTF-8", 2},
		{"a\x00b\x00\n\x00", "line 1: has a zero byte, so it is not text: save the file as UTF-8", 2},
		{"\xff\xfea\x00\n\x00b", "line 2: ends within a character of UTF-16: the file is cut off", 1},
		{"\xff\xfea\x00\x00\xd8b\x00", "line 1: has half a character of UTF-16: save the file as UTF-8", 2},
		{"\xff\xfea\x00\x00\xd8", "line 1: has half a character of UTF-16: save the file as UTF-8", 2},
		{"\xff\xfe\x00\x00a\x00\x00\x00", "line 1: has a zero character, so it is not text: save the file as UTF-8", 1},
	} {
		got, err := Decode([]byte(tc.in))
		var e *Error
		if !errors.As(err, &e) || err.Error() != tc.want || e.Column != tc.column || string(got) != tc.in {
			t.Errorf("%q:\n got %v in column %+v\nwant %s in column %d", tc.in, err, e, tc.want, tc.column)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xef\xbb\xbfa\r\n"))
	f.Add(encoded("a𝕏\n", binary.LittleEndian))
	f.Fuzz(func(t *testing.T, in []byte) {
		got, err := Decode(in)
		if err != nil {
			if !bytes.Equal(got, in) {
				t.Errorf("%q became %q, with %v", in, got, err)
			}
			return
		}
		if !utf8.Valid(got) || bytes.IndexByte(got, 0) >= 0 {
			t.Errorf("%q became %q", in, got)
		}
		if again, err := Decode(encoded(string(got), binary.BigEndian)); err != nil || !bytes.Equal(again, got) {
			t.Errorf("%q in UTF-16 became %q, %v", got, again, err)
		}
	})
}
