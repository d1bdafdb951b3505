package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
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
	for _, want := range []string{"", "a", "größte Seite: 𝕏 \ufffd\r\nzweite\n", strings.Repeat("ü𝕏\ufffd\n", 5000)} {
		for name, in := range map[string][]byte{
			"UTF-8":                 []byte(want),
			"UTF-8 with a mark":     []byte("\xef\xbb\xbf" + want),
			"UTF-16, little endian": encoded(want, binary.LittleEndian),
			"UTF-16, big endian":    encoded(want, binary.BigEndian),
		} {
			if got, err := Decode(in); err != nil || string(got) != want || string(DecodeAny(in)) != want {
				t.Errorf("%s: %.40q, %v", name, got, err)
			}
			if got, err := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(in)))); err != nil || string(got) != want {
				t.Errorf("%s, as a stream: %.40q, %v", name, got, err)
			}
		}
	}
}

func TestDamagedText(t *testing.T) {
	const zero, half = "has a zero byte", "has half a character of UTF-16"
	for name, tc := range map[string]struct {
		in, want     string
		line, column int
	}{
		"UTF-16 without a mark":  {"a\x00b\x00\n\x00", zero, 1, 2},
		"UTF-32":                 {"\xff\xfe\x00\x00a\x00\x00\x00", zero, 1, 1},
		"zeros after a crash":    {strings.Repeat("a\n", 5000) + "b\x00\x00\x00", zero, 5001, 2},
		"zeros after UTF-16":     {"\xff\xfea\x00\n\x00\x00\x00", zero, 2, 1},
		"odd length":             {"\xff\xfea\x00\n\x00b", half, 2, 1},
		"odd length, big endian": {"\xfe\xff\x00a\x00", half, 1, 2},
		"first surrogate alone":  {"\xff\xfea\x00\x00\xd8b\x00", half, 1, 2},
		"second surrogate alone": {"\xff\xfea\x00\x00\xdc\x00\xdc", half, 1, 2},
		"cut within a pair":      {"\xff\xfea\x00\x00\xd8", half, 1, 2},
		"after a real U+FFFD":    {string(encoded("𝕏\ufffd\n", binary.BigEndian)) + "\xff", half, 2, 1},
	} {
		for _, decode := range []func([]byte) ([]byte, error){Decode, DecodeLenient} {
			_, err := decode([]byte(tc.in))
			e, ok := errors.AsType[*Error](err)
			if !ok || !strings.HasPrefix(e.Message, tc.want) || [2]int{e.Line, e.Column} != [2]int{tc.line, tc.column} {
				t.Errorf("%s: got %#v, want %d:%d: %s", name, err, tc.line, tc.column, tc.want)
			}
		}
		if got := DecodeAny([]byte(tc.in)); string(got) != tc.in {
			t.Errorf("%s: as a key, it became %.40q", name, got)
		}
	}
}

func TestOtherCharacterSets(t *testing.T) {
	for name, tc := range map[string]struct {
		in           string
		line, column int
	}{
		"Latin-1":              {"a\nüb: gr\xfcn", 2, 7},
		"Latin-1 after a mark": {"\xef\xbb\xbfa\xff", 1, 2},
		"GBK":                  {"# \xd6\xd0\xce\xc4\n", 1, 3},
		"cut within UTF-8":     {"a\n\xc3", 2, 1},
		"in a long file":       {strings.Repeat("ü\n", 5000) + "\x93\n", 5001, 1},
	} {
		_, err := Decode([]byte(tc.in))
		want := Error{tc.line, tc.column, "is not UTF-8: save the file as UTF-8"}
		if e, ok := errors.AsType[*Error](err); !ok || *e != want {
			t.Errorf("%s: got %#v, want %#v", name, err, want)
		}
		if got, err := DecodeLenient([]byte(tc.in)); err != nil || string(got) != strings.TrimPrefix(tc.in, "\ufeff") {
			t.Errorf("%s: became %.40q, %v", name, got, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xef\xbb\xbfa\r\n"))
	f.Add(encoded("a𝕏\ufffd\n", binary.LittleEndian))
	f.Fuzz(func(t *testing.T, in []byte) {
		got, err := Decode(in)
		if err != nil {
			if kept := DecodeAny(in); !bytes.HasSuffix(in, kept) || len(kept) < len(in)-len("\ufeff") {
				t.Errorf("%q became %q, with %v", in, kept, err)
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
