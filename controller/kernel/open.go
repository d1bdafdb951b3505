package kernel

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// Kernel is the kernel of one network namespace: the namespace of the thread that called [Open]. Its methods may be called from any goroutine and thread.
type Kernel struct {
	*ipvs.Client
	single ordinary
	rt     *rtnetlink
	watch  *watcher

	// The file belongs to the namespace in which it was opened, regardless of the thread that writes to it.
	backupOnly    *os.File // nil: the setting does not exist
	backupOnlyErr error    // error when opening it for writing
}

// Open connects to IPVS, after loading its module if necessary, and to rtnetlink, and starts to watch addresses and interfaces. The error wraps
// [*ipvs.ErrModule] if the kernel has no IPVS. If log is nil, nothing is logged.
func Open(ctx context.Context, log *slog.Logger) (*Kernel, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	client, err := ipvs.Dial(ctx, ipvs.Config{})
	if err != nil {
		return nil, err
	}
	k, err := openAddresses(log)
	if err != nil {
		client.Close()
		return nil, err
	}
	k.Client = client
	if k.single.namespace, err = openNamespace(); err != nil {
		log.Debug("all changes of the IPVS table go through package ipvs", "error", err)
	}
	k.openBackupOnly()
	return k, nil
}

// openAddresses returns a kernel without a connection to IPVS.
func openAddresses(log *slog.Logger) (*Kernel, error) {
	rt, err := openRTNetlink()
	if err != nil {
		return nil, err
	}
	w, err := openWatcher(log)
	if err != nil {
		rt.close()
		return nil, err
	}
	return &Kernel{rt: rt, watch: w}, nil
}

func (k *Kernel) closeAddresses() {
	k.watch.close()
	k.rt.close()
}

// Close stops watching and closes all sockets.
func (k *Kernel) Close() error {
	k.single.close()
	k.closeAddresses()
	if k.backupOnly != nil {
		k.backupOnly.Close()
	}
	return k.Client.Close()
}

// backupOnlyPath is the setting net.ipv4.vs.backup_only (Linux 3.12).
const backupOnlyPath = "/proc/sys/net/ipv4/vs/backup_only"

// openBackupOnly opens the setting, read-only if it cannot be written.
func (k *Kernel) openBackupOnly() {
	if k.backupOnly, k.backupOnlyErr = os.OpenFile(backupOnlyPath, os.O_RDWR, 0); k.backupOnlyErr != nil {
		k.backupOnly, _ = os.Open(backupOnlyPath)
	}
}

// BackupOnly reads net.ipv4.vs.backup_only; the error is fs.ErrNotExist if the kernel lacks the setting.
func (k *Kernel) BackupOnly() (bool, error) {
	if k.backupOnly == nil {
		return false, fmt.Errorf("failed to open net.ipv4.vs.backup_only: %w", k.backupOnlyErr)
	}
	b := make([]byte, 16) // an int and a newline
	n, err := k.backupOnly.ReadAt(b, 0)
	if err != nil && (err != io.EOF || n == 0) {
		return false, fmt.Errorf("failed to read net.ipv4.vs.backup_only: %w", err)
	}
	v, err := strconv.Atoi(strings.TrimSpace(string(b[:n])))
	if err != nil {
		return false, fmt.Errorf("failed to read net.ipv4.vs.backup_only: %w", err)
	}
	return v != 0, nil
}

// SetBackupOnly sets net.ipv4.vs.backup_only. If it is set, IPVS forwards nothing while a backup sync daemon runs (sysctl_backup_only() in include/net/ip_vs.h).
func (k *Kernel) SetBackupOnly(on bool) error {
	if k.backupOnlyErr != nil {
		return fmt.Errorf("failed to open net.ipv4.vs.backup_only: %w", k.backupOnlyErr)
	}
	value := "0\n"
	if on {
		value = "1\n"
	}
	if _, err := k.backupOnly.WriteAt([]byte(value), 0); err != nil {
		return fmt.Errorf("failed to write net.ipv4.vs.backup_only: %w", err)
	}
	return nil
}

// LoadScheduler loads the module of a scheduler; see [ipvs.LoadScheduler].
func (k *Kernel) LoadScheduler(ctx context.Context, name string) error {
	return ipvs.LoadScheduler(ctx, name)
}

// LoadPE loads the module of a persistence engine; see [ipvs.LoadPE].
func (k *Kernel) LoadPE(ctx context.Context, name string) error { return ipvs.LoadPE(ctx, name) }

// Link returns the interface of that name; the error is fs.ErrNotExist if it does not exist.
func (k *Kernel) Link(ctx context.Context, name string) (Link, error) { return k.rt.link(ctx, name) }

// Addresses lists the addresses of all interfaces.
func (k *Kernel) Addresses(ctx context.Context) ([]Address, error) { return k.rt.addresses(ctx) }

// SetAddress adds an address to an interface, or renews its lifetime. The lifetime is in whole seconds, at least [MinLifetime], or [Forever].
//
// The address is marked deprecated (preferred lifetime 0): it can be used, but IPv6 connections from this host do not choose it as their source address
// (RFC 6724, section 5, rule 3; IPv4 ignores this). Duplicate address detection is off, because it would delay the use of an IPv6 address by up to a
// second. As the prefix has the full length, the kernel adds no subnet route.
func (k *Kernel) SetAddress(ctx context.Context, index int, p netip.Prefix, lifetime time.Duration) error {
	return k.rt.setAddress(ctx, index, p, lifetime)
}

// Renew is SetAddress for many addresses, in few exchanges with the kernel. The errors are in the order of the addresses.
func (k *Kernel) Renew(ctx context.Context, addresses []Held, lifetime time.Duration) []error {
	return k.rt.renewAll(ctx, addresses, lifetime)
}

// DeleteAddresses is DeleteAddress for many addresses. If one fails, those that were removed with it can also have fs.ErrNotExist.
func (k *Kernel) DeleteAddresses(ctx context.Context, addresses []Held) []error {
	return k.rt.deleteAll(ctx, addresses)
}

// DeleteAddress removes an address from an interface. If the address or the interface does not exist, the error is fs.ErrNotExist.
func (k *Kernel) DeleteAddress(ctx context.Context, index int, p netip.Prefix) error {
	return k.rt.deleteAddress(ctx, index, p)
}

// Accept makes this host accept packets for an address that is not on any interface. Programs that advertise the addresses of this host do not see it.
func (k *Kernel) Accept(ctx context.Context, a netip.Addr, on bool) error {
	return k.rt.accept(ctx, a, on)
}

// Accepted returns the addresses for which [Kernel.Accept] is in effect, including entries of earlier processes.
func (k *Kernel) Accepted(ctx context.Context) ([]netip.Addr, error) { return k.rt.accepted(ctx) }

// Changed receives a value when Changes has news.
func (k *Kernel) Changed() <-chan struct{} { return k.watch.wake }

// Changes returns the changes since the last call.
func (k *Kernel) Changes() Changes { return k.watch.take() }

// Tell sends connections to the backup daemons in the format of sync daemon d, including this host's own daemon if own is set.
func (k *Kernel) Tell(ctx context.Context, d ipvs.Daemon, list []ipvs.Synced, own bool) error {
	conn, err := k.DialSync(d, own)
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.Tell(ctx, list)
}
