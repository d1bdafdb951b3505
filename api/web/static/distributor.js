// The page of a distributor: requests, errors and latency by route, pool and real server.

import { charts } from "./charts.js";
import { ago, clock, count, distinct, h, keep, plural, seconds, show, since, some, state } from "./elements.js";
import { showEvents } from "./logs.js";
import { autoOpen, byName, canChange, changeButton, data, firstRows, foot, heading, hello, label, matches, moreRows, openKeys,
	section, view } from "./model.js";
import { fromDaemon, problem, showVerdict, verdict } from "./verdict.js";

const MOST = 100; // rows of a table
const NONE = [0, 0, null, null]; // traffic of a route, pool or real server without requests: see recent in the daemon

const percent = (part) => (part >= 0.0995 ? `${Math.round(part * 100)} %` : part >= 0.0005 ? `${(part * 100).toFixed(1)} %` : part ? "under 0.1 %" : "0");
const serverKey = (s, p) => `server ${s.name} of ${p.name}`;
const isChosen = (s, p) => !view.chosen || view.chosen === "pool " + p.name || view.chosen === serverKey(s, p);
const latency = (s) => (s === null ? "–" : seconds(s));

// sorted returns the items in the selected order. traffic returns the traffic of an item, and trouble is lower for items with problems.
function sorted(list, traffic, trouble) {
	const column = { requests: 0, errors: 1, latency: 3 }[view.sorting];
	const by = column !== undefined ? (a, b) => (traffic(b)[column] ?? 0) - (traffic(a)[column] ?? 0) : view.sorting === "name" ? byName : (a, b) => trouble(a) - trouble(b);
	return [...list].sort(by);
}

export function distributor() {
	const st = data.status;
	if (st.no_answer) {
		showVerdict(null);
		return show("main", foot());
	}
	const measured = data.recent?.seconds > 0, traffic = (key) => data.recent?.rows?.[key] ?? NONE;
	const pools = st.pools.map((p) => poolState(p, traffic));
	const warnings = (st.warnings ?? []).map((text) => problem("warn", text));
	const servers = st.pools.flatMap((p) => p.servers), [requests, errors, , p99] = measured ? traffic(view.chosen) : [];
	const down = st.pools.flatMap((p) => p.servers.filter((s) => isChosen(s, p) && faulty(s)));
	const counts = [plural(st.routes.length, "route"), plural(st.pools.length, "pool"), plural(distinct(servers, "address"), "real server")];
	showVerdict(data.verdict ? fromDaemon(data.verdict, servers, servers.filter((s) => s.state === "up"), "address")
		: verdict([...pools.flatMap((x) => x.problems), ...warnings], "All is well: " + counts.join(", ")), view.updated);
	show("main", charts(view.chosen.replace(/^\w/, (c) => c.toUpperCase()), view.chosen, [requests, errors, p99, distinct(down, "address")]), view.chosen && h("p", { "data-key": "all" }, h("a", { href: "#" }, "All routes and pools")),
		label(measured ? `Rates and latency cover the ${Math.round(data.recent.seconds)} s until ${clock(data.recent.until ?? 0)} UTC. ` +
			"Rates are averages. Pools and servers also count attempts that failed." : "Rates appear 10 s after the start."),
		showPools(pools, traffic, measured), showRoutes(st.routes, traffic, measured), !view.chosen && [
			showListeners(st.listeners ?? [], traffic, measured), showRefused(Object.entries(st.refused ?? {})), showEvents(data.events)],
		foot());
}

const faulty = (s) => (s.state === "down" && !s.other_role) || s.state === "failed" || (s.reported_down && !s.drained);

// failing reports whether a real server fails so many requests that the reader should know: a tenth, and at least one in five seconds.
const failing = ([requests, errors]) => errors >= 0.2 && errors >= requests / 10;

const whyOut = (s) => s.reason || s.off_reason ||
	(s.state !== "failed" ? "its checks fail" : "it has failed several requests in a row, and is tried again soon");

function poolState(p, traffic) {
	const up = p.servers.filter((s) => s.state === "up").length;
	const problems = [];
	const out = p.servers.filter(faulty);
	if (!up) problems.push(problem("bad", `Pool ${p.name} has no real server that is up`, [...new Set(out.map(whyOut))].join("; ")));
	else for (const s of out) problems.push(problem("warn", `${s.name} gets no requests for ${p.name}`, whyOut(s)));
	for (const [name, why] of Object.entries(p.unresolved ?? {})) problems.push(problem("warn", `${name} of ${p.name} has no address`, why));
	const bad = p.servers.filter((s) => s.state === "up" && failing(traffic(serverKey(s, p))));
	if (bad.length) {
		const sum = bad.map((s) => traffic(serverKey(s, p))).reduce(([a, b], [c, d]) => [a + c, b + d], [0, 0]);
		const names = some(bad.map((s) => s.name));
		problems.push(problem("warn", `${names}: ${percent(sum[1] / sum[0])} of requests for ${p.name} fail`, "responses with status 5xx, and connections that break", `see the log of the real server${bad.length > 1 ? "s" : ""}`));
	}
	return { p, up, out: out.map((s) => s.name), problems, name: p.name, how: !up ? "bad" : problems.length ? "warn" : "good" };
}

