package keepalived

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/host/program"
)

// The functions that examine this host. Tests of other subjects replace them.
var (
	findObstacle = program.FindObstacle
	hasUser      = func(name string) bool {
		_, err := user.Lookup(name)
		return err == nil
	}
)

// securityUser runs scripts by default if it exists, or if enable_script_security is set.
const securityUser = "keepalived_script"

// defaultUser returns the user of the scripts that name none. The global definitions also apply to the scripts above them.
func defaultUser(globals *Node) string {
	if n := globals.find("script_user"); n != nil {
		return n.arg(0)
	}
	if globals.find("enable_script_security") != nil || hasUser(securityUser) {
		return securityUser
	}
	return "root"
}

// scriptUser returns the user as which the program of a block runs.
func (c *converter) scriptUser(n *Node) string {
	u := n.get("user")
	if u == nil {
		return c.user
	}
	c.checkUser(u)
	return u.arg(0)
}

// checkUser reports what this host lacks for a line with a user and an optional group.
func (c *converter) checkUser(n *Node) {
	if c.obstacle([]string{"/bin/sh"}, n.arg(0)) != nil {
		n.refuse("this host has no such user, so keepalived disables its scripts, but here they fail: add the user, or choose another")
	}
	n.checkGroup(n.arg(0), n.arg(1))
}

// checkGroup reports the group of a program as not translated, unless it has the name of the user.
func (n *Node) checkGroup(name, group string) {
	if group == "" || group == name {
		return
	}
	n.refuse("programs run with the groups of the user %s instead of the group %s", name, group)
	if _, err := user.LookupGroup(group); err != nil {
		n.refuse("this host has no such group, so keepalived disables them")
	}
}

// checkCommand returns the command of a check or a tracker; nil if it has none.
func (c *converter) checkCommand(n *Node, user string) []string {
	argv, after := c.command(n)
	if len(after) > 0 {
		n.approximate("keepalived runs it without the words after the program, as they are not within its quotes")
	}
	return c.runnable(n, argv, user)
}

// runnable adapts a command to the program on this host, and reports if it cannot start. Such a command stays, because the import may
// run on another host than keepalived, and without its check a dead server would get clients.
func (c *converter) runnable(n *Node, argv []string, user string) []string {
	if argv == nil {
		return nil
	}
	if c.scan.Finds(argv) {
		n.refuse("it controls keepalived or looks for its process, but a director replaces keepalived: remove that command; " +
			"a tracker causes a failover by exiting with 1")
	}
	if user == "root" && c.globals.find("enable_script_security") != nil {
		if path := replaceableByOthers(argv[0]); path != "" {
			n.refuse("with enable_script_security, keepalived does not run it as root, because others can change %s", path)
			return nil
		}
	}
	switch obstacle := c.obstacle(argv, user); {
	case obstacle == nil:
	case errors.Is(obstacle, program.ErrNoInterpreter):
		n.approximate("%s has no #! line, so /bin/sh runs it; some builds of keepalived count it as passed without running it", argv[0])
		argv = append([]string{"/bin/sh"}, argv...)
	default:
		n.refuse("it cannot start (%v); keepalived disables such a script, but here it fails: fix or remove it", obstacle)
	}
	return withoutNewlines(argv)
}

// obstacle returns why a command cannot start on this host; nil if it can. Many servers share a program, so the result is kept.
func (c *converter) obstacle(argv []string, user string) *program.Obstacle {
	key := [3]string{argv[0], program.Wrapped(argv), user}
	obstacle, known := c.obstacles[key]
	if !known {
		obstacle = findObstacle(argv, user)
		c.obstacles[key] = obstacle
	}
	return obstacle
}

// replaceableByOthers returns the file or directory in the path of a program that a user other than root can change; "" if there is none.
func replaceableByOthers(path string) string {
	path, err := filepath.EvalSymlinks(path)
	for ; err == nil && path != "/"; path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err != nil {
			return ""
		}
		owner, writers := info.Sys().(*syscall.Stat_t), fs.FileMode(0o002)
		if owner.Gid != 0 {
			writers |= 0o020
		}
		sticky := info.IsDir() && info.Mode()&fs.ModeSticky != 0
		if owner.Uid != 0 || (info.Mode()&writers != 0 && !sticky) {
			return path
		}
	}
	return ""
}

func (c *converter) misc(n, _, virtual *Node, ch *spec.Check) []spec.Check {
	path := n.get("misc_path")
	if path == nil {
		n.refuse("it has no misc_path, and keepalived ignores it, too")
		return nil
	}
	user := c.scriptUser(n)
	argv := c.checkCommand(path, user)
	if argv == nil {
		return nil
	}
	ch.Kind = checks.ScriptKind
	ch.Script = checks.Script{Command: strings.Join(argv, "\n"), User: user}
	ch.Timeout = min(virtual.get("delay_loop").seconds(20*time.Millisecond, time.Hour, time.Minute), time.Minute)
	if t := n.get("misc_timeout"); t != nil && t.arg(0) != "0" {
		ch.Timeout = t.seconds(10*time.Millisecond, time.Minute, ch.Timeout)
	}
	if n.get("misc_dynamic") != nil {
		ch.Script.Dynamic, ch.Script.Max = true, 253
	}
	return []spec.Check{*ch}
}
