package passwords

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/drover-lb/drover/distributor/internal/fair"
)

// Hashes of "Passwort ä:1", made with htpasswd of Apache 2.4, openssl passwd and crypt(3).
var hashes = map[string]string{
	"bcrypt":       "$2y$05$Qz7yjfK6s30TVr8PlQomcuNTTGGRAZ6flIYNxAe7NYQumZf/lKr2W",
	"apr1":         "$apr1$8NFnKhh4$wgVMUV2vKzMit9ZW6yVWl/",
	"md5":          "$1$kv4WRmEV$wrrzUCiN3w2HtDPdMGUYN/",
	"sha256":       "$5$b2L3qqdqGDPcNecg$ln1bbi.CS4thQ6OTbDsRuhALQRLGbiSeIvQ.Ox5hu/5",
	"sha256rounds": "$5$rounds=7000$abcdefgh$DFMUR45hc9J8xDdxG4eRiUUaC0bzB5bjyJQbOmI8QC7",
	"sha512":       "$6$Rqs0GRph5zuUprVp$1vn3VAkxvFD4DSCa2cYRy3ofc1h3pRQhN/9.hIWsYI.ySGpJy3mrNOqWKw0FP.fZ/DfZ.ilA0yEXUVHM2T92M.",
	"sha":          "{SHA}WdPuL9G7RG99qttO+rCbxVSmR2k=",
	"ssha":         "{SSHA}sgrWM+3yS51/Pv+rjFCC/nTipTFzYWx0MTIzNA==",
}

func check(c *Checker, u *Users, name, password string) (r Result, known bool) {
	done := make(chan Result, 1)
	if r = c.Check(u, name, password, func(r Result) { done <- r }); r != Pending {
		return r, true
	}
	return <-done, false
}

func TestFormats(t *testing.T) {
	file := "# comment\n\n"
	for name, hash := range hashes {
		file += name + ":" + hash + "\r\n"
	}
	u, err := Parse([]byte(file + "sha:" + hashes["apr1"][:len(hashes["apr1"])-1] + "x:a second line of a user, with a comment\n"))
	if err != nil || u.Len() != len(hashes) {
		t.Fatalf("got %v, %v", u, err)
	}
	c := NewChecker()
	for name := range hashes {
		for _, x := range []struct {
			password string
			want     Result
			known    bool
		}{{"Passwort ä:1", Good, false}, {"Passwort ä:1", Good, true}, {"Passwort ä:2", Bad, false}, {"", Bad, false}, {"Passwort ä:2", Bad, false}} {
			if got, known := check(c, u, name, x.password); got != x.want || known != x.known {
				t.Errorf("%s with %q: got %d, known %v", name, x.password, got, known)
			}
		}
	}
	if got, known := check(c, u, "unknown", "Passwort ä:1"); got != Bad || known {
		t.Errorf("an unknown user got %d, known %v; it must take as long as a wrong password", got, known)
	}

	// A changed hash for the same password requires a new check.
	u, err = Parse([]byte("bcrypt:" + hashes["sha"]))
	if err != nil {
		t.Fatal(err)
	}
	if got, known := check(c, u, "bcrypt", "Passwort ä:1"); got != Good || known {
		t.Errorf("after a change of the hash: got %d, known %v", got, known)
	}
	if u, err = Parse(nil); err != nil {
		t.Fatal(err)
	}
	if got, _ := check(c, u, "bcrypt", "Passwort ä:1"); got != Bad {
		t.Errorf("without any user: got %d", got)
	}
}

func TestInvalidFiles(t *testing.T) {
	for text, want := range map[string]string{
		"a:" + hashes["sha"] + "\nbob": "line 2: expected USER:HASH",
		":" + hashes["sha"]:            "line 1: expected USER:HASH",
		"bob:secret":                   `line 1 ("bob"): unknown password hash`,
		"bob:rqXexS6ZhobKA":            `line 1 ("bob"): unknown password hash`, // DES
		"bob:" + strings.Replace(hashes["bcrypt"], "05", "31", 1):         "the cost of bcrypt is 31: must be 4 to 17",
		"bob:" + strings.Replace(hashes["sha256rounds"], "7", "99999", 1): "SHA-crypt has 99999000 rounds: must be 1000 to 1000000",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "$") {
			t.Errorf("%q\ngot  %v\nwant %s, without the hash", text, err, want)
		}
	}
}

// Many requests with the same credentials cost one check, and there is a limit for others.
func TestManyChecks(t *testing.T) {
	u, err := Parse([]byte("a:" + hashes["sha"]))
	if err != nil {
		t.Fatal(err)
	}
	c := NewChecker()
	c.queue = fair.New(1)
	occupied, release := make(chan struct{}), make(chan struct{})
	c.queue.Submit(netip.IPv6Loopback(), func() { close(occupied); <-release }, nil)
	<-occupied
	done := make(chan Result, 2*maxQueue)
	for range 100 {
		if r := c.Check(u, "a", "Passwort ä:1", func(r Result) { done <- r }); r != Pending {
			t.Fatalf("got %d", r)
		}
	}
	n := 1
	for c.Check(u, "a", strings.Repeat("x", n), func(r Result) { done <- r }) == Pending {
		n++
	}
	if n != fair.PerClient {
		t.Errorf("%d checks are waiting, want %d", n, fair.PerClient)
	}
	result, cancel := c.CheckFor(netip.MustParseAddr("192.0.2.1"), u, "a", "other", func(Result) { t.Error("a cancelled check has run") })
	if result != Pending {
		t.Fatalf("another client got %d", result)
	}
	cancel()
	close(release)
	good := 0
	for range 100 + n - 1 {
		if <-done == Good {
			good++
		}
	}
	if good != 100 {
		t.Errorf("%d checks succeeded, want 100", good)
	}
}

func TestInvalidLinesAreSkipped(t *testing.T) {
	valid := "a:" + hashes["sha"] + "\n"
	for text, want := range map[string]int{
		"b:locked\n" + valid:                  1,
		"a:locked\n" + valid:                  0,
		valid + "daemon:*:19000:0:99999:7:::": 0,
	} {
		if u, err := Parse([]byte(text)); err == nil || u.Len() != want {
			t.Errorf("%q: got %d users and %v, want %d and an error", text, u.Len(), err, want)
		}
	}
}
