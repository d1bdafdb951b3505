package loop

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// portAttempts is how many local ports are tried if the kernel finds no free one.
const portAttempts = 32

// openSocket returns a socket for a connection to a server. With SO_REUSEADDR, later connections can reuse its port while it is in
// TIME_WAIT.
func openSocket(family int, prepare func(fd int)) (int, error) {
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, fmt.Errorf("failed to create a socket: %w", err)
	}
	for _, o := range [...]struct{ level, name int }{{unix.SOL_SOCKET, unix.SO_REUSEADDR}, {unix.IPPROTO_TCP, unix.TCP_NODELAY}} {
		if err := unix.SetsockoptInt(fd, o.level, o.name, 1); err != nil {
			unix.Close(fd)
			return -1, fmt.Errorf("failed to set a socket option: %w", err)
		}
	}
	if prepare != nil {
		prepare(fd)
	}
	return fd, nil
}

// connect starts to connect. If all local ports are in use, most of them are usually in TIME_WAIT: a client that closes first leaves a port
// towards the server in this state for a minute. The kernel assigns such a port only on request, and TCP timestamps distinguish the two
// connections.
func connect(family int, to unix.Sockaddr, prepare func(fd int)) (int, error) {
	fd, err := openSocket(family, prepare)
	if err != nil {
		return -1, err
	}
	if err = unix.Connect(fd, to); err == nil || err == unix.EINPROGRESS {
		return fd, nil
	}
	unix.Close(fd)
	if err != unix.EADDRNOTAVAIL {
		return -1, err
	}
	ports := localPorts()
	for range portAttempts {
		port := ports.random()
		if port == 0 {
			break
		}
		if fd, err := openSocket(family, prepare); err != nil {
			return -1, err
		} else if unix.Bind(fd, anyAddress(family, port)) == nil {
			if err := unix.Connect(fd, to); err == nil || err == unix.EINPROGRESS {
				return fd, nil
			}
			unix.Close(fd)
		} else {
			unix.Close(fd)
		}
	}
	return -1, err
}

func anyAddress(family, port int) unix.Sockaddr {
	if family == unix.AF_INET {
		return &unix.SockaddrInet4{Port: port}
	}
	return &unix.SockaddrInet6{Port: port}
}

// portRange has the ports that the kernel may assign to connections (ip_local_port_range), except for reserved ones.
type portRange struct {
	first, last int
	reserved    [][2]int
}

func localPorts() portRange {
	p := portRange{first: 32768, last: 60999}
	if b, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range"); err == nil {
		fmt.Sscan(string(b), &p.first, &p.last)
	}
	b, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_reserved_ports")
	p.reserved = parseRanges(string(b))
	return p
}

// parseRanges parses port ranges in the format of ip_local_reserved_ports, such as 8080,9000-9010.
func parseRanges(text string) (out [][2]int) {
	for part := range strings.SplitSeq(strings.TrimSpace(text), ",") {
		from, to, several := strings.Cut(part, "-")
		first, err := strconv.Atoi(from)
		last := first
		if several && err == nil {
			last, err = strconv.Atoi(to)
		}
		if err == nil {
			out = append(out, [2]int{first, last})
		}
	}
	return out
}

// random returns a random port, or 0 if nearly all are reserved.
func (p *portRange) random() int {
next:
	for range portAttempts {
		port := p.first + rand.IntN(max(p.last-p.first+1, 1))
		for _, r := range p.reserved {
			if r[0] <= port && port <= r[1] {
				continue next
			}
		}
		return port
	}
	return 0
}
