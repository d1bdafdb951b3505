package tickets

import "encoding/base64"

// Format is a key file format.
type Format string

const (
	// Nginx reads one file per key, with exactly 48 or 80 bytes. It issues tickets with the first file in its configuration
	// (ssl_session_ticket_key).
	Nginx Format = "nginx"
	// HAProxy reads at least three lines of base64 and keeps the last three. It issues tickets with the second to last one
	// (tls-ticket-keys).
	HAProxy Format = "haproxy"
	// Apache reads a single key of 48 bytes (SSLSessionTicketKeyFile).
	Apache Format = "apache"
	// Raw is a concatenation of keys. Tickets are issued with the first one. Drover's distributor reads it.
	Raw Format = "raw"
)

// Formats lists all formats.
var Formats = []Format{Nginx, HAProxy, Apache, Raw}

// apacheSize is the key size of Apache in bytes: 16 each for the name, HMAC-SHA256 and AES-128.
const apacheSize = 48

// File is one key file.
type File struct {
	Suffix  string // appended to the configured path
	Content []byte
}

// Suffixes returns the suffixes of the files of a format.
func (f Format) Suffixes() []string {
	if f == Nginx {
		return []string{".previous", ".next", ""}
	}
	return []string{""}
}

// Files returns the key files for a format. The file with the issuing key is last, so that a server that reads them while they are being
// written accepts the tickets that it issues.
func (w *Window) Files(f Format) []File {
	switch f {
	case Nginx:
		return []File{{".previous", w.Previous.b[:]}, {".next", w.Next.b[:]}, {"", w.Current.b[:]}}
	case HAProxy:
		var text []byte
		for _, k := range []*Key{&w.Previous, &w.Current, &w.Next} {
			text = append(base64.StdEncoding.AppendEncode(text, k.b[:]), '\n')
		}
		return []File{{"", text}}
	case Apache:
		return []File{{"", w.Current.b[:apacheSize]}}
	case Raw:
		var all []byte
		for _, k := range []*Key{&w.Current, &w.Previous, &w.Next} {
			all = append(all, k.b[:]...)
		}
		return []File{{"", all}}
	}
	return nil
}
