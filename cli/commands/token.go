package commands

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/textfile"
)

func init() {
	helpExamples["token"] = []string{"token admin pipeline pipeline.token", "token deployer:web deploy deploy.token >> /etc/drover/page.users"}
}

func tokenCommand() *cli.Command {
	return &cli.Command{
		Name: "token", Usage: "create a token for the API and the web page",
		UsageText: "drover token [--expires WHEN] [-o FORMAT] ROLE NAME FILE",
		Description: "Writes a new token to FILE, and prints the line that admits it. Add that line to the file of http: tls: users_file on " +
			"every director. It has only a hash of the token. A user can have several tokens.\n\n" +
			"ROLE is viewer (reads the state), operator (also drains, promotes and rolls " +
			"back), admin (also reads and changes the specification), previewer (only previews changes, without secrets), " +
			"banner (only bans clients, and lifts its own bans), " +
			"source:NAME (only writes that source), or deployer:LIST (only drains, undrains and shifts). LIST has names of services " +
			"or of pools of distributors, separated by commas; pool=NAME also covers all services that use the pool.",
		Flags: []cli.Flag{resultFlag,
			&cli.StringFlag{Name: "expires", Usage: "let the token expire at `WHEN`: a date, a time in RFC 3339, or a duration such as 90d or 12h"}},
		Action: tokenAction,
	}
}

func tokenAction(c *cli.Context) error {
	if c.NArg() != 3 || c.Args().Get(2) == "-" {
		return cmdline.UsageErrorf(c, "a role, a name and a file for the token are required")
	}
	if err := checkResultFormat(c); err != nil {
		return err
	}
	var expires time.Time
	if text := c.String("expires"); c.IsSet("expires") {
		expires = expiryOf(text, time.Now())
		if !expires.After(time.Now()) {
			return cmdline.UsageErrorf(c, "--expires %q must be in the future: a date such as 2030-01-31, a time such as 2030-01-31T18:00:00Z, "+
				"or a duration such as 90d or 12h", text)
		}
	}
	token, line, err := access.NewToken(c.Args().Get(0), c.Args().Get(1), expires)
	if err != nil {
		return cmdline.UsageErrorf(c, "%v", err)
	}
	path := c.Args().Get(2)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists: remove it, or name another file for the token", path)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, token)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = printUser(c, path, line)
	}
	if err != nil {
		_ = os.Remove(path) // no line admits it
	}
	return err
}

// printUser prints the line of the users file for the token at path.
func printUser(c *cli.Context, path, line string) error {
	if !wantsJSON(c) {
		if endsWithinLine(c.App.Writer) {
			line = "\n" + line
		}
		_, err := fmt.Fprintln(c.App.Writer, line)
		return err
	}
	report := newChangeReport("")
	report.add("wrote %s", path)
	return output.PrintJSON(c.App.Writer, struct {
		changeReport
		File string `json:"file"`
		User string `json:"user"`
	}{report, path, line})
}

// expiryOf returns the time for a value of --expires; zero if it is invalid.
func expiryOf(text string, now time.Time) time.Time {
	if d := longDuration(text); d != 0 {
		return now.Add(d)
	}
	t, _ := access.ParseExpiry(text)
	return t
}

// longDuration returns a duration such as 12h or 90d; 0 if the text is invalid.
func longDuration(text string) time.Duration {
	if number, ok := strings.CutSuffix(text, "d"); ok {
		if days, err := strconv.ParseUint(number, 10, 16); err == nil {
			return time.Duration(days) * 24 * time.Hour
		}
	}
	d, _ := time.ParseDuration(text)
	return d
}

// endsWithinLine reports whether w is a file whose last line has no line end. Appending to that line would invalidate it.
func endsWithinLine(w io.Writer) bool {
	out := output.File(w)
	if out == nil {
		return false
	}
	b, err := textfile.ReadFile(fmt.Sprint("/proc/self/fd/", out.Fd()), textfile.MaxFile) // out is not open for reading
	return err == nil && len(b) > 0 && b[len(b)-1] != '\n'
}
