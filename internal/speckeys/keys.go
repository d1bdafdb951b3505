package speckeys

import (
	"net/netip"
	"strings"
	"sync"
)

// key is a new key, or a new form of an older one.
type key struct {
	paths string                      // separated by spaces; "": its name
	form  func(v, parent *value) bool // nil: every form is new
}

// keys has all keys by name.
var keys = map[string]key{
	"services.min_servers":             {},
	"services.port with several ports": {"services.port", func(v, _ *value) bool { return v.list || strings.Contains(v.text, "-") }},
	"services.pool with forwarding: tunnel": {"services.pool", func(_, service *value) bool {
		return service.field("forwarding") == "tunnel" || service.fields["tunnel"] != nil
	}},
	"services.real_servers as ADDRESS:PORT": {"services.real_servers services.real_servers.address", func(v, _ *value) bool {
		_, err := netip.ParseAddrPort(v.text)
		return err == nil
	}},
	"checks.steps":         {paths: "services.checks.steps pools.checks.steps"},
	"checks.require_reply": {paths: "services.checks.require_reply pools.checks.require_reply"},
	"checks.protocol":      {paths: "services.checks.protocol pools.checks.protocol"},
	"checks.send and expect for tcp and tls": {"services.checks.send services.checks.expect pools.checks.send pools.checks.expect",
		func(_, check *value) bool { return check.field("type") != "udp" }},
}

// byPath returns the names of the keys by path.
var byPath = sync.OnceValue(func() map[string][]string {
	out := make(map[string][]string)
	for name, k := range keys {
		if k.paths == "" {
			k.paths = name
		}
		for path := range strings.FieldsSeq(k.paths) {
			out[path] = append(out[path], name)
		}
	}
	return out
})
