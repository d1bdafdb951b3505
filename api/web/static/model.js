// What the page knows: the state of the daemon, and what the reader wants to see.

import { h } from "./elements.js";

export const data = {}; // by the name of the event
export const hello = { kind: "", operator: false };

export const view = {
	chosen: "", // the service, route, pool or real server in the page's address; "" for all
	filter: "", sorting: "", range: "hour",
	complete: new Set(), // the lists that show all their rows
	stale: null, // {why, help, denied} unless the data is live
	now: 0, updated: 0, // the daemon's clock, and its value when the data was last live
	connections: 0, // so far; counters may restart with each
	expired: false, // the session of a link has ended
	render(asked, part) {}, // draws the page again, at once if the reader has asked for it
};

export const canChange = () => hello.operator && !view.stale;

// canDrain is false if the files of the directors define the real servers.
export const canDrain = () => canChange() && (data.cluster?.spec?.source === "replicated" || data.cluster?.mode === "standalone");

// changeButton opens the preview of a change.
export const changeButton = (text, what) => h("button", { type: "button", "data-change": JSON.stringify(what), "aria-label":
	[text, what.server ?? what.node ?? what.undo ?? what.version ?? what.list ?? what.prefix, what.service && "of " + what.service].filter(Boolean).join(" "),
}, text, "…");

// heading is the heading of a column. With a key, a click sorts all lists by this column; "" is the order by problems.
export const heading = (text, classes, key) => h("th", { scope: "col", class: classes, "aria-sort": view.sorting === key ? (key === "name" || !key ? "ascending" : "descending") : null },
	key === undefined ? text : h("button", { type: "button", class: "sort", "data-sort": key }, text));

export const byName = (a, b) => a.name.localeCompare(b.name, undefined, { numeric: true });

// matches reports whether one of the texts contains the reader's search.
export const matches = (...texts) => !view.filter || texts.flat(9).join(" ").toLowerCase().includes(view.filter.toLowerCase());

// rows is the length of a list until the reader asks for all; pinned rows are shown in addition.
const rows = (name) => ({ events: 12, changes: 8 })[name] ?? 20;
export const firstRows = (name, list, pinned) => list.filter((row, i) => i < rows(name) || view.complete.has(name) || pinned?.(row));
export const moreRows = (name, list) => list.length > rows(name) && h("p", { class: "more", "data-key": "more " + name },
	h("button", { type: "button", "data-complete": name, "aria-expanded": String(view.complete.has(name)) },
		view.complete.has(name) ? "Show fewer" : `Show all ${list.length} ${name}`));

// section is a part of the page with a heading, and label describes its figures.
export const section = (key, title, ...children) => h("section", { "aria-labelledby": "t-" + key, "data-key": key },
	h("h2", { id: "t-" + key }, title), children);
export const label = (text) => h("p", { class: "soft small" }, text);

// autoOpen returns a function that reports whether a row opens without a click: in a short list, or as one of a few with problems.
export function autoOpen(rows) {
	const few = 3, troubled = rows.filter((x) => x.how !== "good").length;
	return (how) => rows.length <= few || (how !== "good" && troubled <= few);
}
export const openKeys = () => new Set([...document.querySelectorAll("details[open]")].map((e) => e.dataset.key));

function permissions() {
	if (hello.read_only) return hello.read_only;
	if (hello.who) return `You are ${hello.who}, and ${hello.operator ? "may change things" : "have read-only access"}.`;
	return ["This page is read-only. To change things, open the link from ", h("code", null, "drover page"),
		hello.change_at?.map((u) => [", or ", h("a", { href: u }, u)]), "."];
}

// foot is the last section. c is the state of the cluster, if there is one.
export function foot(c) {
	return h("footer", { class: "soft", "data-key": "foot" }, h("h2", null, "About"), h("p", null, `Drover ${hello.version}. `,
		h("a", { href: "metrics" }, "Metrics"), " for Prometheus. All times are in UTC. ",
		c && `Specification ${c.spec.version || c.spec.source}. `, !view.stale && permissions()));
}
