package commands

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/net/http/httpguts"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/routetrace"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func routeCommand() *cli.Command {
	return &cli.Command{
		Name:      "route",
		Usage:     "show which route, pool and server a request to a distributor gets",
		UsageText: "drover route [--config FILE] [options] URL",
		Description: "URL is what the client requests, such as https://api.example.com/v1/users?page=2, or only a path; for connections that are not decrypted, " +
			"tls://db.example.com:9443 or tcp://:5000. No request is sent.\n\nBy default, it uses the current configuration of this host. FILE can also " +
			"be a specification for drover apply. A running distributor reports which servers are up.\n\nExit status 1: no route matches, or the request " +
			"would be rejected.",
		Flags: []cli.Flag{
			&cli.PathFlag{Name: "config", Aliases: []string{"c"}, Value: "/etc/drover/distributor.yaml", Usage: "the distributor's `FILE`"},
			&cli.StringFlag{Name: "request", Aliases: []string{"X"}, Value: "GET", Usage: "the `METHOD` of the request"},
			&cli.StringSliceFlag{Name: "header", Aliases: []string{"H"}, Usage: "a `FIELD` of the request, such as \"Cookie: beta=1\"; may be repeated"},
			&cli.StringFlag{Name: "client", Value: "192.0.2.1", Usage: "the `ADDRESS` of the client"},
			&cli.StringFlag{Name: "listener", Usage: "`NAME` or port of the listener (default: the one with the port of the URL, or the first for its scheme)"},
			&cli.StringSliceFlag{Name: "alpn", Usage: "a `PROTOCOL` that the client offers in its TLS handshake; may be repeated"},
			cmdline.NewFormatFlag("text", "json"),
		},
		Action: runRoute,
	}
}

func runRoute(c *cli.Context) error {
	if c.NArg() != 1 {
		return cmdline.UsageErrorf(c, "expected one URL")
	}
	format := c.String("output")
	if format != "text" && format != "json" {
		return cmdline.UsageErrorf(c, "output %q is not one of: text, json", format)
	}
	file, err := routedFile(c)
	var bad conf.Errors
	switch {
	case errors.As(err, &bad):
		fmt.Fprintln(c.App.ErrWriter, err) // one per line, as compilers do
		return cli.Exit("", 2)
	case err != nil:
		return cli.Exit(err, 2)
	}
	r, err := requested(c, file)
	if err != nil {
		return cmdline.UsageErrorf(c, "%v", err)
	}
	way := routetrace.Explain(file, r)
	way.AskServerStates(c.Context, file.Distributor.Socket)
	if format == "json" {
		err = output.PrintJSON(c.App.Writer, way)
	} else {
		err = way.Print(c.App.Writer)
	}
	if err == nil && way.Refused != "" {
		err = cli.Exit("", 1)
	}
	return err
}

// fieldLines are the header fields given with -H.
type fieldLines []string

// Field implements [route.Fields].
func (f fieldLines) Field(name string, n int) ([]byte, bool) {
	for _, line := range f {
		if k, v, _ := strings.Cut(line, ":"); strings.EqualFold(k, name) {
			if n == 0 {
				return []byte(strings.TrimSpace(v)), true
			}
			n--
		}
	}
	return nil, false
}

// identifyClient returns the client and the header fields that routes see in a request from an address.
func identifyClient(l *distconf.Listener, from netip.Addr, lines fieldLines) (netip.Addr, fieldLines) {
	if !slices.ContainsFunc(l.ForwardedFrom, func(p netip.Prefix) bool { return p.Contains(from.Unmap()) }) {
		// Without client_header, --client can also stand for a client behind the proxy, so the fields are kept.
		return from, slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
			name, _, _ := strings.Cut(line, ":")
			return l.ClientHeader != "" && (strings.EqualFold(name, l.ClientHeader) || proxymodel.IsForwarded(name))
		})
	}
	final := false
	for _, line := range slices.Backward(lines) {
		if name, value, _ := strings.Cut(line, ":"); !final && strings.EqualFold(name, cmp.Or(l.ClientHeader, "X-Forwarded-For")) {
			from, final = route.ReportedClient(l, []byte(strings.TrimSpace(value)), from)
		}
	}
	return from, lines
}

