// The first lines of the page: whether clients are served, what is wrong, and how to fix it.

import { h, mark, MARKS, plural, show, since } from "./elements.js";
import { data, hello } from "./model.js";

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

export function showVerdict(v, now) {
	const e = document.getElementById("verdict");
	e.className = "is-" + v.how;
	const most = 12;
	show("verdict", h("p", { role: "status" }, mark(v.how), " ", v.title),
		v.list.length && h("ul", null, v.list.slice(0, most).map((p, i, all) => h("li", { "data-key": p.what },
			mark(p.how), h("strong", null, p.what), p.when && h("span", { class: "soft" }, " ", since(p.when, now)),
			p.why && h("span", { class: "cause" }, "Cause: ", p.why),
			p.help && p.help !== all[i + 1]?.help && h("span", { class: "help" }, "Fix: ", p.help)))),
		v.list.length > most && h("p", { class: "soft" }, `and ${v.list.length - most} more below`));
	document.title = `${v.how === "good" ? "" : MARKS[v.how] + " "}${data.cluster?.node ?? hello.host ?? hello.kind} · Drover`;
}

const STATES = { healthy: ["good", "Healthy"], degraded: ["warn", "Degraded"], critical: ["bad", "Critical"], unknown: ["warn", "Unknown"] };
const SEVERITIES = { critical: "bad", degraded: "warn", notice: "soft" };

// fromDaemon converts the verdict of a daemon, which drover status and the metrics also show, for showVerdict.
export function fromDaemon(v) {
	if (v.no_answer) return { how: "bad", title: "Unknown: the daemon does not respond", list: [problem("bad", v.no_answer)] };
	const [how, word] = STATES[v.state] ?? STATES.unknown;
	const list = v.problems.map((p) => problem(SEVERITIES[p.severity], p.text, p.cause, p.fix, p.since));
	return { how, title: `${word}: ${v.summary || v.counts}`, list };
}