const heads = (...names) => h("thead", null, h("tr", null, names.map(([name, key, more = ""], i) => heading(name, `${i ? "end" : ""} ${more}`.trim() || null, key))));
// link is a name that leads to its charts.
const link = (key, name) => (view.chosen === key ? name : h("a", { href: "#" + encodeURIComponent(key), title: "Charts" }, name));
const bytes = (n = 0) => {
	const unit = Math.min(Math.floor(Math.log10(n || 1) / 3), 4);
	return `${+(n / 1000 ** unit).toPrecision(3)} ${["B", "kB", "MB", "GB", "TB"][unit]}`;
};

// details describes the history of a real server: since when it has its state, its last check, and its traffic.
function details(s, now) {
	const parts = [since(s.since, now, `${stateOf(s)} for `), s.backup && "backup",
		s.checked && `checked ${ago(s.checked, now)} ago in ${seconds(s.check_seconds ?? 0)}`,
		s.requests > 0 && `${plural(s.requests, "request")}, ${bytes(s.sent_bytes)} sent, ${bytes(s.received_bytes)} received`].filter(Boolean);
	return parts.flatMap((part, i) => (i ? [" · ", part] : [part]));
}

function stateOf(s) {
	if (s.drained) return s.active ? "draining" : "drained";
	return s.state === "failed" ? "ejected" : s.other_role ? "other role" : s.reported_down ? "down" : s.state;
}

function drainButton(s, p) {
	if (!canChange() || (s.state === "off" && !s.drained)) return null;
	return changeButton(s.drained ? "Undrain" : "Drain", { op: s.drained ? "undrain" : "drain", service: p.name, server: s.name });
}

// cells has the traffic of a row: requests, errors, median and 99th percentile.
function cells([requests, errors, median, within], measured) {
	const cell = (text, more = "") => h("td", { class: `end num ${more}` }, measured ? text : "–");
	return [cell(`${count(requests)} /s`), cell(errors ? percent(errors / requests) : "0", errors >= requests / 100 && errors ? "warn" : ""), cell(latency(median), "wide"), cell(latency(within))];
}
const TRAFFIC = [["Requests", "requests"], ["Errors", "errors"], ["p50", undefined, "wide"], ["p99", "latency"]];

function showPools(pools, traffic, measured) {
	const total = pools.reduce((n, x) => n + x.p.servers.length, 0);
	const found = pools.map((x) => ({ ...x, servers: x.p.servers.filter((s) => isChosen(s, x.p) && matches(x.name, x.up ? "in" : "out",
		s.name, s.address, stateOf(s), faulty(s) ? "failed down out" : "")) }))
		.filter((x) => x.servers.length || !x.p.servers.length && !view.chosen && matches(x.name));
	if (view.chosen && !found.length) return null;
	const open = openKeys(), opens = autoOpen(found), order = { bad: 0, warn: 1, good: 2 };
	const list = sorted(found, (x) => traffic("pool " + x.name), (x) => order[x.how]);
	return h("section", { "aria-labelledby": "t-pools", "data-key": "pools" },
		h("div", { class: "tools" }, h("h2", { id: "t-pools" }, "Pools"),
			total > 8 && h("label", null, "Sort by ", h("select", { id: "sort" }, [["", "problems"], ["name", "name"], ["requests", "requests"], ["errors", "errors"], ["latency", "latency"]].map(([value, text]) => h("option", { value, selected: view.sorting === value }, text))))),
		!found.length && h("p", { class: "card note" }, pools.length ? `No match for “${view.filter}”.` : "No pools are configured."),
		found.length > 0 && h("div", { class: "card rows", "data-key": "rows" }, firstRows("pools", list, (x) => opens(x.how) || open.has("pool " + x.name)).map((x) => {
			const key = "pool " + x.name, [requests, errors, , within] = traffic(key), automatic = opens(x.how), visible = automatic || open.has(key);
			const from = [x.how, automatic, view.chosen, view.sorting, canChange(), measured, x.up, x.out, x.p.servers.length,
				x.p.waiting, requests, errors, within, visible && [view.updated, x.servers.map((s) => [s, traffic(serverKey(s, x.p))])]];
			return keep(key, from, () => h("details", { class: "pool is-" + x.how, "data-trouble": automatic && x.how, open: automatic },
				h("summary", null, state(x.how, x.up ? "in" : "out"), h("span", { class: "name" }, x.name),
					h("span", { class: "num" }, `${x.up} of ${x.p.servers.length} in`, x.out.length > 0 && h("span", { class: "wide " + x.how }, ` · ${some(x.out, 2)} out`)),
					h("span", { class: "num end wide warn" }, errors ? `${percent(errors / requests)} errors` : ""), h("span", { class: "num end wide soft" }, within !== null && `p99 ${seconds(within)}`),
					h("span", { class: "num end" }, measured ? `${count(requests)} /s` : "–")),
				visible && showServers(x, traffic, measured)));
		})), hello.read_only && data.verdict && label(hello.read_only), moreRows("pools", list));
}

