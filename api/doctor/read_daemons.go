package doctor

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// DefaultDir is the directory of the daemons' configuration.
const DefaultDir = "/etc/drover"

// readDaemons finds the roles of this host and reads their files. It reads all of them even if only some roles are reported, because a
// finding for a director can depend on the host also being a real server.
func (f *Facts) readDaemons(o *Options) error {
	running, err := processes()
	if err != nil {
		f.miss("the processes of this host: %v", err)
	}
	f.reported = o.Roles
	for _, r := range Roles() {
		if err := f.readDaemon(r, running[r], o); err != nil {
			return err
		}
	}
	if len(f.Daemons) == 0 {
		return ErrNoRole
	}
	return nil
}

// readDaemon reads the file of one role, if this host has that role. It only returns an error for an invalid file if the caller asked for
// that role.
func (f *Facts) readDaemon(r Role, d Daemon, o *Options) (err error) {
	asked := slices.Contains(o.Roles, r)
	d.Role = r
	if d.File == "" {
		d.File = filepath.Join(cmp.Or(o.Dir, DefaultDir), string(r)+".yaml")
	}
	if o.File != "" && asked {
		if d.File, err = filepath.Abs(o.File); err != nil {
			return err
		}
	}
	if d.PID == 0 {
		if _, err := os.Stat(d.File); errors.Is(err, fs.ErrNotExist) {
			if asked {
				return fmt.Errorf("%s does not exist: set the configuration file of %s with --config", d.File, d.Program())
			}
			return nil
		}
		if !asked && onlyComments(d.File) {
			return nil
		}
	}
	switch r {
	case Director:
		f.Director, err = spec.Load(d.File)
	case RealServer:
		f.RealServer, err = agentconf.Load(d.File)
	case Distributor:
		f.Distributor, err = distconf.Load(d.File)
	}
	if err != nil && asked {
		return err
	}
	d.Invalid = err
	d.NotAtBoot = notAtBoot("/", d.Program())
	f.Daemons = append(f.Daemons, d)
	return nil
}

// onlyComments reports whether a file is empty apart from comments, like the sample files that packages install for every role.
func onlyComments(path string) bool {
	_, err := conf.Load(path, new(struct{})) // any key is unknown
	return err == nil
}

// notAtBoot reports whether systemd is running and has a unit for a program, but does not start it at boot.
func notAtBoot(root, program string) bool {
	exists := func(patterns ...string) bool {
		return slices.ContainsFunc(patterns, func(p string) bool {
			found, _ := filepath.Glob(filepath.Join(root, p)) // fails only for invalid patterns
			return len(found) > 0
		})
	}
	unit := program + ".service"
	return exists("run/systemd/system") &&
		exists("etc/systemd/system/"+unit, "usr/local/lib/systemd/system/"+unit, "usr/lib/systemd/system/"+unit, "lib/systemd/system/"+unit) &&
		!exists("etc/systemd/system/*.wants/"+unit, "etc/systemd/system/*.requires/"+unit)
}

// processes finds the running daemons of this network namespace, with their configuration files.
func processes() (map[Role]Daemon, error) {
	out := make(map[Role]Daemon)
	own, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		return out, err
	}
	list, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		return out, err
	}
	for _, path := range list {
		b, err := os.ReadFile(path)
		if err != nil {
			continue // the process has just ended
		}
		args := strings.Split(string(bytes.TrimRight(b, "\x00")), "\x00")
		role, ok := strings.CutPrefix(filepath.Base(args[0]), "drover-")
		if !ok || !slices.Contains(Roles(), Role(role)) {
			continue
		}
		dir := filepath.Dir(path)
		if ns, err := os.Readlink(dir + "/ns/net"); err != nil || ns != own {
			continue
		}
		d := Daemon{File: fileOf(args[1:])}
		d.PID, _ = strconv.Atoi(filepath.Base(dir))
		if cwd, err := os.Readlink(dir + "/cwd"); err == nil && d.File != "" && !filepath.IsAbs(d.File) {
			d.File = filepath.Join(cwd, d.File)
		}
		if limits, err := os.ReadFile(dir + "/limits"); err == nil {
			d.Files = openFiles(string(limits))
		}
		out[Role(role)] = d
	}
	return out, nil
}

// fileOf returns the configuration file in the arguments of a daemon; "" for the default.
func fileOf(args []string) string {
	for i, a := range args {
		name, value, has := strings.Cut(strings.TrimLeft(a, "-"), "=")
		if !strings.HasPrefix(a, "-") || name != "config" && name != "c" {
			continue
		}
		if has {
			return value
		}
		if i+1 < len(args) {
			return args[i+1]
		}
	}
	return ""
}

// openFiles returns the limit of open files in the contents of /proc/PID/limits; 0 if it is missing.
func openFiles(limits string) uint64 {
	_, rest, _ := strings.Cut(limits, "Max open files")
	fields := strings.Fields(rest)
	if len(fields) == 0 {
		return 0
	}
	n, _ := strconv.ParseUint(fields[0], 10, 64)
	return n
}

