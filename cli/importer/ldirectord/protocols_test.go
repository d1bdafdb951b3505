package ldirectord

import (
	"strings"
	"testing"
)

func TestChecksSpeakTheProtocol(t *testing.T) {
	for _, tc := range []struct{ port, own, want string }{
		{"143", "", `steps: [{expect: '^\* OK'}, {send: 'a LOGOUT\r\n', expect: 'a OK'}]`},
		{"995", "", `{type: tls,`},
		{"995", "", `expect: '^\+OK'`},
		{"21", "", `(?m)^220 `},
		{"389", "", `\x61.{1,5}`},
		{"5432", "", `expect: '^[SN]'`},
		{"3306", "login=\"a\"\n\tpasswd=\"hunter2\"", "does not log in"},
		{"6379", "service=simpletcp\n\trequest=\"PING\\n\"\n\treceive=\"PONG\"", `steps: [{send: 'PING\n', expect: '(?m-s)PONG'}]`},
		{"7", "service=simpletcp\n\tprotocol=udp\n\trequest=\"a\"\n\treceive=\"a\"", `{type: udp,`},
		{"1812", "protocol=udp\n\tsecret=\"hunter2\"", "require_reply: "},
	} {
		_, got := imported(t, "virtual=192.0.2.10:"+tc.port+"\n\t"+tc.own+"\n\treal=10.0.0.11:"+tc.port+" gate\n")
		if !strings.Contains(got, tc.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s, %s: want %s and no password in\n%s", tc.port, tc.own, tc.want, got)
		}
	}
}
