// Package grant prepares a host for a distributor that does not run as root.
package grant

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// To makes a user the owner of everything that the distributor with the configuration in path writes: its status socket, the access log and
// the cluster key. The systemd unit runs it as root before each start. It skips files in directories where users other than root can write,
// because such a user could have replaced the file with a link to another one.
func To(name, path string) error {
	u, err := user.Lookup(name)
	if err != nil {
		return err
	}
	uid, err := strconv.Atoi(u.Uid)
	if err != nil {
		return fmt.Errorf("user %s: %w", name, err)
	}
	f, err := distconf.Load(path)
	if err != nil {
		return nil // the daemon reports it
	}
	var errs []error
	if s := f.Distributor.Socket; s != "" {
		errs = append(errs, grantSocket(s, uid))
	}
	if log := f.Distributor.AccessLog; log != "" && log != "-" {
		errs = append(errs, grantFile(log, uid, unix.O_CREAT))
	}
	if f.Cluster != nil {
		errs = append(errs, grantFile(f.Cluster.KeyFile, uid, 0))
	}
	return errors.Join(errs...)
}

// onlyRootWrites reports whether a directory exists and only root can create files in it.
func onlyRootWrites(dir string) bool {
	var st unix.Stat_t
	return unix.Stat(dir, &st) == nil && st.Uid == 0 && (st.Mode&0o002 == 0) && (st.Mode&0o020 == 0 || st.Gid == 0)
}

// grantFile changes the owner of a regular file.
func grantFile(path string, uid, flags int) error {
	if !onlyRootWrites(filepath.Dir(path)) {
		return nil
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_NOCTTY|unix.O_CLOEXEC|flags, 0o640)
	if errors.Is(err, unix.ELOOP) || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENXIO) {
		return nil
	}
	if err != nil {
		return &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer unix.Close(fd)
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFREG || int(st.Uid) == uid {
		return err
	}
	if err := unix.Fchown(fd, uid, -1); err != nil {
		return &fs.PathError{Op: "chown", Path: path, Err: err}
	}
	return nil
}

// grantSocket replaces the socket path with a link into a directory that belongs to the user. Sockets there belong to the group that may
// connect.
func grantSocket(path string, uid int) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if !onlyRootWrites(filepath.Dir(path)) {
		return nil
	}
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil { // another distributor is running; the daemon reports it
		return c.Close()
	}
	dir := strings.TrimSuffix(path, ".sock") + ".d"
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	gid := 0
	if g, err := user.LookupGroup(apisocket.SocketGroup); err == nil {
		if gid, err = strconv.Atoi(g.Gid); err != nil {
			return fmt.Errorf("group %s: %w", apisocket.SocketGroup, err)
		}
	}
	if err := os.Lchown(dir, uid, gid); err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o755|fs.ModeSetgid); err != nil {
		return err
	}
	link := path + ".new"
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Symlink(filepath.Join(filepath.Base(dir), filepath.Base(path)), link); err != nil {
		return err
	}
	return os.Rename(link, path)
}
