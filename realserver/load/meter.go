package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/conf/secrets"
	"github.com/drover-lb/drover/internal/host/program"
)

const (
	// maxBody limits the size of an HTTP response, in bytes.
	maxBody = 64 << 10
	// least is the minimum time between measurements. The kernel's counters have a resolution of one tick.
	least = 100 * time.Millisecond
)

// ErrSoon is returned if there was no earlier measurement, or if it was too recent.
var ErrSoon = errors.New("the previous measurement is too recent")

// Meter measures the load according to a [agentconf.LoadConfig]. It is not safe for concurrent use.
type Meter struct {
	c      *agentconf.LoadConfig
	proc   string // /proc
	client *http.Client

	when     time.Time // time of the following counters
	stat     stat
	waited   uint64 // microseconds
	pressure bool   // waited is valid
}

// New returns a meter. Kernel counters are measured from this call on.
func New(c *agentconf.LoadConfig) *Meter {
	m := &Meter{c: c, proc: "/proc"}
	switch c.Source {
	case agentconf.LoadHTTP:
		m.client = &http.Client{
			// The server runs on this host: use no proxy, and follow no redirects.
			Transport:     &http.Transport{MaxIdleConns: 1, DisableCompression: true},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}
	case agentconf.LoadCPU, agentconf.LoadPressure, agentconf.LoadRunQueue:
		_, _ = m.kernel(time.Now()) // errors are returned by the next call
	case agentconf.LoadScript:
	}
	return m
}

func (m *Meter) Close() {
	if m.client != nil {
		m.client.CloseIdleConnections()
	}
}

// Measure returns the load at now. For kernel counters this is the average since the last measurement. It takes no longer than the
// configured timeout.
func (m *Meter) Measure(ctx context.Context, now time.Time) (float64, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, m.c.Timeout, fmt.Errorf("no answer within %s", m.c.Timeout))
	defer cancel()
	var n float64
	var err error
	switch m.c.Source {
	case agentconf.LoadScript:
		n, err = m.script(ctx)
	case agentconf.LoadHTTP:
		n, err = m.page(ctx)
	case agentconf.LoadCPU, agentconf.LoadPressure, agentconf.LoadRunQueue:
		return m.kernel(now)
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		_, query := secrets.Query.Cut(m.c.URL)
		return 0, secrets.HideInError(err, query)
	}
	return n / m.c.Full, nil
}

// script runs the program in its own process group, and kills the whole group at the end.
func (m *Meter) script(ctx context.Context) (float64, error) {
	cred, err := program.Credential(m.c.User, false)
	if err != nil {
		return 0, fmt.Errorf("cannot run the script as user %q: %w", m.c.User, err)
	}
	return run(ctx, cred, m.c.Command)
}

func run(ctx context.Context, cred *syscall.Credential, command []string) (float64, error) {
	cmd := program.New(ctx, cred, nil, command...)
	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("cannot run the script: %w", err)
	}
	if err := cmd.Wait(); err != nil {
		return 0, fmt.Errorf("the script failed with %w: %s", err, cmd.Words())
	}
	return parseNumber(cmd.Words())
}

// page queries the HTTP server.
func (m *Meter) page(ctx context.Context) (float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.c.URL, nil)
	if err != nil {
		return 0, err
	}
	resp, err := m.client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	switch {
	case err != nil:
		return 0, err
	case resp.StatusCode != http.StatusOK:
		return 0, fmt.Errorf("the server returned status %d", resp.StatusCode)
	case m.c.Field != "":
		return parseField(body, m.c.Field)
	}
	return parseNumber(string(body))
}

// kernel calculates the load from kernel counters.
func (m *Meter) kernel(now time.Time) (float64, error) {
	b, err := os.ReadFile(filepath.Join(m.proc, "stat"))
	if err != nil {
		return 0, err
	}
	s, err := parseStat(b)
	if err != nil {
		return 0, fmt.Errorf("failed to read %s/stat: %w", m.proc, err)
	}
	waited, pressure, perr := uint64(0), false, error(nil)
	if m.c.Source != agentconf.LoadRunQueue {
		if b, perr = os.ReadFile(filepath.Join(m.proc, "pressure", "cpu")); perr == nil {
			waited, perr = parsePressure(b)
		}
		pressure = perr == nil
	}
	if m.c.Source == agentconf.LoadPressure && !pressure {
		return 0, fmt.Errorf("this kernel provides no pressure stall information (needs CONFIG_PSI and psi=1): %w", perr)
	}
	before := *m
	past := now.Sub(m.when)
	if !m.when.IsZero() && past < least {
		return 0, ErrSoon
	}
	m.when, m.stat, m.waited, m.pressure = now, s, waited, pressure
	if before.when.IsZero() {
		return 0, ErrSoon
	}
	queue := float64(max(s.running-1, 0)) / float64(s.cpus) // without this process
	if m.c.Source == agentconf.LoadRunQueue {
		return queue, nil
	}
	waiting := min(max(queue-1, 0), 1)
	if pressure && before.pressure && waited >= before.waited {
		waiting = min(float64(waited-before.waited)/float64(past.Microseconds()), 1)
	}
	if m.c.Source == agentconf.LoadPressure {
		return waiting, nil
	}
	all, idle := int64(s.all-before.stat.all), int64(s.idle-before.stat.idle)
	if all <= 0 {
		return 0, ErrSoon
	}
	idle = min(max(idle, 0), all) // iowait may decrease
	return 1 - float64(idle)/float64(all) + waiting, nil
}
