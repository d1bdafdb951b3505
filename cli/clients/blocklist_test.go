package clients

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestFormsOfBlockLists(t *testing.T) {
	const want = "192.0.2.0/24 198.51.100.7"
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("192.0.2.0/24\r\n198.51.100.7\r\n")
	for name, text := range map[string]string{
		"plain":                      "192.0.2.0/24\n198.51.100.7",
		"comments":                   "# a list; of 2\n\n192.0.2.0/24 # one\n  198.51.100.7/32 // two\n",
		"references":                 "; Last-Modified: 1 Jan\n192.0.2.0/24 ; SBL1\n198.51.100.7;SBL2\n",
		"counts":                     "192.0.2.0/24\t12\n198.51.100.7\t3\n",
		"ranges":                     "192.0.2.0-192.0.2.255\n198.51.100.7 - 198.51.100.7\n",
		"first, last and length":     "Start\tEnd\tNetblock\tAttacks\n192.000.002.000\t192.000.002.255\t24\t900\tA NET\n198.51.100.7\n",
		"CSV":                        "\"address\",\"score\"\r\n\"192.0.2.0/24\",100\r\n\"198.51.100.7\",90\r\n",
		"JSON":                       `{"cidr":"192.0.2.0/24","rir":"a#b"}` + "\n" + `{"cidr":"198.51.100.7/32"}` + "\n" + `{"type":"metadata"}`,
		"first and last":             "ip_v4,last,country\n192.0.2.0,192.0.2.255,XX\n198.51.100.7,198.51.100.7,XX\n",
		"netmasks":                   "192.0.2.0 255.255.255.0\n198.51.100.7 255.255.255.255\n",
		"netmasks after a slash":     "192.0.2.0/255.255.255.0\n198.51.100.7 / 255.255.255.255\n",
		"a spreadsheet's semicolons": "first;last;country\n192.0.2.0;192.0.2.255;XX\n\"198.51.100.7\";\"198.51.100.7\";\"XX\"\n",
		"an address in a comment":    "192.0.2.0/24 ; 203.0.113.9 was here\n198.51.100.7;12:30\n",
		"a space before the hyphen":  "192.0.2.0 -192.0.2.255\n198.51.100.7- 198.51.100.7\n",
		"dashes":                     "192.0.2.0 \u2013 192.0.2.255\n198.51.100.7\u2013198.51.100.7\n",
		"to":                         "\"192.0.2.0 to 192.0.2.255\",XX\n198.51.100.7 too many requests\n",
		"spaces at the slash":        "192.0.2.0 /24\n198.51.100.7 /login\n",
		"one line":                   "192.0.2.0/24, 198.51.100.7\n",
		"host bits":                  "192.0.2.9/24\n198.51.100.7\n",
		"byte-order mark":            "\ufeff192.0.2.0/24\r\n198.51.100.7\r\n",
		"UTF-16":                     utf16,
		"comments in another coding": "# M\xfcnchen\n192.0.2.0/24\n198.51.100.7\n",
	} {
		if got, err := ParseList("f", []byte(text)); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

// A list that is read in part would lift the bans of the rest.
func TestDamagedBlockListsAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "f has no prefixes",
		"# only a comment\n":                 "f has no prefixes",
		"Not Found\n":                        "f has no prefixes",
		"<html>\n<body>\n":                   `f:2: "<body>" is not an address`,
		"192.0.2.1\n198.51.10":               `f:2: "198.51.10" is not an address`,
		"192.0.2.1\nexample.com\n":           "f:2: ",
		"192.0.2.0 192.0.2.255\n":            "f:1: two addresses may be a range",
		"192.0.2.0;192.0.2.255\n":            "f:1: two addresses may be a range",
		"192.0.2.0/255.0.255.0\n":            "f:1: ",
		"192.0.2.300\n192.0.2.1\n":           "f:1: ",
		"192.0.2.1\n{\"cidr\": \"192.0.2.0":  "f:2: expected one JSON object",
		"192.0.2.1\n{\"ip\": \"192.0.2.2\"}": "f:2: ",
		"192.0.2.1\r192.0.2.2\rfoo\r":        "f:3: ",
		strings.Repeat("::1\n", 250_001):     "f:250001: the list exceeds the limit of 250000",
	} {
		if got, err := ParseList("f", []byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.40q: got %.3q, %v; want %s", text, got, err, want)
		}
	}
}
