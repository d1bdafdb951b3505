package accesslog

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestTimestampsEqualTheirLayouts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		at := time.Unix(r.Int64N(1<<32), r.Int64N(1e9)).In(time.FixedZone("", (r.IntN(105)-48)*15*60))
		if got, want := string(appendCommonTime(nil, at)), at.Format("02/Jan/2006:15:04:05 -0700"); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
		if got, want := string(appendUTCTime(nil, at)), at.UTC().Format("2006-01-02T15:04:05.000000Z07:00"); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}
