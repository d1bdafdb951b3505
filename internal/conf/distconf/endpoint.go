package distconf

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
)

// Endpoint is where a real server accepts connections: an address with a port, or a Unix socket. It is comparable.
type Endpoint struct {
	Address netip.AddrPort // invalid for a Unix socket
	Socket  string         // absolute path of a Unix socket; "" for TCP
}

// SocketPrefix precedes the path of a Unix socket.
const SocketPrefix = "unix:"

// maxSocketPath is the length of sun_path in struct sockaddr_un without the final NUL, in bytes.
const maxSocketPath = 107

// String returns the endpoint as it is written in the file.
func (e Endpoint) String() string {
	if e.Socket != "" {
		return SocketPrefix + e.Socket
	}
	return e.Address.String()
}

// ParseEndpoint parses the result of [Endpoint.String].
func ParseEndpoint(s string) (Endpoint, error) {
	if path, ok := strings.CutPrefix(s, SocketPrefix); ok {
		return Endpoint{Socket: path}, nil
	}
	a, err := netip.ParseAddrPort(s)
	return Endpoint{Address: a}, err
}

// Endpoint returns where s accepts connections.
func (s *Server) Endpoint() Endpoint { return Endpoint{Address: s.Address, Socket: s.Socket} }

// socketPath returns the path in an address such as unix:/run/app.sock or /run/app.sock; ok is false for all other addresses.
func socketPath(address string) (path string, ok bool) {
	if path, ok = strings.CutPrefix(address, SocketPrefix); ok {
		return path, true
	}
	return address, strings.HasPrefix(address, "/")
}

// socketServer reads a real server on a Unix socket into s. ok is false if there were errors.
func socketServer(r *conf.Reader, raw *rawServer, path string, s *Server) (ok bool) {
	switch {
	case !strings.HasPrefix(path, "/"):
		r.Errorf(raw.Address.Pos, "address", "%q is not the absolute path of a Unix socket, such as unix:/run/app.sock", path)
	case len(path) > maxSocketPath:
		r.Errorf(raw.Address.Pos, "address", "%d bytes are too long for the path of a Unix socket: must be at most %d", len(path), maxSocketPath)
	case strings.ContainsRune(path, 0):
		r.Errorf(raw.Address.Pos, "address", "the path contains a NUL byte")
	case raw.Port.Set:
		r.Errorf(raw.Port.Pos, "port", "is for addresses and host names: a Unix socket has none")
	case raw.CheckPort.Set || raw.CheckAddress.Set:
		r.Errorf(raw.Address.Pos, "address", "a Unix socket cannot have check_address or check_port")
	case raw.Resolve.Set:
		r.Errorf(raw.Resolve.Pos, "resolve", "is for host names, not %s", raw.Address.Text)
	default:
		s.Socket = strings.Clone(path)
		return true
	}
	return false
}

// checkSockets reports checks that are not possible for the Unix sockets of a pool.
func checkSockets(r *conf.Reader, w *rawPool, p *Pool) {
	i := slices.IndexFunc(p.Servers, func(s Server) bool { return s.Socket != "" })
	if i < 0 {
		return
	}
	at := p.Servers[i].Endpoint()
	for j := range w.Checks.V {
		raw := &w.Checks.V[j].V
		in := r.In("%s", label("checks", j, raw.Type))
		switch {
		case raw.Type.Text == "dns" || raw.Type.Text == "udp":
			in.Errorf(raw.Type.Pos, "type", "%s is not possible for %s: it uses UDP", raw.Type.Text, at)
		case raw.Port.Set:
			in.Errorf(raw.Port.Pos, "port", "is not possible for %s: a Unix socket has none", at)
		case raw.Bind.Set:
			in.Errorf(raw.Bind.Pos, "bind", "is not possible for %s: connections to a Unix socket have no source address", at)
		}
	}
}

// localSessions warns about sticky sessions at Unix sockets if several distributors have the pool: each one connects to its own host.
func (rd *reader) localSessions(w *rawPool, p *Pool) {
	i := slices.IndexFunc(p.Servers, func(s Server) bool { return s.Socket != "" })
	if rd.clustered && i >= 0 && p.StickyCookie != "" {
		rd.warn(w.Sticky.Pos, label("pools", len(rd.file.Pools), w.Name), "%s is a different server on each distributor: clients lose their session when they reach another distributor", p.Servers[i].Endpoint())
	}
}
