package dropin

import (
	"fmt"
	"strings"
)

// option is an option of the command line. The constants are in the order in which the original checks which options
// a command permits. That determines which of several errors is reported.
type option uint8

const (
	numeric option = iota
	connection
	service
	scheduler
	persistent
	netmask
	server
	forward
	weight
	upper
	lower
	mcastInterface
	timeout
	daemon
	stats
	rate
	thresholds
	persistentConn
	nosort
	syncID
	exact
	ops
	engine
	schedFlags
	mcastGroup
	mcastPort
	mcastTTL
	syncMaxLen
	tunInfo
	tunType
	tunPort
	tunNoCsum
	tunCsum
	tunRemCsum
	optionCount // number of the options above, which are checked individually

	sort // does nothing
	ipv6
	command
)

// optionNames has the names of options in messages.
var optionNames = [optionCount]string{
	"numeric", "connection", "service-address", "scheduler", "persistent", "netmask", "real-server",
	"forwarding-method", "weight", "u-threshold", "l-threshold", "mcast-interface", "timeout", "daemon",
	"stats", "rate", "thresholds", "persistent-conn", "nosort", "syncid", "exact", "ops", "pe", "sched-flags",
	"mcast-group", "mcast-port", "mcast-ttl", "sync-maxlen", "tun-info", "tun-type", "tun-port",
	"tun-nocsum", "tun-csum", "tun-remcsum",
}

// optionSet is a set of options.
type optionSet uint64

func setOf(options ...option) (s optionSet) {
	for _, o := range options {
		s |= 1 << o
	}
	return s
}

func (s optionSet) has(o option) bool { return s&(1<<o) != 0 }

// argument specifies whether an option takes an argument.
type argument uint8

const (
	none argument = iota
	required
	optional // in the same word, or the next word unless that starts with a dash
)

// word is a spelling of an option.
type word struct {
	long     string
	short    byte // 0: none
	argument argument
	option   option
	action   Action // of a command
	value    uint8  // for -t, -u and similar: the protocol; for -g, -i and -m: the forwarding method
}

var words = []word{
	{long: "add-service", short: 'A', option: command, action: AddService},
	{long: "edit-service", short: 'E', option: command, action: EditService},
	{long: "delete-service", short: 'D', option: command, action: DeleteService},
	{long: "clear", short: 'C', option: command, action: Clear},
	{long: "list", short: 'L', option: command, action: List},
	{long: "list", short: 'l', option: command, action: List},
	{long: "zero", short: 'Z', option: command, action: Zero},
	{long: "add-server", short: 'a', option: command, action: AddServer},
	{long: "edit-server", short: 'e', option: command, action: EditServer},
	{long: "delete-server", short: 'd', option: command, action: DeleteServer},
	{long: "set", option: command, action: SetTimeouts},
	{long: "help", short: 'h', option: command, action: Help},
	{long: "version", short: 'v', option: command, action: Version},
	{long: "restore", short: 'R', option: command, action: Restore},
	{long: "save", short: 'S', option: command, action: Save},
	{long: "start-daemon", argument: required, option: command, action: StartDaemon},
	{long: "stop-daemon", argument: required, option: command, action: StopDaemon},

	{long: "tcp-service", short: 't', argument: required, option: service, value: protoTCP},
	{long: "udp-service", short: 'u', argument: required, option: service, value: protoUDP},
	{long: "sctp-service", argument: required, option: service, value: protoSCTP},
	{long: "fwmark-service", short: 'f', argument: required, option: service, value: protoMark},
	{long: "ipv6", short: '6', option: ipv6},
	{long: "scheduler", short: 's', argument: required, option: scheduler},
	{long: "persistent", short: 'p', argument: optional, option: persistent},
	{long: "netmask", short: 'M', argument: required, option: netmask},
	{long: "pe", argument: required, option: engine},
	{long: "sched-flags", short: 'b', argument: required, option: schedFlags},
	{long: "ops", short: 'o', option: ops},

	{long: "real-server", short: 'r', argument: required, option: server},
	{long: "masquerading", short: 'm', option: forward, value: forwardMasq},
	{long: "ipip", short: 'i', option: forward, value: forwardTunnel},
	{long: "gatewaying", short: 'g', option: forward, value: forwardRoute},
	{long: "tun-type", argument: required, option: tunType},
	{long: "tun-port", argument: required, option: tunPort},
	{long: "tun-nocsum", option: tunNoCsum},
	{long: "tun-csum", option: tunCsum},
	{long: "tun-remcsum", option: tunRemCsum},
	{long: "weight", short: 'w', argument: required, option: weight},
	{long: "u-threshold", short: 'x', argument: required, option: upper},
	{long: "l-threshold", short: 'y', argument: required, option: lower},

	{long: "numeric", short: 'n', option: numeric},
	{long: "connection", short: 'c', option: connection},
	{long: "timeout", option: timeout},
	{long: "daemon", option: daemon},
	{long: "stats", option: stats},
	{long: "rate", option: rate},
	{long: "thresholds", option: thresholds},
	{long: "persistent-conn", option: persistentConn},
	{long: "tun-info", option: tunInfo},
	{long: "exact", short: 'X', option: exact},
	{long: "sort", option: sort},
	{long: "nosort", option: nosort},

	{long: "mcast-interface", argument: required, option: mcastInterface},
	{long: "syncid", argument: required, option: syncID},
	{long: "sync-maxlen", argument: required, option: syncMaxLen},
	{long: "mcast-group", argument: required, option: mcastGroup},
	{long: "mcast-port", argument: required, option: mcastPort},
	{long: "mcast-ttl", argument: required, option: mcastTTL},
}

