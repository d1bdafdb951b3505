// Package unixsocket explains why a connection to a Unix socket of another program fails, and how to fix it.
package unixsocket

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Account is a user with its groups.
type Account struct {
	Name   string
	UID    int
	Groups []int
}

// Self returns the account of this process.
func Self() Account {
	a := Account{Name: strconv.Itoa(os.Geteuid()), UID: os.Geteuid()}
	if u, err := user.LookupId(a.Name); err == nil {
		a.Name = u.Username
	}
	a.Groups, _ = os.Getgroups()
	a.Groups = append(a.Groups, os.Getegid())
	return a
}

// Lookup returns an account of this host by name.
func Lookup(name string) (Account, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return Account{}, err
	}
	a := Account{Name: name}
	if a.UID, err = strconv.Atoi(u.Uid); err != nil {
		return a, err
	}
	groups, err := u.GroupIds()
	for _, g := range groups {
		if id, err := strconv.Atoi(g); err == nil {
			a.Groups = append(a.Groups, id)
		}
	}
	return a, err
}

// Check returns why an account cannot connect to the socket at path, as far as the file system shows; nil if nothing prevents it.
// It does not connect.
func Check(path string, a Account) error {
	var st unix.Stat_t
	switch err := unix.Stat(path, &st); {
	case errors.Is(err, unix.EACCES):
		return errors.New(blocked(path))
	case err != nil:
		return err
	case st.Mode&unix.S_IFMT != unix.S_IFSOCK:
		return errors.New("not a socket")
	}
	var write uint32 // the permission that counts for the account
	switch {
	case a.UID == int(st.Uid):
		write = 0o200
	case slices.Contains(a.Groups, int(st.Gid)):
		write = 0o020
	default:
		write = 0o002
	}
	if a.UID == 0 || st.Mode&write != 0 {
		return nil
	}
	owner, group := strconv.Itoa(int(st.Uid)), strconv.Itoa(int(st.Gid))
	if u, err := user.LookupId(owner); err == nil {
		owner = u.Username
	}
	if g, err := user.LookupGroupId(group); err == nil {
		group = g.Name
	}
	what := fmt.Sprintf("user %s may not connect to this socket of %s:%s with mode %04o", a.Name, owner, group, st.Mode&0o777)
	if st.Mode&0o020 == 0 || st.Gid == 0 {
		return fmt.Errorf("%s: have its program create it with mode 0660 and a group of which %s is a member", what, a.Name)
	}
	return fmt.Errorf("%s: run usermod -aG %s %s and restart the service", what, group, a.Name)
}

// blocked returns the reason why path cannot be reached: a directory that this process may not enter.
func blocked(path string) string {
	for dir := filepath.Dir(path); dir != "/" && dir != "."; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil {
			return "the directory " + dir + " may not be entered"
		}
	}
	return "permission denied"
}

// Explain adds the likely cause to err, the result of connecting to the socket at path.
func Explain(path string, err error) error {
	why := ""
	switch {
	case errors.Is(err, unix.EACCES):
		if denied := Check(path, Self()); denied != nil {
			why = denied.Error()
		}
	case errors.Is(err, unix.ENOENT):
		why = Private(path)
	case errors.Is(err, unix.ECONNREFUSED):
		why = "no program listens there"
	case errors.Is(err, unix.EAGAIN):
		why = "its program accepts connections too slowly, and the backlog is full"
	}
	if why == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, why)
}

// Private returns why services with PrivateTmp and ProtectHome, such as the distributor, cannot access the socket at path; "" if they can.
func Private(path string) string {
	for _, dir := range []string{"/tmp/", "/var/tmp/"} {
		if strings.HasPrefix(path, dir) {
			return "services with PrivateTmp have a " + strings.TrimSuffix(dir, "/") + " of their own: use a socket below /run"
		}
	}
	for _, dir := range []string{"/home/", "/root/", "/run/user/"} {
		if strings.HasPrefix(path, dir) {
			return "services with ProtectHome cannot access " + strings.TrimSuffix(dir, "/") + ": use a socket in another directory below /run"
		}
	}
	return ""
}
