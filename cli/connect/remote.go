package connect

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/cmdline"
)

// socketCommands are the commands that do not work over HTTPS, with their subcommands.
var socketCommands = []string{"keys", "tickets", "voters", "page", "restart"}

// AddRemoteOptions adds the options for credentials to all commands with --director, and makes those fail that need the socket.
func AddRemoteOptions(list []*cli.Command) {
	for _, c := range list {
		addRemoteOptions(c, slices.Contains(socketCommands, c.Name))
	}
}

func addRemoteOptions(c *cli.Command, socketOnly bool) {
	for _, sub := range c.Subcommands {
		addRemoteOptions(sub, socketOnly)
	}
	if cmdline.Option(c.Flags, cmdline.DirectorFlag.Name) == nil {
		return
	}
	c.Flags = slices.Clip(c.Flags) // commands share lists
	for _, f := range cmdline.CredentialOptions {
		f.Hidden, f.TakesFile = socketOnly, true
		c.Flags = append(c.Flags, &f)
	}
	if action := c.Action; socketOnly && action != nil {
		c.Action = func(c *cli.Context) error {
			if apiconn.IsRemote(c.String(cmdline.DirectorFlag.Name)) {
				return cli.Exit(c.Command.HelpName+" does not work over HTTPS: run it on the director's host, "+
					"without --director and $DROVER_DIRECTOR", 2)
			}
			return action(c)
		}
	}
}

// To returns a client for the daemon at address, with the credentials on the command line. Errors have exit status 2.
func To(c *cli.Context, address string) (*api.Client, error) {
	if c.Command.HelpName == "drover maintenance" && len(apiconn.Split(address)) > 1 {
		return nil, cli.Exit("drover maintenance applies to one director: name only that one with --director", 2)
	}
	// With an unset variable in a script, the change would otherwise be made on this host, and without the limits of the role.
	if slices.ContainsFunc(cmdline.Arguments(c), isTokenOption) && !apiconn.IsRemote(address) {
		return nil, cli.Exit("--token-file and --cert-file need --director https://HOST:PORT", 2)
	}
	d, err := api.Connect(address, apiconn.Credentials{Token: os.Getenv(cmdline.TokenVariable), TokenFile: c.String("token-file"),
		CAFile: c.String("ca-file"), CertFile: c.String("cert-file"), KeyFile: c.String("key-file")})
	if errors.Is(err, apiconn.ErrNoCredentials) {
		err = fmt.Errorf("%w: use --token-file, $%s or --cert-file", err, cmdline.TokenVariable)
	}
	if err != nil {
		return nil, cli.Exit(err, 2)
	}
	if c.Command.HelpName == "drover events" { // each director numbers its own events
		d.Pin()
	}
	return d, nil
}

func isTokenOption(argument string) bool {
	name, _, _ := strings.Cut(argument, "=")
	return name == "--token-file" || name == "--cert-file"
}

// remoteAdvice returns what to do if no director responds over HTTPS.
func remoteAdvice(err error) string {
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	_, otherName := errors.AsType[x509.HostnameError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case untrusted:
		return "name the director's certificate or its CA with --ca-file"
	case otherName:
		return "use a name or an address that the certificate has as a subject alternative name"
	case plain:
		return "this port has no TLS: use the address of http: tls: listen in the director's file"
	case op != nil && op.Op == "remote error":
		return "is the client certificate valid, and its CA in http: tls: client_ca of the director's file?"
	}
	return "is drover-director running, with this address in http: tls: listen?"
}
