package access

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

func TestNewToken(t *testing.T) {
	token, line, err := NewToken("deployer:web,pool=app,my%20shop", "ci")
	if err != nil || strings.Contains(line, token) {
		t.Fatalf("%q, %v", line, err)
	}
	list, err := ParseUsers("users", line+"\r\nadmin carol\n")
	if err != nil {
		t.Fatal(err)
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
	for _, name := range []string{"", "a b", "a\nadmin b", "a:b"} {
		if _, _, err := NewToken("viewer", name); err == nil {
			t.Errorf("accepted the name %q", name)
		}
	}
}

func TestInvalidUsers(t *testing.T) {
	const token = "secret-0123456789"
	for line, want := range map[string]string{
		"deployer ci " + token:                                "needs names",
		"deployer:web, ci " + token:                           "needs names",
		"deployer:* ci " + token:                              "without wildcards",
		"deployer:pool= ci " + token:                          "needs names",
		"operator:web ci " + token:                            "cannot be limited",
		token + " ci":                                         "the role must be",
		"admin ci sha256 " + token:                            "64 hexadecimal digits",
		fmt.Sprintf("admin ci sha256 %x", sha256.Sum256(nil)): "hash of a token",
	} {
		if _, err := ParseUsers("users", line); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), token) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}
