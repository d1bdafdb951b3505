package nginx

import (
	"net"
	"net/url"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// splitServer splits what follows the scheme in an address such as http://app:8080/uri/ or http://unix:/run/app.sock:/uri/, where the first colon
// ends the path of the socket.
func splitServer(s string) (server, uri, why string) {
	if path, ok := strings.CutPrefix(s, site.SocketPrefix); ok {
		path, uri, _ = strings.Cut(path, ":")
		server = site.SocketPrefix + path
		return server, uri, invalidSocket(server)
	}
	i := strings.IndexAny(s, "/?$")
	if i < 0 {
		i = len(s)
	}
	return s[:i], s[i:], ""
}

// invalidSocket returns why the address of a Unix socket cannot be translated, "" if it can.
func invalidSocket(server string) string {
	if !strings.HasPrefix(server, site.SocketPrefix+"/") {
		return "write the absolute path of the Unix socket: nginx has a directory of its own for others"
	}
	return ""
}

// hostField returns the Host field that nginx sends to a server unless proxy_set_header changes it.
func hostField(server string) string {
	if strings.HasPrefix(server, site.SocketPrefix) {
		return "localhost"
	}
	return server
}

// serverAddress returns the address of a real server, or why it cannot be one. port is the default.
func serverAddress(s, port string) (address, why string) {
	if strings.HasPrefix(s, site.SocketPrefix) {
		return site.Quote(s), invalidSocket(s)
	}
	host, own, err := net.SplitHostPort(s)
	if err != nil {
		host, own = strings.Trim(s, "[]"), port
	}
	if _, err := url.Parse("//" + s); err != nil {
		return "", "is not a URL"
	}
	return site.Quote(net.JoinHostPort(host, own)), ""
}
