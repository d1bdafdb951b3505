package director

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// sourcesDir, in the data directory, has the log of each source in a directory of its name.
	sourcesDir = "sources"
	// maxSourceLogs limits the logs, including those of sources that the specification no longer declares.
	maxSourceLogs = 4 * spec.MaxSources
	// maxSkippedWarnings limits the warnings about VIPs and services of sources that are not served.
	maxSkippedWarnings = 10
)

// sources stores and replicates the VIPs and services that programs own. Each source has its own log, which the director that orders the
// specification also orders.
//
// Voters do not know the versions of these logs, so a director that has missed a change can become active. Therefore a log is never
// restated at a takeover, which would make the older content win: directors converge on the newest version that any of them has.
type sources struct {
	s       *Specification
	dir     string        // "": sources are not available
	updated chan struct{} // capacity 1: a log may have changed
	// unapplied is set when adopt has found a new version. One change causes several requests. Only one has content.
	unapplied atomic.Bool

	adopting     sync.Mutex                // held while logs are parsed; locked before mu
	opening      sync.Mutex                // held while a log is opened; locked before mu
	openingSince atomic.Pointer[time.Time] // nil unless a log is being opened

	mu       sync.Mutex // guards what follows; never held while the disk is used, because the status needs it
	logs     map[string]*sourceLog
	contents map[string]*spec.Spec // in force; replaced, never modified
	problems map[string]string     // why the newest version of a source is not in force
	written  *spec.File            // the last argument of merge; nil after a change of contents
	merged   *spec.File            // its result
	skipped  []spec.Skipped
	proposed parsedSource // the content that this director is ordering, so that adopt need not parse it again
}

type parsedSource struct {
	content []byte
	file    *spec.File
}

type sourceLog struct {
	*replica.Replicator
	store   *replica.Store
	adopted replica.Version // guarded by adopting
	parser  spec.SourceParser
}

// open reads the stored sources. A source that cannot be read does not prevent the start.
func (x *sources) open(dataDir string) {
	x.dir = filepath.Join(dataDir, sourcesDir)
	entries, _ := os.ReadDir(x.dir) // it only exists once a source is used
	for _, e := range entries {
		if !e.IsDir() || !spec.ValidSourceName(e.Name()) {
			continue
		}
		if _, err := x.log(e.Name()); err != nil {
			x.s.events.add(slog.LevelError, "spec", "%v", err)
		}
	}
	x.adopt()
	x.s.peers.node.HandleRequest(gossip.KindSourceReplica, x.serve)
	x.s.peers.node.HandleRequest(gossip.KindSourceChange, x.s.serveForwarded)
}

// close releases the logs for other processes.
func (x *sources) close() {
	for _, l := range x.all() {
		_ = l.store.Close() // it only releases a lock
	}
}

func (x *sources) all() map[string]*sourceLog {
	x.mu.Lock()
	defer x.mu.Unlock()
	return maps.Clone(x.logs)
}

// log returns the log of a source, and creates it if necessary. Under leases, it rejects the changes of replaced directors.
func (x *sources) log(name string) (*sourceLog, error) {
	l, err := x.findOrOpen(name)
	if err != nil {
		return nil, fmt.Errorf("failed to open source %q: %w", name, err)
	}
	if !x.s.leaseless() {
		l.Seen(x.s.rep.Log().Epoch())
	}
	return l, nil
}

func (x *sources) findOrOpen(name string) (*sourceLog, error) {
	x.opening.Lock()
	defer x.opening.Unlock()
	if l := x.all()[name]; l != nil {
		return l, nil
	}
	x.openingSince.Store(new(time.Now()))
	defer x.openingSince.Store(nil)
	l, err := x.openLog(name)
	if err == nil {
		x.mu.Lock()
		x.logs[name] = l
		x.mu.Unlock()
	}
	return l, err
}

func (x *sources) openLog(name string) (*sourceLog, error) {
	switch {
	case x.dir == "" || !spec.ValidSourceName(name):
		return nil, errors.New("it cannot be stored")
	case len(x.all()) >= maxSourceLogs:
		return nil, fmt.Errorf("%s has %d sources already: remove the unused ones, and restart the director", x.dir, maxSourceLogs)
	}
	store, err := replica.Open(filepath.Join(x.dir, name))
	if err != nil {
		return nil, err
	}
	for _, damage := range store.Damaged() {
		x.s.events.add(slog.LevelError, "spec", "a stored version of source %s is damaged and was set aside: %v", name, damage)
	}
	rep, err := replica.New(replica.Options{Node: x.s.o.Name, Store: store, Peers: sourcePeers{x.s.peers, name}, Confirm: x.s.confirmRole,
		Leaseless: x.s.leaseless()})
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return &sourceLog{Replicator: rep, store: store}, nil
}

// history returns the log of a source; an empty one if it has never been used.
func (x *sources) history(name string) replica.Log {
	if l := x.all()[name]; l != nil {
		return l.Log()
	}
	return replica.Log{}
}

// sourcePeers sends the requests of one log. They begin with the name of its source and a newline.
type sourcePeers struct {
	*peers
	name string
}

func (p sourcePeers) Request(ctx context.Context, peer string, request []byte) ([]byte, error) {
	if err := p.sameCluster(peer); err != nil {
		_, current := p.others()[peer]
		if _, holds := p.sourceHolders()[peer]; current || !holds {
			return nil, err
		}
	}
	return p.node.Request(ctx, peer, gossip.KindSourceReplica, append([]byte(p.name+"\n"), request...))
}

