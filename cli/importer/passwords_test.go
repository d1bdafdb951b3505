package importer

import (
	"strings"
	"testing"
)

// In each command, "hidden" and 4711 are the only passwords.
func TestHidePasswords(t *testing.T) {
	for _, command := range []string{
		"curl -sf http://localhost:1967/health",
		"curl http://[::1]:8008/primary",
		"curl http://monitor:hidden@localhost:1967/health",
		"curl -u monitor:4711 http://localhost:1967/",
		"curl -sfu monitor:hidden http://localhost:1967/",
		"redis-cli -u redis://localhost:6379 ping",
		"redis-cli -u redis://:hidden@localhost:6379 ping",
		"redis-cli -p 6379 -a hidden ping",
		"redis-cli ping | grep -a PONG",
		"check_http -u http://localhost:8080/health",
		"check.sh -u localhost:8080",
		"check.sh --user monitor:hidden",
		"docker exec --user 1000:1000 web true",
		"mysqladmin -P3306 -phidden ping",
		"/usr/bin/mariadb-admin -u check -phidden ping",
		"/etc/keepalived/mysql.sh -phidden",
		`mysql -e "select 1; select 2" -phidden`,
		"mysqladmin ping && nc -z -p4000 localhost 3306",
		"/opt/mysql/bin/check -phidden",
		"env PGPASSWORD=hidden psql -p5432",
	} {
		want := strings.NewReplacer("hidden", "PASSWORD", "4711", "PASSWORD").Replace(command)
		for _, separator := range []string{" ", "\x00"} {
			if got := HidePasswords(strings.ReplaceAll(command, " ", separator)); got != strings.ReplaceAll(want, " ", separator) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
}
