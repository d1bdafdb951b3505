package cmdline

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/admin"
)

// ClusterTimeout limits a request to a director.
const ClusterTimeout = 15 * time.Second

var DirectorFlag = &cli.StringFlag{Name: "director", EnvVars: []string{"DROVER_DIRECTOR"}, Value: admin.DirectorSocket,
	DefaultText: admin.DirectorSocket, Usage: "connect to the director at `ADDRESS`: its socket, or a list of https://HOST:PORT"}

var ForceFlag = &cli.BoolFlag{Name: "force",
	Usage: "accept a VIP that is in use, a conflict with a source, a discarded version, or a new key while a director is down"}

// TokenVariable has the token itself, as CI systems provide secrets. There is no such option, because all users can see a command line.
const TokenVariable = "DROVER_TOKEN"

// CredentialOptions are the options for a director at an https URL.
var CredentialOptions = []cli.StringFlag{
	{Name: "token-file", EnvVars: []string{"DROVER_TOKEN_FILE"}, Usage: "with https: read the token from `FILE` instead of $" + TokenVariable},
	{Name: "ca-file", EnvVars: []string{"DROVER_CA_FILE"}, Usage: "with https: trust the certificates in `FILE` instead of the system's"},
	{Name: "cert-file", EnvVars: []string{"DROVER_CERT_FILE"}, Usage: "with https: use the client certificate in `FILE`"},
	{Name: "key-file", EnvVars: []string{"DROVER_KEY_FILE"}, Usage: "with https: read the key of the client certificate from `FILE`"},
}

// connectionOption returns the flag for --director or one of the options for credentials, which may precede the command; nil for others.
func connectionOption(argument string) cli.Flag {
	flags := []cli.Flag{DirectorFlag}
	for i := range CredentialOptions {
		flags = append(flags, &CredentialOptions[i])
	}
	return Option(flags, argument)
}
