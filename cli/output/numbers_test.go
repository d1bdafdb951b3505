package output

import (
	"testing"
	"time"
)

func TestSpans(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0s", 1234567: "1ms", 999 * time.Millisecond: "999ms", time.Second: "1s", 1500 * time.Millisecond: "2s", 59*time.Minute + 59*time.Second: "59m59s",
		time.Hour: "1h00m", 47*time.Hour + 59*time.Minute + 59*time.Second: "47h59m", 48 * time.Hour: "2d00h", 100*24*time.Hour + 5*time.Hour: "100d05h",
		-1500 * time.Millisecond: "-1.5s", // another node's clock
	} {
		if got := Ago(d); got != want {
			t.Errorf("ago(%d): %s, want %s", d, got, want)
		}
	}
	for s, want := range map[float64]string{0: "0s", 0.4: "400ms", 0.28714: "287ms", 3: "3s", 90.5: "1m30.5s"} {
		if got := Seconds(s); got != want {
			t.Errorf("seconds(%v): %s, want %s", s, got, want)
		}
	}
}
