// What the page knows: the state of the daemon, and what the reader wants to see.

import { h } from "./elements.js";

export const data = {}; // by the name of the event
export const hello = { kind: "", operator: false };

export const view = {
	chosen: "", // the service, route, pool or real server in the page's address; "" for all
	filter: "", sorting: "", more: false, range: "hour",
	complete: new Set(), // the lists that show all their rows
	render(asked) {}, // draws the page again, at once if the reader has asked for it
};

// heading is the heading of a column. With a key, a click sorts all lists by this column; "" is the order by problems.
export const heading = (text, classes, key) => h("th", { scope: "col", class: classes, "aria-sort": view.sorting === key ? (key === "name" || !key ? "ascending" : "descending") : null },
	key === undefined ? text : h("button", { type: "button", class: "sort", "data-sort": key }, text));

export const byName = (a, b) => a.name.localeCompare(b.name, undefined, { numeric: true });

// matches reports whether one of the texts contains the reader's search.
export const matches = (...texts) => !view.filter || texts.join(" ").toLowerCase().includes(view.filter.toLowerCase());

const ROWS = 20; // of a list, until the reader asks for all; pinned rows are shown in addition
export const firstRows = (name, list, pinned) => list.filter((row, i) => i < ROWS || view.complete.has(name) || pinned?.(row));
export const moreRows = (name, list) => list.length > ROWS && h("p", { class: "more", "data-key": "more " + name },
	h("button", { type: "button", "data-complete": name, "aria-expanded": String(view.complete.has(name)) }, view.complete.has(name) ? "Show fewer" : `Show all ${list.length} ${name}`));

// autoOpen returns a function that reports whether a row opens without a click: in a short list, or as one of a few with problems.
export function autoOpen(rows) {
	const few = 3, troubled = rows.filter((x) => x.how !== "good").length;
	return (how) => rows.length <= few || (how !== "good" && troubled <= few);
}
export const openKeys = () => new Set([...document.querySelectorAll("details[open]")].map((e) => e.dataset.key));

// foot is the last section. c is the state of the cluster, if there is one.
export function foot(c) {
	return h("footer", { class: "soft", "data-key": "foot" }, h("h2", null, "About"), h("p", null, `Drover ${hello.version}. `, h("a", { href: "metrics" }, "Metrics"), " for Prometheus. ",
		c && `Specification ${c.spec.version || c.spec.source}. `,
		hello.operator ? `You are ${hello.who}, and may change things.` : hello.who ? `You are ${hello.who}, and may look.`
			: hello.change_at?.length ? ["Changes can be made at ", hello.change_at.map((u) => h("a", { href: u }, u)), ", or with a link from ", h("code", null, "drover page"), "."] : hello.kind === "director" && ["To change things, run ", h("code", null, "drover page"), " on this director and open the link."]));
}
