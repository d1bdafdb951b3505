package clientcert

import (
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// attributeNames are the short names that OpenSSL prints, by object identifier.
var attributeNames = map[string]string{
	"2.5.4.3":                    "CN",
	"2.5.4.4":                    "SN",
	"2.5.4.5":                    "serialNumber",
	"2.5.4.6":                    "C",
	"2.5.4.7":                    "L",
	"2.5.4.8":                    "ST",
	"2.5.4.9":                    "street",
	"2.5.4.10":                   "O",
	"2.5.4.11":                   "OU",
	"2.5.4.12":                   "title",
	"2.5.4.13":                   "description",
	"2.5.4.15":                   "businessCategory",
	"2.5.4.17":                   "postalCode",
	"2.5.4.41":                   "name",
	"2.5.4.42":                   "GN",
	"2.5.4.43":                   "initials",
	"2.5.4.44":                   "generationQualifier",
	"2.5.4.46":                   "dnQualifier",
	"2.5.4.65":                   "pseudonym",
	"2.5.4.72":                   "role",
	"2.5.4.97":                   "organizationIdentifier",
	"0.9.2342.19200300.100.1.1":  "UID",
	"0.9.2342.19200300.100.1.3":  "mail",
	"0.9.2342.19200300.100.1.25": "DC",
	"1.2.840.113549.1.9.1":       "emailAddress",
	"1.2.840.113549.1.9.2":       "unstructuredName",
	"1.3.6.1.4.1.311.60.2.1.1":   "jurisdictionL",
	"1.3.6.1.4.1.311.60.2.1.2":   "jurisdictionST",
	"1.3.6.1.4.1.311.60.2.1.3":   "jurisdictionC",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name. The suffix makes encoding/asn1 expect a SET.
type attributeSET []attribute

// formatName formats a distinguished name in DER as "openssl x509 -nameopt RFC2253" does: all attributes, the last one first.
func formatName(der []byte) string {
	var name []attributeSET
	if _, err := asn1.Unmarshal(der, &name); err != nil {
		return fmt.Sprintf("#%X", der)
	}
	var parts []string
	for _, set := range slices.Backward(name) {
		var values []string
		for _, a := range slices.Backward(set) {
			values = append(values, a.String())
		}
		parts = append(parts, strings.Join(values, "+"))
	}
	return strings.Join(parts, ",")
}

func (a attribute) String() string {
	key, known := attributeNames[a.Type.String()]
	if !known {
		return fmt.Sprintf("%s=#%X", a.Type, a.Value.FullBytes)
	}
	var text string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err != nil {
		return fmt.Sprintf("%s=#%X", key, a.Value.FullBytes)
	}
	b := append([]byte(key), '=')
	for i, c := range []byte(text) {
		switch {
		case c < ' ' || c > '~':
			b = fmt.Appendf(b, `\%02X`, c)
		case strings.IndexByte(`,+"\<>;`, c) >= 0, i == 0 && c == '#', c == ' ' && (i == 0 || i == len(text)-1):
			b = append(b, '\\', c)
		default:
			b = append(b, c)
		}
	}
	return string(b)
}

// canonicalName returns the same string for distinguished names that differ only in encoding, case and spaces (RFC 5280, section 7.1).
func canonicalName(der []byte) string {
	var name []attributeSET
	if _, err := asn1.Unmarshal(der, &name); err != nil {
		return string(der)
	}
	sets := make([][]string, len(name))
	for i, set := range name {
		for _, a := range set {
			sets[i] = append(sets[i], a.Type.String()+"="+strings.Join(strings.Fields(strings.ToLower(norm.NFKC.String(a.text()))), " "))
		}
		slices.Sort(sets[i])
	}
	return fmt.Sprintf("%q", sets)
}

// text decodes a string of any type. Unlike encoding/asn1, it accepts characters that the type does not allow.
func (a attribute) text() string {
	const tagUniversalString = 28
	width := 1 // Latin-1
	switch {
	case a.Value.Tag == asn1.TagBMPString:
		width = 2
	case a.Value.Tag == tagUniversalString:
		width = 4
	case utf8.Valid(a.Value.Bytes):
		return string(a.Value.Bytes)
	}
	runes := make([]rune, (len(a.Value.Bytes)+width-1)/width)
	for i, b := range a.Value.Bytes {
		runes[i/width] = runes[i/width]<<8 | rune(b)
	}
	return string(runes)
}
