package load

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const statFile = `cpu  %d 0 100 %d 0 0 0 0 0 0
cpu0 1 2 3 4 5
cpu1 1 2 3 4 5
intr 1 2 3
procs_running %d
`

// host is a directory that replaces /proc.
type host struct {
	dir string
	t   *testing.T
}

func (h *host) write(name, text string) {
	h.t.Helper()
	filetest.Write(h.t, filepath.Join(h.dir, name), text)
}

func TestKernel(t *testing.T) {
	at := func(s float64) time.Time { return time.Unix(1000, 0).Add(time.Duration(s * float64(time.Second))) }
	for _, source := range []agentconf.LoadSource{agentconf.LoadCPU, agentconf.LoadPressure, agentconf.LoadRunQueue} {
		h := &host{t.TempDir(), t}
		m := &Meter{c: &agentconf.LoadConfig{Source: source, Interval: time.Second, Timeout: time.Second, Full: 1}, proc: h.dir}
		var out []string
		measure := func(s float64) {
			n, err := m.Measure(t.Context(), at(s))
			switch {
			case errors.Is(err, ErrSoon):
				out = append(out, "soon")
			case err != nil:
				out = append(out, "error")
			default:
				out = append(out, fmt.Sprintf("%.2f", n))
			}
		}
		measure(0) // nothing is there
		h.write("stat", fmt.Sprintf(statFile, 100, 1000, 1))
		h.write("pressure/cpu", "some avg10=0.00 avg60=0.00 avg300=0.00 total=5000000\nfull avg10=0.00 total=0\n")
		measure(1) // the first
		measure(1.01)
		h.write("stat", fmt.Sprintf(statFile, 150, 1150, 3)) // 50 of 200 ticks used, two tasks besides this one
		h.write("pressure/cpu", "some avg10=0.00 total=5250000\n")
		measure(2) // a quarter of a second waited
		h.write("stat", fmt.Sprintf(statFile, 350, 1150, 7))
		h.write("pressure/cpu", "some avg10=0.00 total=8000000\n")
		measure(3) // all used; more waiting than time: at most 1
		h.write("stat", fmt.Sprintf(statFile, 350, 1140, 7))
		measure(4) // the times went back
		if err := os.RemoveAll(filepath.Join(h.dir, "pressure")); err != nil {
			t.Fatal(err)
		}
		h.write("stat", fmt.Sprintf(statFile, 450, 1240, 4)) // half used, three tasks for two processors
		measure(5)
		want := map[agentconf.LoadSource]string{
			agentconf.LoadCPU:      "error soon soon 0.50 2.00 soon 1.00",
			agentconf.LoadPressure: "error soon soon 0.25 1.00 0.00 error",
			agentconf.LoadRunQueue: "error soon soon 1.00 3.00 3.00 1.50",
		}[source]
		if got := strings.Join(out, " "); got != want {
			t.Errorf("%s\n got %s\nwant %s", source, got, want)
		}
	}
}

// On this host, whatever it has, there is a load.
func TestRealHost(t *testing.T) {
	for _, source := range []agentconf.LoadSource{agentconf.LoadCPU, agentconf.LoadRunQueue} {
		m := New(&agentconf.LoadConfig{Source: source, Interval: time.Second, Timeout: time.Second, Full: 1})
		n, err := m.Measure(t.Context(), time.Now().Add(time.Second))
		if errors.Is(err, ErrSoon) { // no tick has passed
			continue
		}
		if err != nil || n < 0 || n > 1000 {
			t.Errorf("%s: %v, %v", source, n, err)
		}
	}
}

func TestScript(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ script, want string }{
		{"echo 25", "0.5"},
		{"echo ' 5.5 '; echo more", "0.11"},
		{"echo 1e400", `"1e400" is not a number of at least 0`},
		{"echo NaN", `"NaN" is not a number of at least 0`},
		{"echo -1", `"-1" is not a number of at least 0`},
		{"true", `"" is not a number of at least 0`},
		{"echo no; exit 3", "the script failed with exit status 3: no"},
		{"echo 1; sleep 60 & wait", "no answer within 300ms"},
	} {
		m := New(&agentconf.LoadConfig{Source: agentconf.LoadScript, Command: []string{"/bin/sh", "-c", c.script}, User: me.Username,
			Full: 50, Interval: time.Second, Timeout: 5 * time.Second})
		if strings.Contains(c.script, "sleep") {
			m.c.Timeout = 300 * time.Millisecond
		}
		n, err := m.Measure(t.Context(), time.Now())
		got := fmt.Sprint(n)
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.script, got, c.want)
		}
	}
	m := New(&agentconf.LoadConfig{Source: agentconf.LoadScript, Command: []string{"/nonexistent"}, User: "no-such-user",
		Full: 1, Timeout: time.Second})
	if _, err := m.Measure(t.Context(), time.Now()); err == nil {
		t.Error("an unknown user may run it")
	}
}

func TestPage(t *testing.T) {
	answer, status := "", http.StatusOK
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status == 0 {
			<-r.Context().Done()
			return
		}
		w.WriteHeader(status)
		_, _ = w.Write([]byte(answer))
	}))
	defer srv.Close()
	for _, c := range []struct {
		answer, field string
		status        int
		want          string
	}{
		{"0.75\n", "", 200, "0.75"},
		{`{"queue": {"length": 3}}`, "queue.length", 200, "3"},
		{`{"queue": {"length": "3.5"}}`, "queue.length", 200, "3.5"},
		{`{"queue": 3}`, "queue.length", 200, `field "queue.length" does not exist`},
		{`{"queue": null}`, "queue", 200, `field "queue" is not a number`},
		{`{"queue": -3}`, "queue", 200, `field "queue" is -3, not a number of at least 0`},
		{"1", "", 503, "the server returned status 503"},
		{"1", "", 302, "the server returned status 302"},
		{"", "", 0, "no answer within 100ms"},
	} {
		answer, status = c.answer, c.status
		m := New(&agentconf.LoadConfig{Source: agentconf.LoadHTTP, URL: srv.URL, Field: c.field, Full: 1,
			Interval: time.Second, Timeout: 100 * time.Millisecond})
		n, err := m.Measure(context.Background(), time.Now())
		m.Close()
		got := fmt.Sprint(n)
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%d %s %s: %s, want %s", c.status, c.answer, c.field, got, c.want)
		}
	}
}

// Whatever others print, a load is a finite number from 0 on.
func FuzzForeign(f *testing.F) {
	f.Add("0.5\n", "a.b")
	f.Add(`{"a":{"b":1e300}}`, "a.b")
	f.Add(`{"a":["1"]}`, "a")
	f.Add("0x1p-2", "")
	f.Add("cpu  1 2 3 4 5 6 7 8 9 10\ncpu0 1\nprocs_running 3\n", "some")
	f.Add("some avg10=0.00 total=5\n", "")
	f.Fuzz(func(t *testing.T, text, path string) {
		for _, parse := range []func() (float64, error){
			func() (float64, error) { return parseNumber(text) },
			func() (float64, error) { return parseField([]byte(text), path) },
		} {
			if n, err := parse(); err == nil && !(n >= 0 && n <= math.MaxFloat64) {
				t.Errorf("%q gives %v", text, n)
			}
		}
		if s, err := parseStat([]byte(text)); err == nil && (s.cpus < 1 || s.running < 0) {
			t.Errorf("%q gives %+v", text, s)
		}
		_, _ = parsePressure([]byte(text))
	})
}
