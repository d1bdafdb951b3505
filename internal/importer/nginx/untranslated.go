package nginx

import (
	"slices"
	"strings"
)

// natural are directives that need no counterpart: Drover does it anyway, or they tune what it does not have.
var natural = map[string]string{
	"user": "the unit of the service has it", "pid": "", "daemon": "", "master_process": "", "worker_processes": "one event loop for each processor is the default",
	"worker_rlimit_nofile": "the unit of the service has it", "worker_connections": "Drover has no such limit", "worker_cpu_affinity": "", "worker_priority": "", "worker_shutdown_timeout": "",
	"multi_accept": "", "use": "", "accept_mutex": "", "events": "", "http": "", "stream": "", "server": "", "location": "", "upstream": "", "include": "", "load_module": "modules are built in",
	"error_log": "errors are in the journal", "pcre_jit": "", "sendfile": "", "sendfile_max_chunk": "", "tcp_nopush": "", "tcp_nodelay": "", "aio": "", "directio": "", "output_buffers": "", "postpone_output": "",
	"server_tokens": "a distributor does not send its version", "server_names_hash_bucket_size": "", "server_names_hash_max_size": "", "types_hash_max_size": "", "types_hash_bucket_size": "",
	"variables_hash_max_size": "", "variables_hash_bucket_size": "", "map_hash_max_size": "", "map_hash_bucket_size": "", "proxy_headers_hash_max_size": "", "proxy_headers_hash_bucket_size": "",
	"server_name_in_redirect": "", "log_not_found": "", "log_subrequest": "", "open_log_file_cache": "", "rewrite_log": "", "reset_timedout_connection": "",
	"client_body_buffer_size": "bodies are not buffered", "client_header_buffer_size": "", "client_body_temp_path": "bodies are not buffered", "client_body_in_file_only": "bodies are not buffered",
	"large_client_header_buffers": "heads can have 64 KiB", "connection_pool_size": "", "request_pool_size": "", "client_body_in_single_buffer": "", "recursive_error_pages": "",
	"proxy_buffering": "responses are not buffered on disk", "proxy_buffers": "", "proxy_buffer_size": "response heads can have 64 KiB", "proxy_busy_buffers_size": "", "proxy_temp_path": "", "proxy_temp_file_write_size": "",
	"proxy_max_temp_file_size": "", "proxy_request_buffering": "bodies are not buffered", "proxy_http_version": "servers get HTTP/1.1", "proxy_socket_keepalive": "", "proxy_ssl_session_reuse": "",
	"fastcgi_temp_path": "", "uwsgi_temp_path": "", "scgi_temp_path": "",
	"grpc_buffer_size": "", "grpc_socket_keepalive": "", "keepalive": "connections are kept", "keepalive_timeout": "", "keepalive_requests": "connections are kept", "keepalive_time": "", "zone": "",
	"keepalive_disable": "", "http2": "HTTP/2 is always on", "http2_max_concurrent_streams": "", "http2_push": "", "http2_push_preload": "", "http2_chunk_size": "", "http2_recv_timeout": "", "http2_idle_timeout": "",
	"ssl_session_cache": "sessions resume by tickets", "ssl_session_timeout": "sessions resume by tickets", "ssl_buffer_size": "", "ssl_prefer_server_ciphers": "", "ssl_dhparam": "no finite-field Diffie-Hellman is used",
	"default_type": "the servers set the type", "types": "the servers set the type",
	"chunked_transfer_encoding": "", "port_in_redirect": "", "absolute_redirect": "", "merge_slashes": "routes know both readings", "underscores_in_headers": "", "ignore_invalid_headers": "",
	"proxy_cache_bypass": "Drover has no cache", "proxy_no_cache": "Drover has no cache", "uninitialized_variable_warn": "", "resolver_timeout": "", "env": "", "thread_pool": "", "timer_resolution": "", "lingering_close": "",
	"lingering_time": "", "lingering_timeout": "", "send_lowat": "", "if_modified_since": "the servers decide", "etag": "the servers decide", "max_ranges": "the servers decide", "disable_symlinks": "",
	"open_file_cache": "", "open_file_cache_valid": "", "open_file_cache_min_uses": "", "open_file_cache_errors": "", "worker_aio_requests": "", "ssl_early_data": "", "preread_buffer_size": "", "preread_timeout": "",
	"grpc_ssl_session_reuse": "", "sub_filter_once": "", "gzip_disable": "", "gzip_buffers": "", "gzip_http_version": "", "gzip_static": "", "ssl_stapling_file": "", "ssl_stapling": "no server uses it", "ssl_stapling_verify": "it verifies OCSP responses, which ssl_stapling is about", "ssl_trusted_certificate": "it verifies OCSP responses, which ssl_stapling is about",
	"lua_load_resty_core": "no code runs in a distributor", "lua_package_path": "no code runs in a distributor", "split_clients": "", "map": "", "geo": "",
}