function showServers({ p, servers }, traffic, measured) {
	const order = { failed: 0, down: 0, off: 1, up: 2 };
	const list = sorted(servers, (s) => traffic(serverKey(s, p)), (s) => (faulty(s) ? 0 : order[s.state]));
	return h("div", { class: "scroll" }, h("table", { class: "traffic" }, heads(["Real server", "name"], ["State", ""], ...TRAFFIC, ["Active", undefined, "wide"], ["Weight", undefined, "wide"]),
		h("tbody", null, list.slice(0, MOST).map((s) => [h("tr", { "data-key": s.name }, h("th", { scope: "row" }, link(serverKey(s, p), s.name), " ", s.name !== s.address && h("code", { class: "soft wide" }, s.address)),
			h("td", { class: "end" }, state(s.state === "up" ? "good" : faulty(s) ? "bad" : "soft", stateOf(s))),
			cells(traffic(serverKey(s, p)), measured),
			h("td", { class: "end num wide" }, count(s.active)), h("td", { class: "end num wide" }, s.weight)),
			(s.reason || s.since) && h("tr", { class: "why", "data-key": s.name + " why" },
				h("td", { colspan: 8 }, [s.off_reason, s.reason].map((why) => why && h("div", null, why)),
					h("span", { class: "soft" }, details(s, view.updated)), " ", drainButton(s, p)))])),
		h("tfoot", null, h("tr", null, h("th", { scope: "row", colspan: 2 }, link("pool " + p.name, "Total"), " ", h("span", { class: p.waiting ? "warn" : "soft" }, `${plural(p.waiting ?? 0, "request")} in the queue`)),
			cells(traffic("pool " + p.name), measured), h("td", { class: "end num wide" }, count(p.servers.reduce((n, s) => n + s.active, 0))), h("td", { class: "wide" }))),
	), list.length > MOST && h("p", { class: "note soft" }, `and ${list.length - MOST} more: sort them, or find one by its name`));
}

function showRoutes(routes, traffic, measured) {
	const list = sorted(routes.filter((r) => (view.chosen ? view.chosen === "route " + r.name : matches(r.name, r.pool))), (r) => traffic("route " + r.name), (r) => -failing(traffic("route " + r.name)));
	if (!list.length) return null;
	return section("routes", "Routes", h("div", { class: "card scroll" }, h("table", { class: "traffic routes" },
		heads(["Route", "name"], ...TRAFFIC, ["Responses since the start", undefined, "wide"]),
		h("tbody", null, firstRows("routes", list).map((r) => keep("route " + r.name, [r.codes, r.pool, traffic("route " + r.name), measured, view.chosen], () => h("tr", null, h("th", { scope: "row" }, link("route " + r.name, r.name), r.pool && h("span", { class: "soft" }, ` → ${r.pool}`)), cells(traffic("route " + r.name), measured),
			h("td", { class: "end num wide" }, Object.entries(r.codes ?? {}).map(([c, n]) => `${c} ${count(n)}`).join(", ") || "–"))))))),
		moreRows("routes", list));
}

function showListeners(list, traffic, measured) {
	return section("listeners", "Listeners", h("div", { class: "card scroll" }, h("table", null,
		heads(["Listener"], ["Connections since the start"], ["New"]),
		h("tbody", null, firstRows("listeners", list).map((l) => h("tr", { "data-key": l.name }, h("th", { scope: "row" }, l.name, " ",
			l.protocol && h("code", { class: "soft" }, `${l.protocol} ${(l.addresses ?? []).join(", ")}`)),
			h("td", { class: "end num" }, count(l.connections)), cells(traffic("listener " + l.name), measured)[0]))))),
		moreRows("listeners", list));
}

function showRefused(list) {
	return list.length > 0 && section("refused", "Error responses of the distributor since its start",
		h("ul", { class: "card note" }, list.map(([why, n]) => h("li", null, `${why.replaceAll("_", " ")}: ${count(n)}`))));
}