// Errors of popt, with its texts.
const (
	noError          = ""
	unknownOption    = "unknown option"
	missingArgument  = "missing argument"
	unwantedArgument = "option does not take an argument"
)

// byLong and byShort find words.
var (
	byLong  = map[string]*word{}
	byShort [256]*word
)

func init() {
	for i := range words {
		w := &words[i]
		if byLong[w.long] == nil {
			byLong[w.long] = w
		}
		if w.short != 0 {
			byShort[w.short] = w
		}
	}
}

// scanner reads the options of a command line in sequence.
type scanner struct {
	args      []string
	rest      string // unread part of a word of short options
	inWord    bool   // rest is valid
	plain     bool   // after "--"
	arguments []string
	last      string // the last word that was read
}

// next returns the next option with its argument. At the end it returns nil and noError. Words that are not options
// are collected in s.arguments.
func (s *scanner) next() (w *word, arg string, hasArg bool, problem string) {
	if !s.inWord {
		for {
			if len(s.args) == 0 {
				return nil, "", false, noError
			}
			s.last, s.args = s.args[0], s.args[1:]
			switch {
			case s.plain || s.last == "-" || !strings.HasPrefix(s.last, "-"):
				s.arguments = append(s.arguments, s.last)
				continue
			case s.last == "--":
				s.plain = true
				continue
			}
			break
		}
		if long, ok := strings.CutPrefix(s.last, "--"); ok {
			long, value, given := strings.Cut(long, "=")
			if w = byLong[long]; w == nil {
				return nil, "", false, unknownOption
			}
			if given && w.argument == none {
				return nil, "", false, unwantedArgument
			}
			return s.argument(w, value, given)
		}
		s.rest = s.last[1:]
	}
	s.inWord = false
	if w = byShort[s.rest[0]]; w == nil {
		return nil, "", false, unknownOption
	}
	s.rest = s.rest[1:]
	if s.rest == "" {
		return s.argument(w, "", false)
	}
	value, given := strings.CutPrefix(s.rest, "=")
	if w.argument != none {
		return s.argument(w, value, true)
	}
	if given {
		return nil, "", false, unwantedArgument
	}
	s.inWord = true
	return w, "", false, noError
}