// reasons explains why directives are not translated.
var reasons = map[string]string{
	"root": noFiles, "alias": noFiles, "index": noFiles, "try_files": noFiles, "autoindex": noFiles, "autoindex_exact_size": noFiles, "autoindex_localtime": noFiles, "dav_methods": noFiles, "random_index": noFiles,
	"fastcgi_pass": noCGI, "uwsgi_pass": noCGI, "scgi_pass": noCGI, "memcached_pass": "only HTTP, gRPC, TLS and TCP are balanced", "perl": "no code runs in a distributor",
	"proxy_redirect": "a distributor does not change Location: the servers know scheme and host from X-Forwarded-Proto and -Host", "proxy_cookie_path": "a distributor does not change cookies: set the path in the application",
	"proxy_cookie_domain": "a distributor does not change cookies: set the domain in the application", "proxy_cookie_flags": "a distributor does not change cookies: set the flags in the application",
	"proxy_cache": noCache, "proxy_cache_path": noCache, "proxy_cache_valid": noCache, "proxy_cache_key": noCache, "proxy_cache_use_stale": noCache, "proxy_cache_lock": noCache, "proxy_cache_min_uses": noCache, "proxy_cache_methods": noCache,
	"proxy_cache_background_update": noCache, "proxy_cache_revalidate": noCache, "proxy_cache_lock_timeout": noCache, "proxy_store": noCache, "proxy_ignore_headers": noCache, "slice": noCache,
	"sub_filter": "a distributor does not change bodies", "sub_filter_types": "a distributor does not change bodies", "sub_filter_last_modified": "a distributor does not change bodies", "addition_types": "a distributor does not change bodies",
	"add_before_body": "a distributor does not change bodies", "add_after_body": "a distributor does not change bodies", "ssi": "a distributor does not change bodies", "image_filter": "a distributor does not change bodies",
	"mail": "mail is not balanced: use a listener with protocol tcp", "stub_status": "drover top, and /metrics of the distributor", "proxy_bind": "the kernel chooses the source address",
	"charset": "the servers set the character set", "charset_types": "the servers set the character set", "http3": "HTTP/3 is not supported: clients use HTTP/2", "quic_retry": "HTTP/3 is not supported",
	"satisfy": "all conditions must be met", "ssl_password_file": "decrypt the key: openssl pkey -in OLD -out NEW",
}

const (
	noFiles = "a distributor serves no files: keep a web server for them, as a pool"
	noCGI   = "a distributor speaks HTTP to servers: keep nginx on their hosts for this, as a pool"
	noCache = "a distributor has no cache: keep one behind it, as a pool"
)

// dependent are families of directives without effect unless another one enables them.
var dependent = []struct{ prefix, by string }{{"fastcgi_", "fastcgi_pass"}, {"uwsgi_", "uwsgi_pass"}, {"scgi_", "scgi_pass"}, {"proxy_cache_", "proxy_cache"}, {"sub_filter_", "sub_filter"}, {"autoindex_", "autoindex"}}