// readSpec adds the replicated specification to the file of a director.
func readSpec(f *Facts, ask func(ctx context.Context, socket, path string, out any) error) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		if f.Director == nil || !f.Director.Replicated {
			return nil, nil
		}
		socket := f.Director.Director.Socket
		if ask == nil || socket == "" {
			return nil, errors.New("this director has no socket for requests")
		}
		doc, err := request(ctx, ask, socket, api.GetSpecification)
		if err != nil {
			return nil, err
		}
		if doc.Content == "" {
			return nil, nil // no specification has been applied yet
		}
		shared, err := spec.ParseSpec("the specification in force", []byte(doc.Content))
		if err != nil {
			return nil, err
		}
		whole, err := f.Director.With(shared)
		if err != nil {
			return nil, err
		}
		return func(f *Facts) { f.Director = whole }, nil
	}
}

// files returns the files that need restricted permissions.
func (f *Facts) files() (out []File) {
	secret := func(path, is, harm string, most fs.FileMode) {
		if path != "" {
			out = append(out, File{Path: path, Is: is, Harm: harm, Most: most})
		}
	}
	for _, d := range f.Daemons {
		secret(d.File, "the file of "+d.Program(), "other users can execute anything through that daemon, which runs as root", 0o7755)
	}
	if c := f.cluster(); c != nil {
		secret(c.KeyFile, "the key of the cluster", "anyone who can read it controls the cluster, and daemons do not start with it", 0o640)
	}
	if f.Director != nil {
		secret(f.Director.Director.Socket, "the socket of the director", "every user of this host can change the cluster", 0o660)
		if t := f.Director.HTTP.TLS; t != nil {
			secret(t.Key, "the TLS key of the director's page", "anyone who can read it can impersonate this director", 0o640)
			secret(t.Users, "the tokens of users", "anyone who can read it can change the cluster", 0o640)
		}
		if o := f.Director.BGP; o != nil {
			for _, p := range o.Peers {
				secret(p.PasswordFile, "the password for router "+p.Address.String(), "anyone who can read it can impersonate this director", 0o640)
			}
		}
		seen := make(map[string]bool)
		for i := range f.Director.Spec.Services {
			for _, c := range f.Director.Spec.Services[i].Checks {
				if !seen[c.TLS.Key] {
					seen[c.TLS.Key] = true
					secret(c.TLS.Key, "the TLS key of a check of "+f.Director.Spec.Services[i].Name, "anyone who can read it can impersonate this director", 0o640)
				}
			}
		}
		for i := range f.Director.Notify {
			files, _ := f.Director.Notify[i].Files()
			for _, path := range files {
				secret(path, "the secret of notifications to "+f.Director.Notify[i].Name, "anyone who can read it can impersonate this director", 0o640)
			}
		}
	}
	if f.Distributor != nil {
		if t := f.Distributor.HTTP.TLS; t != nil {
			secret(t.Key, "the TLS key of the distributor's page", "anyone who can read it can impersonate this distributor", 0o640)
			secret(t.Users, "the tokens of its users", "anyone who can read it can impersonate one of them", 0o640)
		}
		for _, p := range f.Distributor.Pools {
			if p.TLS != nil {
				secret(p.TLS.Key, "the TLS key of pool "+p.Name, "anyone who can read it can impersonate this distributor", 0o640)
			}
		}
		for _, l := range f.Distributor.Listeners {
			for _, c := range l.Certificates {
				secret(c.Key, "a TLS key of listener "+l.Name, "anyone who can read it can impersonate your site", 0o640)
			}
		}
		for _, path := range f.Distributor.UserFiles() {
			secret(path, "the passwords of basic_auth", "anyone who can read the hashes can guess passwords unnoticed", 0o640)
		}
		secret(f.Distributor.TicketKeyFile, "the keys of TLS session tickets", "anyone who can read it can decrypt what clients have sent", 0o640)
	}
	return out
}

func readFiles(list []File) func(context.Context) (func(*Facts), error) {
	return func(context.Context) (func(*Facts), error) {
		var out []File
		var errs []error
		for _, x := range list {
			st, err := os.Stat(x.Path)
			switch {
			case err == nil:
				x.Mode = st.Mode()
				out = append(out, x)
			case !errors.Is(err, fs.ErrNotExist): // the daemon reports it when it starts
				errs = append(errs, fmt.Errorf("%s: %w", x.Is, err))
			}
		}
		return func(f *Facts) { f.Files = out }, errors.Join(errs...)
	}
}

// readSpeaker requests the status of drover-speaker. Without a running director, there is nothing to advertise.
func readSpeaker(f *Facts, ask func(ctx context.Context, socket, path string, out any) error) func(context.Context) (func(*Facts), error) {
	return func(ctx context.Context) (func(*Facts), error) {
		d := f.daemon(Director)
		if f.Director == nil || f.Director.BGP == nil || ask == nil || d == nil || d.PID == 0 {
			return nil, nil
		}
		s, err := request(ctx, ask, f.Director.BGP.Socket, getSpeaker)
		if err != nil {
			for inner := errors.Unwrap(err); inner != nil; inner = errors.Unwrap(err) {
				err = inner // the wrapping error mentions a director
			}
			s.Failed = err.Error()
		}
		return func(f *Facts) { f.Speaker = &s }, nil
	}
}
