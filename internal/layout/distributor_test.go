package layout

func init() {
	rules = append(rules, []rule{
		{"distributor/config", []string{"conf", "cluster/settings", "web/settings"}, "pure: the file of a distributor as values"},
		{"distributor/route", []string{"distributor/config"}, "pure: which route a request takes"},
		{"distributor/stats", []string{"internal/gossip/outcome", "distributor/config", "distributor/route", "internal/observe/requestwatch"},
			"a leaf: counters"},
		{"internal/observe/requestwatch", []string{"internal/gossip/outcome", "internal/plaintext"},
			"pure: outcomes of requests in, problems out"},
		{"distributor/accesslog", nil, "a leaf: records in, lines out"},
		{"distributor/balance", []string{"distributor/config", "internal/floor"}, "pure: which server of a pool a request gets"},
		{"distributor/acme", []string{"distributor/config", "internal/host/atomicfile", "internal/certfile", "internal/plaintext",
			"internal/host/program"}, "orders certificates; its caller provides access to listeners and other distributors"},
		{"distributor/internal/clientcert", []string{"distributor/config", "internal/plaintext"},
			"the attributes of a client certificate as text, and the lists that revoke it"},
		{"distributor/internal/secretfile", []string{"distributor/config", "internal/access", "internal/plaintext"},
			"recognises files that must not be sent to clients"},
		{"internal/certfile", []string{"internal/plaintext"}, "reads certificates and keys"},
		{"controller/health/probe", []string{"controller", "conf", "ipvs", "internal/certfile", "internal/host/exhausted", "internal/plaintext",
			"internal/host/program", "internal/host/hostaddr", "internal/host/tap"}, "checks real servers once, for directors and distributors"},
		{"distributor/compress", nil, "a leaf: content in, compressed content out"},
		{"distributor/proxyproto", nil, "a leaf: the header of the PROXY protocol"},
		{"distributor/http1", []string{"distributor/internal/message"}, "pure: messages of HTTP/1.1, as bytes"},
		{"distributor/http2", []string{"distributor/http1", "distributor/internal/message"},
			"pure: frames and streams of HTTP/2, and their translation"},
		{"distributor/loop", nil, "connections on event loops; independent of protocols"},
		{"distributor/passwords", []string{"distributor/internal/fair", "internal/plaintext"}, "htpasswd files and authentication"},
		{"distributor/resolve", nil, "a leaf: host names in, addresses out"},
		{"distributor/proxy", []string{"distributor", "internal/certfile", "internal/host/exhausted", "internal/plaintext",
			"internal/host/memlimit", "internal/host/unixsocket", "internal/gossip/outcome",
			"internal/directreturn", "internal/observe/requestwatch", "internal/wakeup"},
			"executes the decisions of its siblings"},
	}...)
}

type rule = struct {
	folder string
	may    []string
	reason string
}