// prefixes of directives that belong to one of the above.
var families = []struct{ prefix, why string }{
	{"fastcgi_", noCGI}, {"uwsgi_", noCGI}, {"scgi_", noCGI}, {"proxy_cache_", noCache}, {"modsecurity", "Drover has no such filter: run one behind the distributor, as a pool"},
	{"lua_", "no code runs in a distributor"}, {"js_", "no code runs in a distributor"}, {"opentelemetry", "tracing is not supported"}, {"opentracing", "tracing is not supported"}, {"otel_", "tracing is not supported"}, {"passenger_", noCGI},
}

// untranslated records the outcome of a directive that no other code has translated.
func (t *translator) untranslated(d *directive) {
	if d.st == nil || d.st.Outcome != 0 {
		return
	}
	if why, ok := natural[d.name]; ok {
		d.st.Done(why)
		return
	}
	if d.name == "satisfy" && d.arg(0) == "all" {
		d.st.Done("")
		return
	}
	if d.name == "proxy_redirect" && (d.arg(0) == "off" || d.arg(0) == "default") {
		d.st.Done("a distributor does not change Location")
		return
	}
	if d.name == "proxy_redirect" && d.arg(0) == "http://" && (d.arg(1) == "https://" || d.arg(1) == "$scheme://") {
		d.st.Close("a distributor does not change Location: the servers know the scheme from X-Forwarded-Proto")
		return
	}
	if d.name == "resolver" {
		if strings.HasPrefix(d.arg(0), "127.0.0.") { // of Docker, systemd-resolved or this host
			d.st.Done("names are resolved with /etc/resolv.conf")
		} else {
			d.st.Close("names are resolved with /etc/resolv.conf")
		}
		return
	}
	if len(d.args) == 1 && d.args[0] == "off" {
		d.st.Done("")
		return
	}
	for _, f := range dependent {
		if strings.HasPrefix(d.name, f.prefix) && d.name != f.by && !slices.ContainsFunc(t.allLevels(f.by), func(x *directive) bool { return x.arg(0) != "off" }) {
			d.st.Done("there is no " + f.by)
			return
		}
	}
	if why, ok := reasons[d.name]; ok && !inherited[d.name] {
		d.st.Missing(why)
		return
	}
	if inherited[d.name] { // overridden wherever it could count
		d.st.Done("nothing uses it")
		return
	}
	if strings.Contains(d.name, "_by_lua") {
		d.st.Missing("no code runs in a distributor")
		return
	}
	for _, f := range families {
		if strings.HasPrefix(d.name, f.prefix) {
			d.st.Missing(f.why)
			return
		}
	}
	d.st.Missing("Drover has no such setting")
}

// inherited are directives that are translated where a request is, so that they have no effect where nothing inherits them.
var inherited = map[string]bool{
	"proxy_set_header": true, "add_header": true, "proxy_read_timeout": true, "proxy_connect_timeout": true, "proxy_send_timeout": true, "proxy_ssl_verify": true, "proxy_ssl_server_name": true,
	"proxy_ssl_name": true, "proxy_ssl_trusted_certificate": true, "proxy_ssl_certificate": true, "proxy_ssl_certificate_key": true, "proxy_hide_header": true, "proxy_next_upstream": true,
	"proxy_next_upstream_tries": true, "proxy_next_upstream_timeout": true, "grpc_set_header": true, "grpc_read_timeout": true, "grpc_connect_timeout": true, "grpc_send_timeout": true,
	"root": true, "index": true, "alias": true, "try_files": true, "autoindex": true,
	"client_max_body_size": true, "gzip": true, "gzip_types": true, "gzip_vary": true, "gzip_proxied": true, "gzip_comp_level": true, "gzip_min_length": true, "expires": true, "limit_req_zone": true, "limit_conn_zone": true,
	"error_page": true, "proxy_intercept_errors": true,
	"auth_basic": true, "auth_basic_user_file": true, "auth_request": true, "allow": true, "deny": true, "proxy_pass_request_headers": true, "proxy_pass_request_body": true, "set": true, "ssl_certificate": true, "ssl_certificate_key": true,
}