type offered []string

// Protocol implements [route.ALPN].
func (o offered) Protocol(n int) ([]byte, bool) {
	if n >= len(o) {
		return nil, false
	}
	return []byte(o[n]), true
}

// requested returns the request that the command line describes. It splits the URL itself, as package url would normalise it.
func requested(c *cli.Context, file *distconf.File) (*route.Request, error) {
	r := new(route.Request)
	for _, line := range c.StringSlice("header") {
		if name, value, found := strings.Cut(line, ":"); !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf("header %q is not of the form \"Name: value\"", line)
		}
	}
	client, err := netip.ParseAddr(c.String("client"))
	if err != nil {
		return nil, fmt.Errorf("client %q is not an IP address", c.String("client"))
	}
	scheme, rest, found := strings.Cut(c.Args().First(), "://")
	if !found {
		scheme, rest = "", c.Args().First()
	}
	rest, _, _ = strings.Cut(rest, "#")
	slash := strings.IndexAny(rest, "/?")
	if slash < 0 {
		slash = len(rest)
	}
	authority, err := conf.ASCIIHost(rest[:slash])
	if err != nil {
		return nil, err
	}
	target := rest[slash:]
	if r.Listener, err = listenerFor(file, c.String("listener"), scheme, authority); err != nil {
		return nil, err
	}
	l := &file.Listeners[r.Listener]
	r.Client, r.Fields = identifyClient(l, client, c.StringSlice("header"))
	r.Decrypted = l.TerminatesTLS()
	if l.Protocol == distconf.TLS || r.Decrypted {
		name := authority
		if i := strings.LastIndexByte(name, ':'); i >= 0 && !strings.HasSuffix(name, "]") {
			name = name[:i]
		}
		if _, err := netip.ParseAddr(strings.Trim(name, "[]")); err != nil { // RFC 6066, section 3: no addresses
			r.ServerName = []byte(name)
		}
		r.ALPN = offered(c.StringSlice("alpn"))
	}
	if l.Protocol.Requests() {
		if r.Method = []byte(c.String("request")); !httpguts.ValidHeaderFieldName(string(r.Method)) {
			return nil, fmt.Errorf("%q is not a method such as GET", r.Method)
		}
		if target == "" || target[0] == '?' {
			target = "/" + target
		}
		r.Target, r.Host = []byte(target), []byte(authority)
		if host, ok := r.Fields.Field("Host", 0); ok {
			r.Host = host
		}
	}
	return r, nil
}

// listenerFor returns the listener named by --listener, otherwise the one with the port of the URL, otherwise the first for its scheme.
func listenerFor(file *distconf.File, name, scheme, authority string) (int, error) {
	want := []distconf.Protocol{distconf.Protocol(scheme)}
	switch want[0] {
	case distconf.HTTP, distconf.HTTPS, distconf.TLS, distconf.TCP:
	case "":
		want = []distconf.Protocol{distconf.HTTP, distconf.HTTPS}
	default:
		return 0, fmt.Errorf("scheme %q is not one of: http, https, tls, tcp", scheme)
	}
	port := 0
	if i := strings.LastIndexByte(authority, ':'); i >= 0 && !strings.HasSuffix(authority, "]") {
		port, _ = strconv.Atoi(authority[i+1:])
	}
	first := -1
	var names []string
	for i := range file.Listeners {
		l := &file.Listeners[i]
		names = append(names, l.Name)
		fits := slices.Contains(want, l.Protocol)
		switch {
		case name != "":
			if name == l.Name || name == strconv.Itoa(int(l.Address.Port())) ||
				slices.ContainsFunc(l.Addresses(), func(at netip.AddrPort) bool { return name == at.String() }) {
				if scheme != "" && !fits {
					return 0, fmt.Errorf("listener %s has protocol %s, not %s", l.Name, l.Protocol, scheme)
				}
				return i, nil
			}
		case fits && port == int(l.Address.Port()):
			return i, nil
		case fits && first < 0:
			first = i
		}
	}
	switch {
	case name != "":
		return 0, fmt.Errorf("listener %q must be one of %s", name, strings.Join(names, ", "))
	case first < 0:
		return 0, fmt.Errorf("no listener has protocol %s", want[0])
	}
	return first, nil
}
