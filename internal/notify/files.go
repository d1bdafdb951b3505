package notify

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"unicode/utf8"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/textfile"
)

const maxSecret = 4 << 10 // bytes

// readSecret reads the first line of a file that must be unreadable for others.
func readSecret(path string) ([]byte, error) {
	b, err := textfile.ReadSecret(path, maxSecret)
	if err != nil {
		return nil, err
	}
	b = textfile.DecodeAny(b) // a signature key may have any bytes
	line, _, _ := bytes.Cut(b, []byte("\n"))
	if line = bytes.TrimSuffix(line, []byte("\r")); len(line) == 0 {
		return nil, fmt.Errorf("%s: the first line is empty", path)
	}
	return line, nil
}

// readCA returns the certificates of a PEM file, and its content.
func readCA(path string) (*x509.CertPool, []byte, error) {
	b, err := certfile.ReadPEM(path)
	if err != nil {
		return nil, nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(b) {
		return nil, nil, fmt.Errorf("%s: contains no PEM certificate", path)
	}
	return pool, b, nil
}

// CheckFiles reads the files of a sink as a delivery would. It returns missing files and suspicious content as warnings, and
// everything else as an error.
func CheckFiles(s *notifyconf.Sink) (warnings, err error) {
	secret, public := s.Files()
	for _, path := range secret {
		b, e := readSecret(path)
		if e == nil && s.Mail != nil {
			_, _, e = splitAuth(path, b)
		}
		if len(bytes.Trim(b, " \t")) != len(b) {
			warnings = errors.Join(warnings, fmt.Errorf("%s: the first line begins or ends with a space, which is used as part of the secret", path))
		}
		warnings, err = classify(warnings, err, e)
	}
	for _, path := range public {
		_, _, e := readCA(path)
		warnings, err = classify(warnings, err, e)
	}
	return warnings, err
}

func classify(warnings, err, e error) (error, error) {
	switch {
	case errors.Is(e, fs.ErrNotExist):
		return errors.Join(warnings, e), err
	case e != nil:
		return warnings, errors.Join(err, e)
	}
	return warnings, err
}

// splitAuth splits USER:PASSWORD. Its errors do not contain the line.
func splitAuth(path string, line []byte) (user, password string, err error) {
	if !utf8.Valid(line) { // RFC 4616, section 2
		return "", "", fmt.Errorf("%s: the first line is not UTF-8: save the file as UTF-8", path)
	}
	u, p, found := bytes.Cut(line, []byte(":"))
	if !found || len(u) == 0 || len(p) == 0 {
		return "", "", fmt.Errorf("%s: the first line is not USER:PASSWORD", path)
	}
	return string(u), string(p), nil
}
