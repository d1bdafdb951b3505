package accesslog

import (
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

var (
	request = Request{
		Time: time.Date(2026, 1, 2, 3, 4, 5, 6000, time.UTC), Client: netip.MustParseAddrPort("192.0.2.1:4711"), Listener: "8080", Protocol: "HTTP/1.1",
		Method: []byte("GET"), Host: []byte("example.com"), Target: []byte("/a?\"b\"\xff\x01é"),
	}
	outcome = Outcome{Route: "default", Pool: "app", Server: "10.0.0.1:80", Status: 200, Sent: 12, Duration: 1234567 * time.Microsecond}
)

func line() []byte { return outcome.Append(request.Append(nil)) }

func TestLine(t *testing.T) {
	const want = `{"time":"2026-01-02T03:04:05.000006Z","client":"192.0.2.1:4711","listener":"8080","protocol":"HTTP/1.1","method":"GET",` +
		`"host":"example.com","target":"/a?\"b\"\ufffd\u0001é","status":200,"route":"default","pool":"app","server":"10.0.0.1:80","sent_bytes":12,` +
		`"duration_seconds":1.234567}` + "\n"
	if got := string(line()); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	buf := make([]byte, 0, 1024)
	if n := testing.AllocsPerRun(100, func() { outcome.Append(request.Append(buf)) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestControlCharactersAreEscaped(t *testing.T) {
	line := string((&Request{Target: []byte("/\x1b[1m\x7f\u009b2J\u0080\u00a0é")}).Append(nil))
	if want := `/\u001b[1m\u007f\u009b2J\u0080` + "\u00a0é"; !strings.Contains(line, want) {
		t.Errorf("got %q, want %q in it", line, want)
	}
}

func FuzzText(f *testing.F) {
	for _, s := range []string{"", "a", "\xff", "\"\\\n\x7f", "é\xe2\x82", "\ufffd"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		var got struct{ Target string }
		line := new(Outcome).Append((&Request{Target: []byte(s)}).Append(nil))
		if err := json.Unmarshal(line, &got); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if want := strings.ToValidUTF8(s, "\ufffd"); utf8.ValidString(s) && got.Target != want {
			t.Errorf("got %q, want %q", got.Target, want)
		}
		if strings.Count(string(line), "\n") != 1 {
			t.Errorf("more than one line: %q", line)
		}
	})
}

func TestLinesOfAllLoopsArrive(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.log")
	l := New(slog.New(slog.DiscardHandler))
	stop := runtest.Start(t, l.Run)
	l.Open(path)
	var loops sync.WaitGroup
	const lines = 2000
	for range 3 {
		loops.Go(func() {
			b := l.Buffer()
			for range lines {
				b.Add(request.Append(nil), &outcome)
			}
			b.Flush()
		})
	}
	loops.Wait()
	stop()
	got := strings.SplitAfter(filetest.Read(t, path), "\n")
	if n := len(got) - 1; n+int(l.Dropped()) != 3*lines || n == 0 {
		t.Fatalf("%d lines in the file and %d dropped, want a total of %d", n, l.Dropped(), 3*lines)
	}
	for _, l := range got[:len(got)-1] {
		if l != string(line()) {
			t.Fatalf("got %q", l)
		}
	}
}

func TestIdleLogCanBeRotated(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.log")
	l := New(slog.New(slog.DiscardHandler))
	runtest.Start(t, l.Run)
	for range 2 {
		l.Open(path)
		polltest.Until(t, "the file can be rotated", func() bool { return os.Rename(path, path+".1") == nil })
	}
}

func TestAFileThatCannotBeWritten(t *testing.T) {
	l := New(slog.New(slog.DiscardHandler))
	stop := runtest.Start(t, l.Run)
	l.Open(filepath.Join(t.TempDir(), "no", "such", "folder"))
	b := l.Buffer()
	b.Add(request.Append(nil), &outcome)
	b.Flush()
	stop()
	if l.Dropped() != 1 {
		t.Errorf("%d lines dropped, want 1", l.Dropped())
	}
}
