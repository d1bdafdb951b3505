package access

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestNewToken(t *testing.T) {
	token, line, err := NewToken("deployer:web,pool=app,my%20shop", "ci", time.Time{})
	if err != nil || strings.Contains(line, token) {
		t.Fatalf("%q, %v", line, err)
	}
	list, invalid := ParseUsers("users", line+"\r\nadmin carol\n", true)
	if invalid != nil {
		t.Fatal(invalid)
	}
	ci, carol := &list[0], &list[1]
	hash := strings.Fields(line)[3]
	if !ci.HasToken(sha256.Sum256([]byte(token))) || ci.HasToken(sha256.Sum256([]byte(hash))) || carol.HasToken(sha256.Sum256(nil)) {
		t.Error("only the token may match")
	}
	for service, want := range map[[2]string]bool{{"web", ""}: true, {"shop", "app"}: true, {"app", ""}: false, {"admin", "web"}: false} {
		if got := ci.CoversService(service[0], service[1]); got != want {
			t.Errorf("service and pool %q: got %v", service, got)
		}
	}
	if !ci.CoversService("my shop", "") || !ci.CoversPool("web") || !ci.CoversPool("app") || ci.CoversPool("web2") {
		t.Error("wrong pools")
	}
	for _, name := range []string{"", " ", "a\nadmin b", "a:b"} {
		if _, _, err := NewToken("viewer", name, time.Time{}); err == nil {
			t.Errorf("accepted the name %q", name)
		}
	}
}

func hashOf(token string) string { return fmt.Sprintf(" sha256 %x", sha256.Sum256([]byte(token))) }

func TestValidLines(t *testing.T) {
	const token = "secret-0123456789"
	for name, tc := range map[string]struct{ line, want string }{
		"plain token":            {"admin ci " + token, "admin ci" + hashOf(token)},
		"token with # and quote": {`admin ci "secret#0123456789`, "admin ci" + hashOf(`"secret#0123456789`)},
		"comment after a token":  {"admin ci " + token + " # for the pipeline", "admin ci" + hashOf(token)},
		"comment like a token":   {"admin ops #certificate-of-ops", "admin ops"},
		"comment in Latin-1":     {"admin ops # J\xfcrgen's", "admin ops"},
		"quoted name":            {`admin "Maria Hernandez-Villanueva"`, `admin "Maria Hernandez-Villanueva"`},
		"single quotes":          {`admin 'Carol "C" #1' ` + token, `admin "Carol \"C\" #1"` + hashOf(token)},
		"apostrophe":             {`admin O'Brien`, `admin O'Brien`},
		"date":                   {"admin ci " + token + " expires 2030-01-31", "admin ci" + hashOf(token) + " expires 2030-01-31T00:00:00Z"},
		"time of a certificate":  {"admin ci expires 2030-01-31T18:00:00+01:00", "admin ci expires 2030-01-31T17:00:00Z"},
	} {
		list, invalid := ParseUsers("users", tc.line, true)
		if len(list) != 1 || list[0].String() != tc.want {
			t.Errorf("%s: got %v, %v, want %s", name, list, invalid, tc.want)
		}
	}
}

// An invalid line grants nothing, does not affect its neighbours, and its error does not contain the token.
func TestInvalidUsers(t *testing.T) {
	const token = "secret-0123456789"
	for line, want := range map[string]string{
		"deployer ci " + token:               "needs names",
		"deployer:web, ci " + token:          "needs names",
		"deployer:* ci " + token:             "without wildcards",
		"deployer:pool= ci " + token:         "needs names",
		"operator:web ci " + token:           "cannot be limited",
		token + " ci":                        "the role must be",
		"admin ci sha256 " + token:           "64 hexadecimal digits",
		"admin ci" + hashOf(""):              "hash of a token",
		"viewer eve secret":                  "the token is too short",
		"admin " + token + " ci":             "the token is too short",
		"operator Carol Smith":               "quote a name with spaces",
		"viewer eve " + token + " and more":  "must be one line",
		"viewer first":                       `"first" is a duplicate of line 1`,
		"viewer j\xfcrgen " + token:          "is not UTF-8",
		`admin "Carol ` + token:              "must end with its quote",
		`admin "" ` + token:                  "must not be empty",
		"admin # nobody yet":                 "must be one line",
		"admin ci " + token + " expires 90d": "the expiry must be",
		"admin ci " + token + " expires":     "must be one line",
		"admin ci expires 0001-01-01":        "the expiry must be",
		"viewer bobadmin ci" + hashOf(token): "must be one line",
	} {
		list, invalid := ParseUsers("users", "admin first\n"+line+"\nviewer last\n", true)
		if len(list) != 2 || len(invalid) != 1 {
			t.Errorf("%s: got %v, %v", line, list, invalid)
			continue
		}
		text := invalid[0].Detail()
		if !strings.HasPrefix(text, "users:2: ") || !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%s: got %s, want %q", line, text, want)
		}
	}
}