// serve processes a request of [sourcePeers].
func (x *sources) serve(ctx context.Context, from string, request []byte) ([]byte, error) {
	if err := x.s.peers.awaitAdmission(ctx, from); err != nil {
		return nil, err
	}
	name, request, _ := bytes.Cut(request, []byte("\n"))
	l, err := x.log(string(name))
	if err != nil {
		return nil, err
	}
	defer wakeup.Signal(x.updated)
	return l.Serve(request), nil
}

// versions returns what this director announces about its sources.
func (x *sources) versions() map[string]gossip.SourceVersion {
	out := make(map[string]gossip.SourceVersion)
	for _, source := range x.s.Written().Spec.Sources {
		if l := x.history(source.Name); l.Len() > 0 {
			out[source.Name] = gossip.SourceVersion{Version: l.Version().String(), Acked: l.Acked().String()}
		}
	}
	return out
}

// catchUp fetches the newer versions that other directors announce. The next call retries after a failure.
func (x *sources) catchUp(ctx context.Context, others map[string]gossip.Director) {
	for peer, d := range others {
		for name, theirs := range d.Sources {
			have := x.history(name)
			if !have.Version().Less(versionOf(theirs.Version)) && !have.Acked().Less(versionOf(theirs.Acked)) {
				continue
			}
			if err := x.fetch(ctx, name, peer); err != nil && ctx.Err() == nil {
				x.s.log.Warn("failed to compare a source with another director, retrying", "source", name, "peer", peer, "error", err)
			}
		}
	}
}

func (x *sources) fetch(ctx context.Context, name, peer string) error {
	l, err := x.log(name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpInterval)
	defer cancel()
	defer wakeup.Signal(x.updated)
	return l.CatchUp(ctx, peer)
}

// adopt puts the newest version of each source into force. If that is invalid, the previous content stays.
func (x *sources) adopt() {
	x.adopting.Lock()
	defer x.adopting.Unlock()
	for name, l := range x.all() {
		head, ok := l.Log().Head()
		if !ok || head.Change == l.adopted {
			continue
		}
		l.adopted = head.Change
		f, err := x.parse(l, "version "+head.Change.String(), head.Content)
		x.mu.Lock()
		if err != nil {
			x.problems[name] = fmt.Sprintf("the newest version of source %s is not in force: %v", name, err)
		} else {
			delete(x.problems, name)
			x.contents = with(x.contents, name, &f.Spec)
			x.written = nil
		}
		x.mu.Unlock()
		x.unapplied.Store(true)
	}
}

// propose records the result of parsing content that is about to be stored; the zero value ends that.
func (x *sources) propose(p parsedSource) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.proposed = p
}

func (x *sources) parse(l *sourceLog, name string, content []byte) (*spec.File, error) {
	x.mu.Lock()
	p := x.proposed
	x.mu.Unlock()
	if p.file != nil && bytes.Equal(p.content, content) {
		return p.file, nil
	}
	return l.parser.Parse(name, content, nil)
}

// parser returns the parser that has seen the last version of a source, or a new one.
func (x *sources) parser(name string) *spec.SourceParser {
	if l := x.all()[name]; l != nil {
		return &l.parser
	}
	return new(spec.SourceParser)
}

// with returns a copy of contents in which a source has other content.
func with(contents map[string]*spec.Spec, name string, content *spec.Spec) map[string]*spec.Spec {
	out := map[string]*spec.Spec{}
	maps.Copy(out, contents)
	out[name] = content
	return out
}

// inForce returns the content of each source. The result must not be modified.
func (x *sources) inForce() map[string]*spec.Spec {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.contents
}

// merge returns a file with the VIPs and services of its sources, and what was skipped.
func (x *sources) merge(f *spec.File) (*spec.File, []spec.Skipped) {
	if len(f.Spec.Sources) == 0 {
		return f, nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.written != f {
		x.written = f
		x.merged, x.skipped = f.WithSources(x.contents)
	}
	return x.merged, x.skipped
}

// warnings returns the problems of the sources of a file.
func (x *sources) warnings(f *spec.File) (out []string) {
	_, skipped := x.merge(f)
	out = describeSkipped(skipped)
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, source := range f.Spec.Sources {
		if why := x.problems[source.Name]; why != "" {
			out = append(out, why)
		}
		if l := x.logs[source.Name]; l != nil && l.Lost() != nil {
			out = append(out, fmt.Sprintf("source %s is not served: %v", source.Name, l.Lost()))
		}
	}
	return out
}

// onlySources reports whether the controller has only failed for VIPs of sources, which must not make this director step down.
func (s *Specification) onlySources(err error) bool {
	failed, ok := errors.AsType[*controller.RoleError](err)
	written := s.Written().Spec.Addresses()
	return ok && !slices.ContainsFunc(failed.VIPs, func(a netip.Addr) bool { return written[a] })
}

// describeSkipped returns a limited number of messages. A VIP is only mentioned if none of its services is.
func describeSkipped(list []spec.Skipped) (out []string) {
	for i := range list {
		if len(out) == maxSkippedWarnings {
			return append(out, "more VIPs or services of sources are not served; drover save --source NAME -o json lists the services")
		}
		s := &list[i]
		if s.Service != "" || !slices.ContainsFunc(list, func(o spec.Skipped) bool { return o.VIP == s.VIP && o.Service != "" }) {
			out = append(out, s.String())
		}
	}
	return out
}
