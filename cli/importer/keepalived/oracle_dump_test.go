package keepalived

import (
	"bufio"
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// acceptIPVSCalls makes the socket options of IPVS succeed without an effect, for this process and its children. keepalived only prints its
// virtual servers after it has programmed them, and the kernel of a test may lack IPVS, or deny it in a user namespace.
func acceptIPVSCalls(t *testing.T) {
	t.Helper()
	const number, second, third, firstOption, lastOption = 0, 24, 32, 64 + 1024 + 64, 64 + 1024 + 64 + 15 // seccomp_data; linux/ip_vs.h
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	jump := func(test uint16, k uint32, yes, no uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | test, K: k, Jt: yes, Jf: no}
	}
	result := func(k uint32) unix.SockFilter { return unix.SockFilter{Code: unix.BPF_RET, K: k} }
	filter := []unix.SockFilter{
		load(number), jump(unix.BPF_JEQ, unix.SYS_SOCKET, 0, 3),
		load(third), jump(unix.BPF_JEQ, unix.NETLINK_GENERIC, 0, 9), result(unix.SECCOMP_RET_ERRNO | uint32(unix.EPROTONOSUPPORT)),
		jump(unix.BPF_JEQ, unix.SYS_GETSOCKOPT, 1, 0), jump(unix.BPF_JEQ, unix.SYS_SETSOCKOPT, 0, 6),
		load(second), jump(unix.BPF_JEQ, unix.IPPROTO_IP, 0, 4),
		load(third), jump(unix.BPF_JGE, firstOption, 0, 2), jump(unix.BPF_JGT, lastOption, 1, 0), result(unix.SECCOMP_RET_ERRNO),
		result(unix.SECCOMP_RET_ALLOW),
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		t.Fatalf("seccomp: %v", errno)
	}
}

const hangs = "keepalived hangs"

// dump runs keepalived as lb1 until it has printed its configuration. started is false if it rejects the file or crashes. If it
// takes longer than limit, the last line is hangs.
func dump(t *testing.T, keepalived, dir string, limit time.Duration, options ...string) (lines []string, started bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	in := func(name string) string { return filepath.Join(dir, name) }
	cmd := exec.CommandContext(ctx, keepalived, "--dump-conf", "-nlGR", "-i", "lb1", "-f", in("keepalived.conf"),
		"-p", in("main.pid"), "-r", in("vrrp.pid"), "-c", in("checker.pid"))
	cmd.Args = append(cmd.Args, options...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	output, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { cancel(); _ = cmd.Wait() }()
	var checker int
	var vrrp, vrrpDone, complete, stopping bool
	for s := bufio.NewScanner(output); s.Scan(); {
		_, line, _ := strings.Cut(s.Text(), ": ")
		lines = append(lines, line)
		_, _ = fmt.Sscanf(line, "Starting Healthcheck child process, pid=%d", &checker)
		switch {
		case strings.HasPrefix(line, "Starting VRRP child"):
			vrrp = true
		case strings.Contains(line, "< Interfaces >"): // the last section of VRRP
			vrrpDone = true
		case line == "Startup complete":
			complete = true
		case stopping && line == "Stopped":
			return lines, true
		case strings.Contains(line, "no configuration to run"):
			return lines, true
		case strings.Contains(line, "exited with permanent error"), strings.Contains(line, "exited due to"):
			return lines, false
		}
		if !complete || vrrp != vrrpDone || stopping {
			continue
		}
		if checker == 0 {
			return lines, true
		}
		stopping = syscall.Kill(checker, syscall.SIGTERM) == nil // it only reacts after its last section
	}
	if ctx.Err() != nil {
		lines = append(lines, hangs)
	}
	return lines, false
}

// record is a section of the dump, with its lines of the form "key = value".
type record struct {
	name   string
	fields map[string][]string
	parts  []*record // the real servers of a virtual server
}

func (r *record) get(key string) string {
	if values := r.fields[key]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// dumped has the sections of a dump by kind.
type dumped struct{ instances, scripts, groups, virtuals, checkers []*record }

var (
	checkerLine = regexp.MustCompile(`^ (\[\S+|FWM \d+) -> (\S+)$`)
	vipLine     = regexp.MustCompile(`^     ([0-9a-f.:]+(?:/\d+)?) dev (\S+)`)
	trackedLine = regexp.MustCompile(`^     \S.*, weight -?(\d+)`)
	vrrpFields  = regexp.MustCompile(`^   (Priority|Command|Interval|Rise|Fall|Timeout) = `)
)

// parseDump reads the lines of both processes, which are interleaved, but have different keys.
func parseDump(lines []string) (d dumped) {
	vrrp, checker := &record{fields: map[string][]string{}}, &record{fields: map[string][]string{}}
	begin := func(list *[]*record, name string) *record {
		*list = append(*list, &record{name: name, fields: map[string][]string{}})
		return (*list)[len(*list)-1]
	}
	for _, line := range lines {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		switch {
		case key == "VRRP Instance":
			vrrp = begin(&d.instances, value)
		case strings.Contains(line, "< Interfaces >"):
			vrrp = begin(new([]*record), "")
		case key == "VRRP Script":
			vrrp = begin(&d.scripts, value)
		case vrrpFields.MatchString(line):
			vrrp.fields[key] = append(vrrp.fields[key], value)
		case vipLine.MatchString(line):
			vrrp.fields["vips"] = append(vrrp.fields["vips"], strings.Join(vipLine.FindStringSubmatch(line)[1:], " "))
		case trackedLine.MatchString(line):
			vrrp.fields["weights"] = append(vrrp.fields["weights"], trackedLine.FindStringSubmatch(line)[1])
		case key == "Virtual Server Group":
			checker = begin(&d.groups, value[:strings.LastIndex(value, ", IPv4 = ")])
		case strings.HasPrefix(line, " VS ") && value != "":
			checker = begin(&d.virtuals, key+" "+value)
		case key == "RIP":
			checker = begin(&d.virtuals[len(d.virtuals)-1].parts, value)
		case checkerLine.MatchString(line):
			checker = begin(&d.checkers, strings.TrimSpace(line))
		case strings.HasPrefix(key, "VIP"):
			checker.fields["addresses"] = append(checker.fields["addresses"], value)
		default:
			checker.fields[key] = append(checker.fields[key], value)
		}
	}
	return d
}

// endpointOf reads "[ADDRESS]:PORT" with an optional protocol before the port, or "ADDRESS, VPORT = PORT".
func endpointOf(text string) netip.AddrPort {
	m := regexp.MustCompile(`^\[?([0-9a-f.:]+?)(?:\](?::[a-z]+)?:|, .PORT = )(\d+)`).FindStringSubmatch(text)
	if m == nil {
		return netip.AddrPort{}
	}
	port, _ := strconv.ParseUint(m[2], 10, 16)
	a, _ := netip.ParseAddr(m[1])
	return netip.AddrPortFrom(a, uint16(port))
}

// writeFiles writes the files of the generator to an empty directory.
func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		mode := os.FileMode(0o644)
		if strings.HasSuffix(name, ".x") {
			mode = 0o755
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
}
