// The distributors of a cluster and their pools, on the page of a director.

import { count, h, seconds, since, state } from "./elements.js";
import { canDrain, changeButton, data, firstRows, heading, label, matches, moreRows, openKeys, section } from "./model.js";
import { because, CONDITIONS, poolsOf, troubleOf } from "./site.js";

const head = (...names) => h("thead", null, h("tr", null, names.map((x) => heading(...x))));
const specified = () => (Array.isArray(data.pools) ? data.pools : []);
const OUT = { off: "off", failed: "ejected", other_role: "other role" };

// specifiedServer returns the row of a real server of a pool in the specification. The API also calls a server with another role failed.
function specifiedServer(d, { name, states }) {
	const row = { name: d.name, d, why: d.reasons?.filter((r) => r.code !== "drained").map((r) => r.text).join("; ") };
	if (d.condition !== "failed") return { ...row, how: CONDITIONS[d.condition][1], word: CONDITIONS[d.condition][2](d) };
	const allReport = (out) => states.every(({ on }) => on.distributor.out?.[`${name}/${d.name}`] === out);
	if (allReport("other_role")) return { ...row, how: "soft", word: OUT.other_role };
	return { ...row, how: "bad", word: allReport("failed") ? OUT.failed : "down" };
}

// serversOf returns the real servers of a pool. Of a pool in a distributor's own file, only those that get no requests are known.
function serversOf(pool) {
	const { name, states } = pool, all = specified().find((p) => p.name === name)?.servers;
	if (all) return all.map((d) => specifiedServer(d, pool));
	return states.flatMap(({ on }) => Object.entries(on.distributor.out ?? {}).filter(([key]) => key.startsWith(name + "/"))
		.map(([key, out]) => ({ name: key.slice(name.length + 1), how: out === "down" || out === "failed" ? "bad" : "soft",
			word: OUT[out] ?? out, why: [`at ${on.name}`, on.distributor.failures?.[key]].filter(Boolean).join(": ") })));
}

// drainButton names the pool only if that is unambiguous, and the server is in no other pool, because a drain applies to all of them.
function drainButton(pool, d) {
	const others = specified().some((p) => p.name !== pool && p.servers.some((x) => x.name === d.name));
	const inPool = !others && !data.services.services?.some((s) => s.name === pool), text = because(d, "drained") ? "Undrain" : "Drain";
	return changeButton(inPool ? text : text + " everywhere", { op: text.toLowerCase(), service: inPool ? pool : "", server: d.name });
}

function showPool({ name, states, worst, servers }, v, open) {
	const slowest = (key) => {
		const most = Math.max(...states.map((p) => p[key] ?? 0));
		return most ? seconds(most) : "–";
	};
	const isFine = (s) => s.how === "good" && !s.why, key = "servers of " + name, fine = servers.filter(isFine);
	const unreported = fine.length > worst.serving; // a distributor only announces the first 100 servers that are not up
	const list = (some) => h("ul", null, some.map((s) => h("li", { "data-key": s.name + s.why }, h("strong", null, s.name), " ",
		unreported && isFine(s) ? state("soft", "unknown") : state(s.how, s.word), " ", s.why, " ",
		s.d && canDrain() && drainButton(name, s.d))));
	const summary = unreported ? `${fine.length} without a reported state: see the page of ${worst.on.name}` : `${fine.length} in service`;
	return [h("tr", { "data-key": "pool " + name }, h("th", { scope: "row" }, name),
		h("td", null, state(troubleOf(v, (p) => p.pool === name), `${worst.serving} of ${worst.servers} up`)),
		h("td", { class: "end num" }, count(states.reduce((n, p) => n + (p.on.distributor.requests?.[name] ?? 0), 0))),
		h("td", { class: "end num wide" }, slowest("p50_seconds")), h("td", { class: "end num" }, slowest("p99_seconds"))),
	servers.length > 0 && h("tr", { class: "why", "data-key": "why " + name }, h("td", { colspan: 5 },
		list(servers.filter((s) => !isFine(s))),
		fine.length > 0 && h("details", { "data-key": key }, h("summary", null, summary), open.has(key) && list(fine))))];
}

export function showDistributors(c, v, now) {
	const distributors = (c?.members ?? []).filter((m) => m.distributor), open = openKeys();
	if (!distributors.length) return null;
	const missing = ({ worst }) => 1 - worst.serving / (worst.servers || 1);
	const pools = poolsOf(distributors).map((p) => ({ ...p, servers: serversOf(p) })).sort((a, b) => missing(b) - missing(a))
		.filter((p) => matches(p.name, p.worst.serving ? "up" : "down", p.servers.map((s) => [s.name, s.word, s.d?.server])));
	const how = (m) => (m.state === "alive" ? (m.distributor.error ? "warn" : "good") : m.state === "left" ? "soft" : "bad");
	return section("distributors", "Distributors",
		pools.length > 0 && h("div", { class: "stacked" }, h("div", { class: "card scroll" }, h("table", null,
			head(["Pool"], ["Real servers"], ["Requests/s", "end"], ["p50", "end wide"], ["p99", "end"]),
			h("tbody", null, firstRows("pools", pools).map((p) => showPool(p, v, open))))),
		label("Requests are averages over 5 s, summed for all distributors. Servers and latency are from the worst distributor.")),
		moreRows("pools", pools),
		h("div", { class: "card scroll" }, h("table", null, head(["Distributor"], ["State"], ["Routes", "end"], ["Specification", "end wide"]),
			h("tbody", null, distributors.map((m) => h("tr", { "data-key": m.name }, h("th", { scope: "row" }, m.name),
				h("td", null, state(how(m), m.state), " ", h("span", { class: "soft wide" }, since(m.since, now))),
				h("td", { class: "end num" }, m.distributor.routes), h("td", { class: "end wide" }, m.distributor.version || "own file")))))));
}
