package apiconn

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/textfile"
)

// Credentials identify a client and its directors. Regular files with a token or a client certificate are read again for each request or
// connection, so that they can be renewed.
type Credentials struct {
	Token     string // unless there is a TokenFile
	TokenFile string
	CAFile    string // PEM; "" for the CAs of the system
	CertFile  string // PEM
	KeyFile   string // PEM; "" if CertFile has the key
}

// ErrNoCredentials is the error for HTTPS without a token or a client certificate.
var ErrNoCredentials = errors.New("a director at an https URL needs a token or a client certificate")

// load validates the credentials, and returns the TLS configuration.
func (c *Credentials) load() (*tls.Config, error) {
	token, err := c.token()
	switch {
	case err != nil:
		return nil, err
	case c.KeyFile != "" && c.CertFile == "":
		return nil, fmt.Errorf("the key %s needs a client certificate", c.KeyFile)
	case token == "" && c.CertFile == "":
		return nil, ErrNoCredentials
	case !isRegular(c.TokenFile): // a pipe can be read only once
		c.Token, c.TokenFile = token, ""
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.CAFile != "" {
		b, err := readPEM(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("failed to read the CA: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(b) {
			return nil, fmt.Errorf("%s: has no PEM certificate", c.CAFile)
		}
	}
	if c.CertFile == "" {
		return config, nil
	}
	first, err := c.certificate()
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if isRegular(c.CertFile) && isRegular(cmp.Or(c.KeyFile, c.CertFile)) {
			return c.certificate()
		}
		return first, nil
	}
	return config, err
}

// token returns the current token; "" if there is none. Errors never contain it.
func (c *Credentials) token() (string, error) {
	text := c.Token
	if c.TokenFile != "" {
		b, err := textfile.ReadArgument(c.TokenFile, textfile.MaxFile)
		if err != nil {
			return "", fmt.Errorf("failed to read the token: %w", err)
		}
		text = string(textfile.DecodeAny(b))
	}
	text = strings.TrimSpace(text)
	switch {
	case text == "" && c.TokenFile != "":
		return "", fmt.Errorf("the token file %s is empty", c.TokenFile)
	case !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return r == ' ' || unicode.IsControl(r) }):
		return "", fmt.Errorf("%s must be one word in UTF-8: the token alone, without role and name", cmp.Or(c.TokenFile, "the token"))
	}
	return text, nil
}

func (c *Credentials) certificate() (*tls.Certificate, error) {
	pair, err := certfile.KeyPairFrom(readPEM, c.CertFile, cmp.Or(c.KeyFile, c.CertFile))
	if certfile.IgnoreDamage(err) != nil {
		return nil, fmt.Errorf("failed to read the client certificate: %w", err)
	}
	return &pair, nil
}

// readPEM reads certificates or a key from a file or a pipe.
func readPEM(path string) ([]byte, error) {
	b, err := textfile.ReadArgument(path, textfile.MaxFile)
	return certfile.DecodePEM(b), err
}

func isRegular(path string) bool {
	st, err := os.Stat(path)
	return err == nil && st.Mode().IsRegular()
}
