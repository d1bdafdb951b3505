package ipvs

import (
	"io"
	"strings"
	"testing"
)

func TestPageReaderStopsAfterAShortPage(t *testing.T) {
	const buffer = 8192
	for _, c := range []struct {
		reads []int // the sizes that the file returns
		want  int
	}{
		{[]int{100, 1}, 100},
		{[]int{4000, 3600, 100, 1}, 7700},
		{[]int{buffer, 100, 4000, 100, 1}, buffer + 4200}, // a page that exceeds the buffer
	} {
		var parts []io.Reader
		for _, n := range c.reads {
			parts = append(parts, strings.NewReader(strings.Repeat("x", n)))
		}
		got, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, &pageReader{file: io.MultiReader(parts...)}, make([]byte, buffer))
		if int(got) != c.want || err != nil {
			t.Errorf("%v: read %d bytes, want %d: %v", c.reads, got, c.want, err)
		}
	}
}
