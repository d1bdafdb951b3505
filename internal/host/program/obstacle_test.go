package program

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFindObstacle(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"good": "#! /bin/sh -e\n", "bare": "exit 0\n", "crlf": "#!/bin/sh\r\n",
		"plain": "#!/bin/sh\n"} {
		mode := os.FileMode(0o700)
		if name == "plain" {
			mode = 0o600
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct{ command, user, want string }{
		{"/bin/true", "", "<nil>"},
		{"DIR/good", "", "<nil>"},
		{"DIR/bare", "", "DIR/bare: it does not begin with a line such as #!/bin/sh"},
		{"DIR/crlf", "", `its interpreter "/bin/sh\r" cannot be run`},
		{"DIR/plain", "", "DIR/plain: it is not executable"},
		{"DIR", "", "DIR: it is not executable"},
		{"DIR/none", "", "DIR/none: program not found"},
		{"DIR/good", "no-such-user", "its user no-such-user does not exist"},
		{"DIR/good", "daemon", "the mode of DIR/good denies its user access"},
		{"/usr/bin/env|true", "", "<nil>"},
		{"/usr/bin/env|A=b|true", "", "<nil>"},
		{"/usr/bin/env|no-such-program", "", "no-such-program: program not found"},
		{"/bin/sh|DIR/plain", "", "<nil>"},
		{"/bin/sh|DIR/none", "", "DIR/none: program not found"},
		{"/bin/sh|-c|exec 'DIR/bare' \"$A\"", "", "<nil>"},
		{"/bin/sh|-c|exec 'DIR/plain' '-a'", "", "DIR/plain: it is not executable"},
		{"/bin/sh|-c|exec '/bin/sh' 'DIR/none' \"$A\"", "", "DIR/none: program not found"},
	} {
		got := fmt.Sprint(FindObstacle(strings.Split(strings.ReplaceAll(tc.command, "DIR", dir), "|"), tc.user))
		if !strings.Contains(strings.ReplaceAll(got, dir, "DIR"), tc.want) {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
