package clientcert

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"
	"unicode"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/textfile"
)

// maxRevocationFile is the size limit for a file of revocation lists: about a million entries.
const maxRevocationFile = 64 << 20

// Revocations are the revoked certificates of several issuers. The zero value has none.
type Revocations struct {
	path    string
	serials map[string]map[string]bool // by the canonical name of the issuer
	lists   []revocationList
}

type revocationList struct {
	issuer  string
	known   bool      // a CA certificate has the issuer's name
	expires time.Time // may be zero
}

// ReadRevocations reads certificate revocation lists: any number in PEM or DER format. It trusts the file as it does the one with the
// authorities, and checks no signatures.
func ReadRevocations(path string, authorities []*x509.Certificate) (Revocations, error) {
	b, err := textfile.ReadFile(path, maxRevocationFile)
	if err != nil {
		return Revocations{}, err
	}
	known := map[string]bool{}
	for _, c := range authorities {
		known[canonicalName(c.RawSubject)], known[canonicalName(c.RawIssuer)] = true, true
	}
	r := Revocations{path: path, serials: map[string]map[string]bool{}}
	der, err := toDER(b)
	for err == nil && (len(der) > 0 || len(r.lists) == 0) {
		der, err = r.add(der, known)
	}
	if err != nil {
		return Revocations{}, fmt.Errorf("%s: %w: it must contain certificate revocation lists in PEM or DER format", path, err)
	}
	return r, nil
}

// WithReadableLists returns r with the entries of all lists that can be read in the current version of its file, which may be damaged.
func (r *Revocations) WithReadableLists() Revocations {
	out := Revocations{path: r.path, serials: map[string]map[string]bool{}}
	for issuer, serials := range r.serials {
		out.serials[issuer] = maps.Clone(serials)
	}
	file, _ := textfile.ReadFile(r.path, maxRevocationFile) // the caller has reported the error
	for _, text := range [][]byte{textfile.DecodeAny(file), file} {
		for part := range bytes.SplitSeq(text, []byte(beginPEM)) {
			if block, _ := pem.Decode(certfile.DecodePEM(append([]byte(beginPEM), part...))); block != nil {
				out.addReadable(block.Bytes)
			}
		}
	}
	out.addReadable(file)
	out.lists = r.lists
	return out
}

const beginPEM = "-----BEGIN "

// addReadable adds the lists in DER format that begin anywhere in b.
func (r *Revocations) addReadable(b []byte) {
	const sequence = 0x30 // the tag of a list
	for len(b) > 1 {
		if b[0] == sequence {
			if rest, err := r.add(b, nil); err == nil {
				b = rest
				continue
			}
		}
		b = b[1:]
	}
}

// notComment matches the remains of a list in the text between PEM blocks: binary data, a boundary, or a line of base64.
var notComment = regexp.MustCompile(`(?m)[\x00-\x08]|--(BEGIN|END)|^\s*[A-Za-z0-9+/=]{64,}\s*$`)

// toDER concatenates the DER values and the content of the PEM blocks in a file. It omits only comments.
func toDER(file []byte) (der []byte, err error) {
	b := textfile.DecodeAny(file)
	// Data that was appended to UTF-16 in another encoding becomes arbitrary ideographs.
	if len(b) > 0 && file[0] >= 0xfe && bytes.ContainsFunc(b, func(r rune) bool { return unicode.Is(unicode.Han, r) }) {
		return nil, errors.New("only a part of the file is UTF-16")
	}
	for n := 1; len(b) > 0; n++ {
		var sequence []asn1.RawValue
		b = bytes.TrimLeft(b, " \t\r\n")
		if rest, err := asn1.Unmarshal(b, &sequence); err == nil {
			der, b = append(der, b[:len(b)-len(rest)]...), rest
			continue
		}
		comment, _, found := bytes.Cut(b, []byte(beginPEM))
		_, rest, _ := bytes.Cut(b, []byte("-----END "))
		_, rest, _ = bytes.Cut(rest, []byte("-----"))
		text := b[min(len(comment), len(b)-len(rest)) : len(b)-len(rest)]
		block, _ := pem.Decode(certfile.DecodePEM(text))
		if notComment.Match(comment) || found && (block == nil || bytes.Count(text, []byte("--BEGIN")) > 1) {
			return nil, fmt.Errorf("entry %d is damaged", n)
		}
		if found {
			der = append(der, block.Bytes...)
		}
		b = rest
	}
	return der, nil
}

// oidCertificateIssuer names the issuer of an entry, and of those that follow it (RFC 5280, section 5.3.3).
var oidCertificateIssuer = asn1.ObjectIdentifier{2, 5, 29, 29}

// add adds the list at the beginning of der, and returns what follows it.
func (r *Revocations) add(der []byte, known map[string]bool) (rest []byte, err error) {
	// x509.ParseRevocationList rejects version 1, which "openssl ca -gencrl" writes unless it has a crlnumber file.
	var crl struct {
		Content struct {
			Version    int `asn1:"optional"`
			Signature  pkix.AlgorithmIdentifier
			Issuer     asn1.RawValue
			ThisUpdate time.Time
			NextUpdate time.Time                 `asn1:"optional"`
			Revoked    []pkix.RevokedCertificate `asn1:"optional"`
			Extensions []pkix.Extension          `asn1:"tag:0,optional,explicit"`
			Unknown    asn1.RawValue             `asn1:"optional"` // encoding/asn1 would skip it
		}
		Algorithm pkix.AlgorithmIdentifier
		Signature asn1.BitString
	}
	rest, err = asn1.Unmarshal(der, &crl)
	if err != nil || crl.Content.Unknown.FullBytes != nil {
		return nil, fmt.Errorf("entry %d is missing or of another type", len(r.lists)+1)
	}
	issuer := canonicalName(crl.Content.Issuer.FullBytes)
	r.lists = append(r.lists, revocationList{formatName(crl.Content.Issuer.FullBytes), known[issuer], crl.Content.NextUpdate})
	for _, entry := range crl.Content.Revoked {
		if i := slices.IndexFunc(entry.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(oidCertificateIssuer) }); i >= 0 {
			var names struct {
				Directory asn1.RawValue `asn1:"tag:4"`
			}
			if _, err := asn1.Unmarshal(entry.Extensions[i].Value, &names); err != nil {
				return nil, fmt.Errorf("the issuer of serial number %x is not a distinguished name", entry.SerialNumber)
			}
			issuer = canonicalName(names.Directory.Bytes)
		}
		if r.serials[issuer] == nil {
			r.serials[issuer] = map[string]bool{}
		}
		r.serials[issuer][entry.SerialNumber.Text(16)] = true
	}
	return rest, nil
}

// Revoked reports whether the issuer of a certificate has revoked it.
func (r *Revocations) Revoked(c *x509.Certificate) bool {
	return len(r.serials) > 0 && r.serials[canonicalName(c.RawIssuer)][c.SerialNumber.Text(16)]
}

// Warnings describes the lists that have expired or have an unknown issuer. Their entries apply nevertheless.
func (r *Revocations) Warnings(now time.Time) (out []string) {
	for _, l := range r.lists {
		what := r.path + ": the revocation list of " + l.issuer
		if !l.known {
			out = append(out, what+" matches no CA certificate: use the list of the right CA, or add its issuer to the ca file")
		}
		if !l.expires.IsZero() && now.After(l.expires) {
			out = append(out, what+" expired on "+l.expires.UTC().Format(time.DateOnly)+": replace it with a current one")
		}
	}
	return out
}
