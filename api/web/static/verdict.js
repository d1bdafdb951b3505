// The first lines of the page: whether clients are served, what is wrong, and how to fix it.

import { dateTime, distinct, h, mark, MARKS, plural, show, since, some } from "./elements.js";
import { data, hello, openKeys, view } from "./model.js";

// problem has the severity, what is wrong, the reason, and the fix.
export const problem = (how, what, why, help, when) => ({ how, what, why, help, when });

// verdict summarises a list of problems. The title is well without any.
export function verdict(list, well) {
	const order = { bad: 0, warn: 1 };
	list.sort((a, b) => order[a.how] - order[b.how]);
	const bad = list.filter((p) => p.how === "bad").length, warnings = list.length > bad ? "; " + plural(list.length - bad, "warning") : "";
	const title = list.length ? (bad ? plural(bad, "failure") : "Clients are served") + warnings : well;
	return { how: list[0]?.how ?? "good", title, list };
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

// showStale replaces the verdict, which is unknown while the data is stale.
export function showStale({ why, help, denied }) {
	const what = view.updated && document.querySelector("main section") ? `The data below is from ${dateTime(view.updated)}.` : "";
	const list = what || help ? [problem("bad", what, "", help)] : [];
	draw({ how: "bad", title: denied ? why : "Stale: " + why, stale: true, denied, list });
}

// showVerdict adds the parts of the state that the daemon could not read. Without them, the page cannot claim that all is well.
export function showVerdict(v, now) {
	const failed = Object.entries(data).filter(([name, part]) => part?.no_answer && (part.status >= 500 || name === "verdict"))
		.map(([name, part]) => problem("bad", `The page lacks the ${name}`, part.no_answer, "see the log of the daemon"));
	if (!v || (failed.length && v.how === "good")) v = { how: "bad", title: "Unknown: the daemon cannot report its state", list: [] };
	if (!view.stale) draw({ ...v, list: view.filter ? [] : [...v.list, ...failed] }, now);
}

function draw(v, now) {
	document.getElementById("verdict").className = "is-" + v.how;
	const open = openKeys(), list = v.list, notices = list.filter((p) => p.how === "soft");
	const describe = (p) => [h("strong", null, p.what), p.when && h("span", { class: "soft" }, " ", since(p.when, now)),
		p.why && h("span", { class: "cause" }, "Cause: ", p.why), p.help && h("span", { class: "help" }, "Fix: ", p.help)];
	const folded = (key, title, problems) => problems.length > 0 && h("details", { "data-key": key }, h("summary", null, title),
		open.has(key) && h("ul", null, problems.map((p) => h("li", null, describe(p)))));
	const groups = grouped(list.filter((p) => p.how !== "soft")).map(([kind, [first, ...rest]]) => {
		const names = some([...new Set(rest.map((p) => p.subject).filter(Boolean))]);
		return h("li", { "data-key": kind }, mark(first.how), h("div", null, describe(first), folded(kind, `${rest.length} similar${names && ": " + names}`, rest)));
	});
	show("verdict", h("p", { role: "status" }, mark(v.how), " ", v.title), v.denied && h("button", { type: "button", id: "login" }, "Log in"),
		groups.length && h("ul", null, groups),
		folded("notices", notices.length === 1 && !open.has("notices") ? "Notice: " + notices[0].what : plural(notices.length, "notice"), notices));
	const prefix = v.stale ? "✕ Stale: " : v.how === "good" ? "" : MARKS[v.how] + " ";
	document.title = `${prefix}${data.cluster?.node ?? hello.host ?? hello.kind} · Drover`;
}

const STATES = { healthy: ["good", "Healthy"], degraded: ["warn", "Degraded"], critical: ["bad", "Critical"], unknown: ["warn", "Unknown"] };
const SEVERITIES = { critical: "bad", degraded: "warn", notice: "soft" };

// fromDaemon converts the verdict of a daemon, which drover status and the metrics also show, for showVerdict. The daemon counts a
// real server once for each service; the page counts the distinct values of key in the lists servers and serving.
export function fromDaemon(v, servers, serving, key) {
	if (v.no_answer) return null;
	const [how, word] = STATES[v.state] ?? STATES.unknown;
	const list = v.problems.map((p) => ({ ...problem(SEVERITIES[p.severity], p.text, p.cause, p.fix, p.since), code: p.code, server: p.server, subject: p.server ?? p.service ?? p.pool ?? p.vip ?? p.node }));
	const counts = servers.length ? v.counts?.replace(/\d+ of \d+ real servers?/, `${distinct(serving, key)} of ${plural(distinct(servers, key), "real server")}`) : v.counts;
	return { how, title: `${word}: ${v.summary || counts}`, list };
}
