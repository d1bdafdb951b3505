package keyshare

import (
	"context"
	"time"

	"github.com/drover-lb/drover/cluster/tickets"
)

const (
	// inspectInterval is how often a member looks for a server that it could not inspect.
	inspectInterval = time.Second
	// maxUninspected is how long a server may listen without a successful inspection before it gets the keys of its pool anyway.
	maxUninspected = 30 * time.Second
)

// External is a [Server] that is another program, so its configuration is only known by observation.
type External interface {
	Server
	// WriteTemporary writes random keys if it has none, and withholds the pool's keys.
	WriteTemporary() error
	// Withheld reports whether it must be inspected before it gets the keys of its pool. The state survives a restart of the member.
	Withheld() bool
	Withhold(on bool) error
	Address() string
	Listens(context.Context) bool
	// Verify returns an error if it does not use the written keys.
	Verify(context.Context) (tickets.Observation, error)
}

// inspection is what a member knows about the site of its server. It keeps the last result while the server does not run.
type inspection struct {
	names    string    // of its certificate
	conflict error     // why it must not share keys
	last     time.Time // of the last attempt
	failed   bool      // the last attempt has found no server, or has not completed a handshake
	listened time.Time // since when it has listened while attempts fail; zero if it does not
}

// update inspects the server if that is due, and reports whether it has.
func (i *inspection) update(ctx context.Context, s Server) (attempted bool) {
	x, external := s.(External)
	awaitsKeys := external && x.Withheld() && !i.gaveUp()
	starting := i.awaitsServer() || awaitsKeys
	if !starting && time.Since(i.last) < maxRetry {
		return false
	}
	names, conflict := s.Site(ctx)
	i.last = time.Now()
	i.failed = external && names == "" && conflict == nil
	switch {
	case !i.failed:
		i.names, i.conflict, i.listened = names, conflict, time.Time{}
	case !x.Listens(ctx):
		i.listened = time.Time{}
	case i.listened.IsZero():
		i.listened = i.last
	case i.gaveUp():
		i.names, i.conflict = "", nil
	}
	return true
}

// gaveUp reports whether the server runs, but cannot be inspected.
func (i *inspection) gaveUp() bool {
	return !i.listened.IsZero() && i.last.Sub(i.listened) >= maxUninspected
}

// awaitsServer reports whether the server may complete its start at any moment.
func (i *inspection) awaitsServer() bool { return i.failed && !i.gaveUp() }

// obstacle returns why a server does not get the keys of its pool yet; "" if it may.
func (i *inspection) obstacle(s Server) string {
	x, external := s.(External)
	switch {
	case !external || !i.awaitsServer() || !x.Withheld():
		return ""
	case i.listened.IsZero():
		return "no server listens on the port of " + x.Address() + "; if it uses another one, set tickets.site"
	}
	return "the agent has yet to complete a handshake at " + x.Address()
}
