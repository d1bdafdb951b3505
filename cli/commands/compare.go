package commands

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/compare"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/textfile"
)

// maxCompared is the default of --limit.
const maxCompared = 1000

// compareCommand checks whether a new proxy responds like the old one.
func compareCommand() *cli.Command {
	return &cli.Command{
		Name: "compare", Usage: "compare the responses of an old and a new proxy",
		UsageText: "drover compare --old ADDRESS --new ADDRESS [--requests FILE] [URL...]",
		Description: "Sends the same requests to both proxies, and compares status, header fields and bodies. Differences between two responses of the old proxy, " +
			"such as times and tokens, are ignored. Certificates are not verified, and redirects are not followed.\n\nFILE has one URL per line, " +
			"optionally after a method, or is an access log in common, combined or JSON format; - is standard input. Only the GET and HEAD requests of a " +
			"log are sent. A log needs --url, which names the site.\n\nExit status: 0 if all responses match, 1 if any differ, 2 if the command line is " +
			"invalid.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "old", Usage: "`ADDRESS` of the old proxy, with or without a port"},
			&cli.StringFlag{Name: "new", Usage: "`ADDRESS` of the new proxy, with or without a port"},
			&cli.StringFlag{Name: "requests", Aliases: []string{"r"}, Usage: "read requests from `FILE`"},
			&cli.StringFlag{Name: "url", Usage: "the `URL` of the site, for requests without a host"},
			&cli.StringSliceFlag{Name: "header", Aliases: []string{"H"}, Usage: "send this header `FIELD`, such as 'Cookie: a=b'"},
			&cli.StringSliceFlag{Name: "ignore", Usage: "ignore differences in this header `FIELD`, such as Server"},
			&cli.DurationFlag{Name: "timeout", Value: 30 * time.Second, Usage: "`TIME` limit for each request"},
			&cli.IntFlag{Name: "limit", Value: maxCompared, Usage: "send at most `N` different requests"},
			&cli.IntFlag{Name: "parallel", Aliases: []string{"p"}, Value: 4, Usage: "send `N` requests in parallel"},
			output.OutputFlag,
		},
		Action: compareProxies,
	}
}

func compareProxies(c *cli.Context) error {
	o := compare.Options{Old: c.String("old"), New: c.String("new"), Ignore: c.StringSlice("ignore"), Timeout: c.Duration("timeout"), Parallel: c.Int("parallel"), Header: http.Header{}}
	if o.Old == "" || o.New == "" {
		return cmdline.UsageErrorf(c, "--old and --new are required")
	}
	for _, h := range c.StringSlice("header") {
		name, value, ok := strings.Cut(h, ":")
		if !ok {
			return cmdline.UsageErrorf(c, "--header %q must have the form 'NAME: VALUE'", h)
		}
		o.Header.Add(strings.TrimSpace(name), strings.TrimSpace(value))
	}
	if o.Timeout <= 0 || c.Int("limit") < 1 || o.Parallel < 1 || o.Parallel > 1000 {
		return cmdline.UsageErrorf(c, "--timeout, --limit and --parallel must be greater than 0, and --parallel at most 1000")
	}
	requests, err := comparedRequests(c)
	if err != nil {
		return cli.Exit(err, 2)
	}
	if len(requests.List) == 0 {
		return cmdline.UsageErrorf(c, "no requests given: name URLs, or a file with --requests")
	}
	r := compare.Run(c.Context, o, requests.List)
	if requests.Skipped > 0 {
		fmt.Fprintf(c.App.ErrWriter, "%d lines of the log were skipped: only GET and HEAD requests are sent, as others may change data\n", requests.Skipped)
	}
	if c.String("output") == "json" {
		if err := output.PrintJSON(c.App.Writer, r); err != nil {
			return err
		}
	} else {
		printDifferences(c.App.Writer, &r)
	}
	if r.Different > 0 {
		return cli.Exit("", 1)
	}
	return c.Context.Err()
}

// comparedRequests returns the requests from the command line and the file.
func comparedRequests(c *cli.Context) (*compare.Requests, error) {
	var base *url.URL
	if s := c.String("url"); s != "" {
		u, err := url.Parse(s)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("--url %q must be a URL such as https://www.example.com", s)
		}
		base = u
	}
	out := &compare.Requests{}
	if path := c.String("requests"); path != "" {
		in := c.App.Reader
		if path != "-" {
			f, err := textfile.Open(path)
			if err != nil {
				return nil, err
			}
			defer f.Close() //nolint:errcheck // read only
			in = f
		}
		var err error
		if out, err = compare.Read(in, base, c.Int("limit")); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	for _, a := range c.Args().Slice() {
		u, err := compare.Resolve(a, "", base)
		if err != nil {
			return nil, err
		}
		out.List = append(out.List, compare.Request{Method: http.MethodGet, URL: u})
	}
	return out, nil
}

// maxExamples limits the examples printed for each kind of difference.
const maxExamples = 5

// printDifferences prints each kind of difference with examples and a request that shows it.
func printDifferences(w io.Writer, r *compare.Result) {
	printed := map[string]bool{}
	for _, d := range r.Differences {
		if printed[d.What] {
			continue
		}
		printed[d.What] = true
		requests, values := 0, 0
		for _, x := range r.Differences {
			if x.What == d.What {
				requests += len(x.Requests)
				values++
			}
		}
		fmt.Fprintf(w, "%s: %d of %d requests\n", d.What, requests, r.Requests)
		left := maxExamples
		for _, x := range r.Differences {
			if x.What != d.What || left == 0 {
				continue
			}
			left--
			fmt.Fprintf(w, "  %s\n    old: %s\n    new: %s\n", phrase.Line(x.Requests[0], 300), valueOrNone(x.Old), valueOrNone(x.New))
		}
		if values > maxExamples {
			fmt.Fprintf(w, "  and %d more; -o json lists all\n", values-maxExamples)
		}
	}
	fmt.Fprintf(w, "%d of %d requests differ\n", r.Different, r.Requests)
}

func valueOrNone(s string) string {
	if s == "" {
		return "(none)"
	}
	return phrase.Line(s, 300)
}
