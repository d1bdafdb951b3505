package bypass

import (
	"os"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// legacyVariant is the legacy variant of iptables for one family. The kernel reports none of its changes.
type legacyVariant struct {
	tool          string
	names         string // the file that lists the tables in use
	domain, level int
}

var (
	legacy4 = legacyVariant{"iptables-legacy", "/proc/thread-self/net/ip_tables_names", unix.AF_INET, unix.SOL_IP}
	legacy6 = legacyVariant{"ip6tables-legacy", "/proc/thread-self/net/ip6_tables_names", unix.AF_INET6, unix.SOL_IPV6}
)

// obstacle describes a table with rules on the path of the packets; "" if there is none. A listing is enough to create an empty table.
func (v *legacyVariant) obstacle() string {
	names, err := os.ReadFile(v.names)
	if err != nil && !os.IsNotExist(err) {
		return "the tables of " + v.tool + " cannot be read: " + err.Error()
	}
	for name := range strings.FieldsSeq(string(names)) {
		if !v.isEmpty(name) {
			return "table " + name + " of " + v.tool + " has rules, which Drover cannot follow"
		}
	}
	return ""
}

// isEmpty reports whether the built-in chains of a table, other than FORWARD, are known to have only their policies.
func (v *legacyVariant) isEmpty(table string) bool {
	const getInfo = 64 // IPT_SO_GET_INFO, IP6T_SO_GET_INFO
	var info struct {  // ipt_getinfo
		name                [32]byte
		hooks               uint32
		firstRule, policies [unix.NF_INET_NUMHOOKS]uint32
		_, _                uint32
	}
	copy(info.name[:len(info.name)-1], table)
	fd, err := unix.Socket(v.domain, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	size := uint32(unsafe.Sizeof(info))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(v.level), getInfo,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	for hook := range info.policies {
		onPath := hook != unix.NF_INET_FORWARD && info.hooks&(1<<hook) != 0
		if onPath && info.firstRule[hook] != info.policies[hook] {
			return false
		}
	}
	return errno == 0
}
