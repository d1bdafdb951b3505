package actions

import (
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/lab/probe"
)

// probes maps command names to the measuring clients and back ends of labs.
var probes = map[string]cli.ActionFunc{
	"connect": client(func(c *cli.Context, w *probe.Writer, ap netip.AddrPort) error {
		o := probe.PageOptions{Target: ap, Every: c.Duration("every"), Timeout: c.Duration("timeout")}
		if s := c.String("url"); s != "" {
			u, err := url.Parse(s)
			if err != nil || u.Scheme != "http" || u.Host == "" {
				return cli.Exit(fmt.Sprintf("--url %q is not the URL of a page, such as http://www.example.com/static", s), 2)
			}
			o.Host, o.Path = u.Host, u.RequestURI()
		}
		for _, s := range c.StringSlice("from") {
			a, err := netip.ParseAddr(s)
			if err != nil {
				return cli.Exit(fmt.Sprintf("--from %q is not an address", s), 2)
			}
			o.From = append(o.From, a)
		}
		probe.Pages(c.Context, w, o)
		return nil
	}),
	"udp": client(func(c *cli.Context, w *probe.Writer, ap netip.AddrPort) error {
		probe.Datagrams(c.Context, w, ap, c.Duration("every"), c.Duration("timeout"))
		return nil
	}),
	"stream": client(func(c *cli.Context, w *probe.Writer, ap netip.AddrPort) error {
		probe.Stream(c.Context, w, probe.StreamOptions{Target: ap, Count: c.Int("count"), Every: c.Duration("every"), Timeout: c.Duration("timeout"), Lifetime: c.Duration("lifetime")})
		return nil
	}),
	"upload": client(func(c *cli.Context, _ *probe.Writer, ap netip.AddrPort) error {
		o := probe.UploadOptions{Target: ap, Size: c.Int64("size"), Every: c.Duration("every"), Timeout: c.Duration("timeout")}
		if c.Bool("hold") {
			held, stop := signal.NotifyContext(c.Context, syscall.SIGHUP)
			defer stop()
			o.Hold = held.Done()
		}
		return probe.Upload(c.Context, os.Stdout, o)
	}),
	"arp": func(c *cli.Context) error {
		a, err := netip.ParseAddr(c.String("address"))
		if err != nil {
			return cli.Exit(fmt.Sprintf("--address %q is not an address", c.String("address")), 2)
		}
		w := probe.NewWriter(os.Stdout)
		if err := throttle(c, w); err != nil {
			return err
		}
		return probe.Claimants(c.Context, w, a, c.Duration("every"))
	},
	"pace": func(c *cli.Context) error {
		probe.Pace(c.Context, probe.NewWriter(os.Stdout))
		return nil
	},
	"http": server(func(c *cli.Context, w *probe.Writer, ap netip.AddrPort) error {
		return probe.HTTP(c.Context, w, probe.HTTPOptions{Listen: ap, ServiceTime: c.Duration("service-time"), Workers: c.Int("workers")})
	}),
	"echo":     server(func(c *cli.Context, w *probe.Writer, ap netip.AddrPort) error { return probe.Echo(c.Context, w, ap) }),
	"udp-echo": server(func(c *cli.Context, w *probe.Writer, ap netip.AddrPort) error { return probe.UDPEcho(c.Context, w, ap) }),
}

// client returns the action of a probe that measures --target.
func client(run func(*cli.Context, *probe.Writer, netip.AddrPort) error) cli.ActionFunc {
	return at("target", func(c *cli.Context, w *probe.Writer, ap netip.AddrPort) error {
		if err := throttle(c, w); err != nil {
			return err
		}
		return run(c, w, ap)
	})
}

// throttle applies --cpu-share to the context of c.
func throttle(c *cli.Context, w *probe.Writer) (err error) {
	if share := c.Float64("cpu-share"); share > 0 {
		c.Context, err = probe.Throttled(c.Context, w, share)
	}
	return err
}

// server returns the action of a probe that serves at --listen.
func server(run func(*cli.Context, *probe.Writer, netip.AddrPort) error) cli.ActionFunc {
	return at("listen", run)
}

func at(option string, run func(*cli.Context, *probe.Writer, netip.AddrPort) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		ap, err := netip.ParseAddrPort(c.String(option))
		if err != nil {
			return cli.Exit(fmt.Sprintf("--%s %q is not address:port", option, c.String(option)), 2)
		}
		return run(c, probe.NewWriter(os.Stdout), ap)
	}
}
