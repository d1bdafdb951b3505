// The events of a daemon, and the history of the specification.

import { h, mark, timeOf } from "./elements.js";
import { canChange, changeButton, firstRows, moreRows, section } from "./model.js";

const log = (name, list, row) => [list.length ? h("ol", { class: "card log" }, firstRows(name, list).map(row))
	: h("p", { class: "card note" }, "None yet."), moreRows(name, list)];

export const showEvents = (list) => Array.isArray(list) && section("events", "Events", log("events", list.toReversed(), (e) =>
	h("li", { "data-key": "e" + e.seq }, timeOf(e.when), mark({ error: "bad", warn: "warn" }[e.level] ?? "soft"), h("span", null, e.text),
		h("span", { class: "soft" }, e.kind))));

// showHistory has no buttons for drains, because a rollback never restarts one.
export function showHistory(list) {
	if (!Array.isArray(list)) return null;
	const applied = list.filter((e, i) => !e.drain && !e.discarded && (e.acknowledged || !i));
	const button = (e) => canChange() && applied.length > 1 && applied.includes(e) && (e === applied[0]
		? changeButton("Undo", { op: "rollback", undo: e.version }) : changeButton("Restore", { op: "rollback", version: e.version }));
	return section("history", "Changes of the specification", log("changes", list, (e) => h("li", { "data-key": "v" + e.version },
		timeOf(e.when), mark(e.discarded ? "soft" : e.acknowledged ? "good" : "warn"),
		h("span", null, h("code", null, e.version), " ", e.description || e.what || "(no message)",
			h("span", { class: "soft" }, ` by ${e.who || "somebody"}`, e.discarded ? ", discarded" : !e.acknowledged && ", not acknowledged")),
		button(e) || h("span"))));
}