// argument returns the argument of w: value if the word itself contains it, otherwise the next word.
func (s *scanner) argument(w *word, value string, given bool) (*word, string, bool, string) {
	switch {
	case w.argument == none || given:
		return w, value, given, noError
	case len(s.args) == 0 && w.argument == required:
		return nil, "", false, missingArgument
	case len(s.args) == 0 || w.argument == optional && strings.HasPrefix(s.args[0], "-"):
		return w, "", false, noError
	}
	s.last, s.args = s.args[0], s.args[1:]
	return w, s.last, true, noError
}

// use defines which options a command or a tunnel type permits: options in none of the sets are rejected.
type use struct {
	name                       string
	mandatory, exclusive, free optionSet // at most one exclusive option is permitted
}

var serviceOptions = setOf(scheduler, persistent, netmask, ops, engine, schedFlags)
var serverOptions = setOf(forward, weight, upper, lower, tunType, tunPort, tunNoCsum, tunCsum, tunRemCsum)

var uses = map[Action]use{
	AddService:    {name: "add-service", mandatory: setOf(service), free: serviceOptions},
	EditService:   {name: "edit-service", mandatory: setOf(service), free: serviceOptions},
	DeleteService: {name: "delete-service", mandatory: setOf(service)},
	Clear:         {name: "flush"},
	List: {
		name: "list", exclusive: setOf(connection, service, timeout, daemon),
		free: setOf(numeric, stats, rate, thresholds, persistentConn, nosort, syncID, exact, tunInfo),
	},
	AddServer:    {name: "add-server", mandatory: setOf(service, server), free: serverOptions},
	DeleteServer: {name: "delete-server", mandatory: setOf(service, server)},
	EditServer:   {name: "edit-server", mandatory: setOf(service, server), free: serverOptions},
	SetTimeouts:  {name: "set"},
	StartDaemon:  {name: "start-daemon", free: setOf(mcastInterface, syncID, mcastGroup, mcastPort, mcastTTL, syncMaxLen)},
	StopDaemon:   {name: "stop-daemon", free: setOf(syncID)},
	Restore:      {name: "restore"},
	Save:         {name: "save", free: setOf(numeric)},
	Zero:         {name: "zero", free: setOf(service)},
}

// tunnelOptions has the options to which tunnelUses apply.
var tunnelOptions = setOf(tunPort, tunNoCsum, tunCsum, tunRemCsum)

// tunnelUses are in the order of ipvs.TunnelType.
var tunnelUses = []use{
	{name: "ipip"},
	{name: "gue", mandatory: setOf(tunPort), exclusive: setOf(tunNoCsum, tunCsum, tunRemCsum)},
	{name: "gre", exclusive: setOf(tunNoCsum, tunCsum)},
}

// check rejects options that u does not permit; kind is "command" or "tunnel type".
func (u use) check(kind string, given optionSet) error {
	last := optionCount
	for o := range optionCount {
		switch {
		case !given.has(o):
			if u.mandatory.has(o) {
				return refuse("You need to supply the '%s' option for the '%s' %s", optionNames[o], u.name, kind)
			}
		case u.exclusive.has(o):
			if last != optionCount {
				return refuse("The option '%s' conflicts with the '%s' option in the '%s' %s",
					optionNames[o], optionNames[last], u.name, kind)
			}
			last = o
		case !u.mandatory.has(o) && !u.free.has(o):
			return refuse("Illegal '%s' option with the '%s' %s", optionNames[o], u.name, kind)
		}
	}
	return nil
}

// Error describes why a command line is rejected.
type Error struct {
	Text   string // the original's message
	Status int    // exit status of the program
	// Ends means that a restore ends with this line; after other errors it continues with the next line.
	Ends bool
}

func (e *Error) Error() string { return e.Text }

// refuse returns the error for a command line with an invalid combination of options.
func refuse(format string, args ...any) error {
	return &Error{Text: fmt.Sprintf(format, args...), Status: statusUsage, Ends: true}
}

// help returns the error for a command line without a recognizable command.
func help(program string) error {
	return &Error{Text: fmt.Sprintf("Try `%s -h' or '%[1]s --help' for more information.", program), Status: statusFailed, Ends: true}
}