// Viewers see the names of users, so a token in the place of the name must not become one.
func TestTokenAsName(t *testing.T) {
	token, _, _ := NewToken("admin", "ci", time.Time{})
	for name, rest := range map[string]string{"omitted name": "", "with an expiry": " expires 2020-01-01", "swapped": " the-deploy-pipeline"} {
		list, invalid := ParseUsers("users", "admin "+token+rest, false)
		if len(list) != 0 || len(invalid) != 1 || strings.Contains(invalid[0].Detail(), token) {
			t.Errorf("%s: got %v, %v", name, list, invalid)
		}
	}
	if _, _, err := NewToken("admin", token, time.Time{}); err == nil {
		t.Error("NewToken accepted a token as the name")
	}
}

func TestSurnames(t *testing.T) {
	for word, surname := range map[string]bool{
		"Hernandez-Villanueva": true, "Wolfeschlegelsteinhausen": true, "O'Sullivan-McCarthy": true, "García-Fernández": true,
		"van-der-Westhuizen": true, "HERNANDEZ-VILLANUEVA": true, "Παπαδημητρίου": true,
		"d'Alessandro-Rossi": true, "ศรีสวัสดิ์": true,
		"correct-horse-battery-staple": false, "Correct-Horse-Battery-Staple": false, "aBcDeFgHiJkLmNoPq": false, "Villanueva-2026-abc": false,
		"abcdefghijklmnopq": false, "QWERTZUIOPASDFGHJKL": false, "ABCD-EFGH-IJKL-MNOP": false, "XkqPwzRtmLbvNcdYhs": false,
	} {
		line := "admin Maria " + word
		if list, _ := ParseUsers("users", line, false); len(list) != 1 {
			t.Errorf("%s is not a token without client_ca", word)
		}
		list, invalid := ParseUsers("users", line, true)
		if (len(list) == 0) != surname {
			t.Errorf("%s: got %v, %v", word, list, invalid)
		}
		for _, e := range invalid {
			if !strings.Contains(e.Detail(), `admin "Maria `+word+`"`) || !strings.Contains(e.Detail(), "admin Maria"+hashOf(word)) {
				t.Errorf("%s lacks a spelling", e.Detail())
			}
			if strings.Contains(e.Error(), word) {
				t.Errorf("%v has what may be a token", e)
			}
		}
	}
}

func TestDigestOfUsers(t *testing.T) {
	const token = "secret-0123456789"
	digest := func(text string) string {
		list, _ := ParseUsers("users", text, true)
		return digestOf(list)
	}
	base := digest("deployer:a,b ci " + token + "\nadmin carol\n")
	for name, tc := range map[string]struct {
		text  string
		equal bool
	}{
		"other spelling": {"# users\r\nadmin \"carol\"\r\ndeployer:b,a  ci" + hashOf(token), true},
		"revoked":        {"admin carol\n", false},
		"other role":     {"deployer:a,b ci " + token + "\nviewer carol\n", false},
		"other token":    {"deployer:a,b ci " + token + "x\nadmin carol\n", false},
		"expiry":         {"deployer:a,b ci " + token + " expires 2030-01-31\nadmin carol\n", false},
	} {
		if (digest(tc.text) == base) != tc.equal {
			t.Errorf("%s: want equal %v", name, tc.equal)
		}
	}
}

func TestScopes(t *testing.T) {
	deployer := &User{Role: Deployer, Scope: []string{"web", "pool=blue", "pool="}}
	writer, operator := &User{Role: SourceWriter, Scope: []string{"consul"}}, &User{Role: Operator}
	for name, tc := range map[string]struct{ got, want bool }{
		"listed service":             {deployer.CoversService("web"), true},
		"service without pools":      {deployer.CoversService("db"), false},
		"service with an empty pool": {deployer.CoversService("db", ""), false},
		"listed pool":                {deployer.CoversService("db", "blue"), true},
		"one of two pools":           {deployer.CoversService("db", "blue", "green"), false},
		"service of an operator":     {operator.CoversService("db"), true},
		"listed source":              {writer.CoversSource("consul"), true},
		"other source":               {writer.CoversSource("nomad"), false},
		"source of an operator":      {operator.CoversSource("nomad"), true},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: covered: %t", name, tc.got)
		}
	}
}
