package nginx

import (
	"errors"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// harmless lists the directives that neither restrict nor change requests and responses, with the reason.
var harmless = proxymodel.NewKeywords(map[string]string{
	"events http stream server upstream map geo split_clients include": "",
	"user pid daemon master_process worker_* working_directory lock_file env thread_pool timer_resolution pcre_jit load_module " +
		"debug_points ssl_engine use multi_accept accept_mutex* debug_connection": "set in the systemd unit, or not needed",
	"error_log log_not_found log_subrequest open_log_file_cache rewrite_log uninitialized_variable_warn": "errors are in the journal",
	"access_log log_format": "requests are logged to the journal, in the combined format",
	"sendfile sendfile_max_chunk tcp_nopush tcp_nodelay aio aio_write directio directio_alignment read_ahead output_buffers " +
		"postpone_output send_lowat reset_timedout_connection lingering_* connection_pool_size request_pool_size open_file_cache* " +
		"server_names_hash_* types_hash_* variables_hash_* map_hash_* proxy_headers_hash_* referer_hash_* resolver_timeout " +
		"keepalive_requests keepalive_time keepalive_disable msie_padding msie_refresh subrequest_output_buffer_size " +
		"preread_buffer_size preread_timeout proxy_socket_keepalive grpc_socket_keepalive grpc_buffer_size proxy_protocol_timeout " +
		"proxy_ssl_session_reuse grpc_ssl_session_reuse proxy_next_upstream_t* grpc_next_upstream_t* proxy_ignore_client_abort " +
		"proxy_half_close gzip_buffers gzip_comp_level gzip_window gzip_hash gzip_disable gzip_http_version gzip_vary gzip_proxied " +
		"limit_req_log_level limit_conn_log_level limit_conn_status keepalive_min_timeout proxy_send_lowat ssl_certificate_cache " +
		"ssl_object_cache_inheritable google_perftools_profiles": "tunes nginx",
	"client_body_buffer_size client_body_temp_path client_body_in_* proxy_buffering proxy_buffers proxy_busy_buffers_size " +
		"proxy_temp_* proxy_max_temp_file_size proxy_request_buffering chunked_transfer_encoding": "only requests are buffered, in memory",
	"proxy_buffer_size": "headers can have 64 KiB",
	"client_header_timeout client_body_timeout send_timeout keepalive_timeout": "",
	"server_tokens":      "a distributor does not send its version",
	"proxy_http_version": "servers get HTTP/1.1",
	"http2 http2_*":      "HTTP/2 is always on",
	"ssl_session_* ssl_buffer_size ssl_prefer_server_ciphers ssl_dhparam ssl_ciphers ssl_ecdh_curve ssl_early_data " +
		"ssl_handshake_timeout ssl_stapling_file ssl_stapling_verify ssl_stapling_responder proxy_ssl_protocols proxy_ssl_ciphers " +
		"grpc_ssl_protocols grpc_ssl_ciphers proxy_ssl_verify_depth grpc_ssl_verify_depth": "a distributor selects secure TLS parameters",
	"server_name_in_redirect port_in_redirect absolute_redirect": "redirects to a path are relative",
	"merge_slashes": "a path must match the same route with and without empty segments",
	"root alias index types default_type autoindex* random_index gzip_static brotli_static if_modified_since etag max_ranges " +
		"disable_symlinks recursive_error_pages": "applies only to files that nginx serves",
	"fastcgi_* uwsgi_* scgi_* memcached_*": "applies only to requests that nginx passes on with this protocol",
	"limit_req_zone limit_conn_zone proxy_cache_* proxy_no_cache sub_filter_* ssi_* lua_package_path lua_package_cpath " +
		"lua_shared_dict lua_load_resty_core js_path js_import modsecurity_rules* proxy_store_access addition_types userid_* " +
		"image_filter_* dav_access": "has no effect on its own",
	"valid_referers secure_link secure_link_md5 secure_link_secret geoip_* geoip2 modern_browser* " +
		"ancient_browser* js_set perl_set": "only defines variables",
})

// differing has the consequences of the harmless directives whose absence clients, servers or operators can notice. The report lists the
// others as not needed.
var differing = proxymodel.NewKeywords(map[string]string{
	"access_log log_format":   "requests are logged to the journal, in the combined format",
	"worker_shutdown_timeout": "a reload closes no connections, and timeouts: drain limits a stop",
	"keepalive_requests keepalive_disable keepalive_min_timeout": "a connection can have any number of requests",
	"keepalive_time": "the value of the default server applies to the whole port",
	"preread_timeout proxy_protocol_timeout ssl_handshake_timeout": "timeouts: request applies instead",
	"resolver_timeout": "the timeouts in /etc/resolv.conf apply",

	"proxy_next_upstream_t* grpc_next_upstream_t*": "up to three servers are tried for a connection, and at most two receive the request",

	"proxy_ignore_client_abort": "a request is cancelled when its client leaves",
	"proxy_half_close":          "each direction of a connection is closed separately",
	"gzip_comp_level":           "the distributor's default applies; compression has a level",
	"gzip_disable gzip_http_version gzip_vary gzip_proxied": "all clients that accept gzip get it, with Vary: Accept-Encoding",
	"limit_conn_status":         "clients above the limit get 429",
	"proxy_buffering":           "responses are not buffered, so a slow client occupies its server",
	"chunked_transfer_encoding": "HTTP/1.1 responses without a length are chunked",
	"proxy_buffer_size":         headerCeiling,
	"proxy_http_version":        "servers get HTTP/1.1",
	"http2 http2_*":             "HTTP/2 is always on, with the distributor's limits",
	"merge_slashes":             "a path must match the same route with and without empty segments",

	"server_name_in_redirect port_in_redirect absolute_redirect": "redirects to a path are relative",

	"ssl_session_* ssl_prefer_server_ciphers ssl_dhparam ssl_ciphers ssl_ecdh_curve ssl_early_data proxy_ssl_* grpc_ssl_*": proxymodel.OwnTLS,
})

// equivalent lists the harmless directives with the value that describes a distributor.
var equivalent = []string{
	"proxy_http_version 1.1", "http2 on", "server_tokens off", "proxy_buffering off", "proxy_ignore_client_abort off", "proxy_half_close on",
	"gzip_vary on", "gzip_proxied any", "limit_conn_status 429", "chunked_transfer_encoding on", "absolute_redirect off", "tcp_nodelay on",
	"merge_slashes on", "ssl_early_data off",
}

// omitted lists the directives that change the behaviour, but whose absence opens nothing, with the consequence.
var omitted = proxymodel.NewKeywords(map[string]string{
	"proxy_cache proxy_store proxy_ignore_headers proxy_force_ranges slice": "a distributor has no cache, so servers get " +
		"every request",
	"charset charset_types charset_map source_charset override_charset":                  "responses keep the character set of the server",
	"limit_rate limit_rate_after proxy_limit_rate proxy_upload_rate proxy_download_rate": "the bandwidth is not limited",
	"brotli brotli_* zstd zstd_*": "responses are not compressed with this algorithm; compression: true uses zstd and gzip",
	"auth_delay":                  "a failed authentication is not delayed",
	"gunzip gunzip_buffers":       "responses are not decompressed",
	"proxy_bind grpc_bind":        "the kernel selects the source address",
	"http3 http3_* quic_*":        "HTTP/3 is not supported, so clients use HTTP/2",
	"otel_* opentelemetry* opentracing* vhost_traffic_status_zone status_zone": "requests are not traced, and /metrics has the statistics",
	"ssl_password_file": "a distributor cannot read encrypted keys; decrypt them with openssl pkey -in OLD -out NEW",
	"mail":              "mail protocols are not proxied, so their ports have no listener",
})

// switches are unsupported directives whose default is off.
var switches = proxymodel.NewKeywords(map[string]string{
	"modsecurity ssi pagespeed image_filter xslt_stylesheet auth_jwt auth_ldap auth_pam auth_gss auth_digest userid dav_methods " +
		"passenger_enabled proxy_cookie_domain ssl_ocsp ssl proxy_ssl fancyindex": "",
})

// reasons explains why unsupported directives close their scope.
var reasons = proxymodel.NewKeywords(map[string]string{
	"sub_filter add_before_body add_after_body ssi image_filter xslt_stylesheet proxy_set_body": "a distributor does not change bodies",
	"proxy_method proxy_pass_request_*":             "a distributor forwards the method, header and body of a request",
	"proxy_cookie_domain":                           "a distributor does not change the domain of cookies; set it in the application",
	"proxy_cache_purge":                             "a distributor has no cache, and would forward the requests that purge it",
	"ssl_session_fetch_by_* ssl_session_store_by_*": "a distributor runs no code",
	"modsecurity":                                   "a distributor has no such filter; run one behind it, as a pool",
	"ssl_ocsp":                                      "a distributor checks client certificates only against revocation lists",
	"lua_* js_* perl* access_by_* rewrite_by_* content_by_* set_by_* header_filter_by_* body_filter_by_*": "a distributor runs no code",
})

// exceptions are the directives that match a prefix in harmless, but restrict requests or run code.
var exceptions = proxymodel.NewKeywords(map[string]string{"proxy_cache_purge ssl_session_fetch_by_* ssl_session_store_by_*": ""})

// harmlessReason returns why a directive is harmless. ok is false if it is not known to be.
func harmlessReason(name string) (why string, ok bool) {
	why, ok = harmless.Lookup(name)
	return why, ok && !exceptions.Has(name)
}

// isTranslated reports whether one of the readers has translated the directives with a name, or they are harmless.
func isTranslated(name string, readers []reader) bool {
	if slices.ContainsFunc(readers, func(r reader) bool { return r.used[name] }) {
		return true
	}
	_, ok := harmlessReason(name)
	return ok
}

// untranslated returns the directives in a scope that none of the readers has translated, and that are not known to be safe.
// irrelevant are the prefixes of known directives that nginx ignores for these requests.
func (t *translator) untranslated(s *scope, irrelevant []string, readers ...reader) (causes []proxymodel.Cause) {
	var pending []*directive
	for x := s; x != nil; x = x.outer {
		var names []string
		for name := range x.positions() {
			if name == "include" || !isTranslated(name, readers) { // an include may be missing
				names = append(names, name)
			}
		}
		pending = append(pending, x.own(names...)...)
	}
	for _, d := range pending {
		if err := t.missing[d]; err != nil {
			causes = append(causes, proxymodel.Cause{By: d.st, Err: err})
			continue
		}
		_, isSwitch := switches.Lookup(d.name)
		consequence, isOmitted := omitted.Lookup(d.name)
		inForce := s.last(d.name)
		switch {
		case d.name == "include":
		case (isSwitch || isOmitted) && inForce.arg(0) == "off":
			inForce.st.Done("")
		case slices.ContainsFunc(irrelevant, func(prefix string) bool { return strings.HasPrefix(d.name, prefix) }):
		case strings.HasSuffix(d.name, "ssl_conf_command") && strings.EqualFold(d.arg(0), "Ciphersuites"): // ssl_ciphers for TLS 1.3
			d.st.Differs(proxymodel.OwnTLS)
		case isOmitted:
			inForce.st.Omit(consequence)
		default:
			err := proxymodel.ErrUnknown
			if why, ok := reasons.Lookup(d.name); ok {
				err = errors.New(why)
			}
			causes = append(causes, proxymodel.Cause{By: d.st, Err: err})
		}
	}
	return causes
}

// noteRest records the outcome of the directives that have none. Each leaf has checked all directives that apply to it, so these are
// harmless, overridden, or in a place from which no request is served.
func (t *translator) noteRest(list []*directive) {
	for _, d := range list {
		if d.st == nil {
			continue
		}
		why, isHarmless := harmlessReason(d.name)
		switch {
		case t.missing[d] != nil:
			d.st.Omit(t.missing[d].Error())
		case t.unresolved[d]:
			d.st.Omit("matches no file here, but might restrict access; import nginx's main file instead")
		case d.st.Outcome != 0:
		case isHarmless && slices.Contains(equivalent, d.name+" "+d.arg(0)):
			d.st.Done(why)
		case isHarmless && differing.Has(d.name):
			difference, _ := differing.Lookup(d.name)
			d.st.Differs(difference)
		case isHarmless:
			d.st.Unneeded(why)
		case d.name == "location" && strings.HasPrefix(d.arg(0), "@"):
			d.st.Differs("no route leads to this location, and a distributor does not follow X-Accel-Redirect")
		case d.name == "mail":
			d.st.Omit(omitted[d.name])
		default:
			d.st.Done("applies to no request that a route serves")
		}
		t.noteRest(d.block)
	}
}
