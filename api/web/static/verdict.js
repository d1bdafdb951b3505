// The first lines of the page: whether clients are served, what is wrong, and how to fix it.

import { distinct, h, mark, MARKS, plural, show, since, some } from "./elements.js";
import { data, hello, openKeys, view } from "./model.js";

// problem has the severity, what is wrong, the reason, and the fix.
export const problem = (how, what, why, help, when) => ({ how, what, why, help, when });

// verdict summarises a list of problems. The title is well without problems, served with warnings only, and fails, if given, with failures.
export function verdict(list, well, served = "Clients are served", fails = "") {
	const order = { bad: 0, warn: 1 };
	list.sort((a, b) => order[a.how] - order[b.how]);
	const bad = list.filter((p) => p.how === "bad").length;
	const how = bad ? "bad" : list.length ? "warn" : "good";
	const title = bad ? `${fails || plural(bad, "failure")}${list.length > bad ? `; ${plural(list.length - bad, "warning")}` : ""}`
		: list.length ? `${served}; ${plural(list.length, "warning")}` : well;
	return { how, title, list };
}

// grouped returns the problems by kind. Problems of real servers follow the most severe kind, as they often cause the others.
function grouped(list) {
	const kinds = new Map();
	for (const p of list) {
		const kind = `${p.how} ${p.code ?? p.what}`;
		if (!kinds.has(kind)) kinds.set(kind, []);
		kinds.get(kind).push(p);
	}
	const [worst, ...rest] = kinds;
	return worst ? [worst, ...rest.sort(([, a], [, b]) => !a[0].server - !b[0].server)] : [];
}

export function showVerdict(v, now) {
	document.getElementById("verdict").className = "is-" + v.how;
	const open = openKeys(), list = view.filter ? [] : v.list, notices = list.filter((p) => p.how === "soft");
	const describe = (p) => [h("strong", null, p.what), p.when && h("span", { class: "soft" }, " ", since(p.when, now)),
		p.why && h("span", { class: "cause" }, "Cause: ", p.why), p.help && h("span", { class: "help" }, "Fix: ", p.help)];
	const folded = (key, title, problems) => problems.length > 0 && h("details", { "data-key": key }, h("summary", null, title),
		open.has(key) && h("ul", null, problems.map((p) => h("li", null, describe(p)))));
	const groups = grouped(list.filter((p) => p.how !== "soft")).map(([kind, [first, ...rest]]) => {
		const names = some([...new Set(rest.map((p) => p.subject).filter(Boolean))]);
		return h("li", { "data-key": kind }, mark(first.how), h("div", null, describe(first), folded(kind, `${rest.length} similar${names && ": " + names}`, rest)));
	});
	show("verdict", h("p", { role: "status" }, mark(v.how), " ", v.title), groups.length && h("ul", null, groups),
		folded("notices", notices.length === 1 && !open.has("notices") ? "Notice: " + notices[0].what : plural(notices.length, "notice"), notices));
	document.title = `${v.how === "good" ? "" : MARKS[v.how] + " "}${data.cluster?.node ?? hello.host ?? hello.kind} · Drover`;
}

const STATES = { healthy: ["good", "Healthy"], degraded: ["warn", "Degraded"], critical: ["bad", "Critical"], unknown: ["warn", "Unknown"] };
const SEVERITIES = { critical: "bad", degraded: "warn", notice: "soft" };

// fromDaemon converts the verdict of a daemon, which drover status and the metrics also show, for showVerdict. The daemon counts a
// real server once for each service; the page counts the distinct values of key in the lists servers and serving.
export function fromDaemon(v, servers, serving, key) {
	if (v.no_answer) return { how: "bad", title: "Unknown: the daemon does not respond", list: [problem("bad", v.no_answer)] };
	const [how, word] = STATES[v.state] ?? STATES.unknown;
	const list = v.problems.map((p) => ({ ...problem(SEVERITIES[p.severity], p.text, p.cause, p.fix, p.since), code: p.code, server: p.server, subject: p.server ?? p.service ?? p.pool ?? p.vip ?? p.node }));
	const counts = servers.length ? v.counts?.replace(/\d+ of \d+ real servers?/, `${distinct(serving, key)} of ${plural(distinct(servers, key), "real server")}`) : v.counts;
	return { how, title: `${word}: ${v.summary || counts}`, list };
}
