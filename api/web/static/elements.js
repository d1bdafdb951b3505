// Elements of the page: HTML, and how numbers and times are written.

const SVG = "http://www.w3.org/2000/svg", DRAWN = new Set(["svg", "path", "g", "rect", "text", "title"]);

// h makes an element. Children that are null, false or "" are left out.
export function h(tag, attributes, ...children) {
	const e = DRAWN.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag);
	for (const [k, v] of Object.entries(attributes ?? {})) {
		if (v !== null && v !== undefined && v !== false) e.setAttribute(k, v === true ? "" : v);
	}
	e.append(...children.flat(9).filter((x) => x !== null && x !== undefined && x !== false && x !== ""));
	return e;
}

const kept = new Map(); // elements in the document, by the key that keep got

// keep returns what make returns, an element. While from is the same as before, it does not call make, and the element stays as it is.
export function keep(key, from, make) {
	from = JSON.stringify(from);
	const before = kept.get(key);
	if (before?.isConnected && before.from === from) return h("i", { "data-key": key, "data-kept": true });
	const e = make();
	e.dataset.key = key;
	e.from = from;
	return e;
}

// morph makes a what b is. Elements with the same data-key are the same.
function morph(a, b) {
	if (b.dataset?.kept !== undefined) return;
	if (b.from) {
		a.from = b.from;
		kept.set(b.dataset.key, a);
	}
	if (a.nodeType === Node.TEXT_NODE) {
		if (a.data !== b.data) a.data = b.data;
		return;
	}
	// The reader decides what is expanded, until there is another problem.
	const mine = a.nodeName === "DETAILS" && a.dataset.trouble === b.dataset.trouble ? "open" : "";
	for (const { name, value } of [...b.attributes]) if (name !== mine && a.getAttribute(name) !== value) a.setAttribute(name, value);
	for (const { name } of [...a.attributes]) if (name !== mine && !b.hasAttribute(name)) a.removeAttribute(name);
	const keyed = new Map([...a.children].filter((c) => c.dataset.key).map((c) => [c.dataset.key, c]));
	let at = a.firstChild;
	for (const want of [...b.childNodes]) {
		const key = want.dataset?.key;
		const have = key ? keyed.get(key) : at && !at.dataset?.key && at.nodeName === want.nodeName ? at : null;
		if (!have) {
			a.insertBefore(want, at);
			if (want.from) kept.set(key, want);
			continue;
		}
		if (have === at) at = at.nextSibling;
		else a.insertBefore(have, at);
		morph(have, want);
	}
	while (at) {
		const next = at.nextSibling;
		at.remove();
		at = next;
	}
}

export function show(id, ...children) {
	const e = document.getElementById(id), focus = document.activeElement;
	const copy = e.cloneNode(false);
	copy.append(...children.flat(9).filter(Boolean));
	morph(e, copy);
	if (focus !== document.activeElement && focus?.isConnected) focus.focus({ preventScroll: true }); // it was moved
}

export const MARKS = { good: "●", warn: "▲", bad: "✕", soft: "○" };
export const mark = (how) => h("span", { class: "mark " + how, "aria-hidden": "true" }, MARKS[how]);
export const state = (how, word) => h("span", { class: "state " + how }, mark(how), " ", word);
export const plural = (n, one, many = one + "s") => `${count(n)} ${n === 1 ? one : many}`;

export const some = (names, most = 3) => names.slice(0, most).join(", ") + (names.length > most ? ` and ${names.length - most} more` : "");
export const distinct = (list, key) => new Set(list.map((x) => x[key])).size;

export function count(n) {
	if (n === undefined || n === null) return "–";
	for (const [unit, size] of [["G", 1e9], ["M", 1e6], ["k", 1e4]]) {
		if (n >= size) return (n / (unit === "k" ? 1e3 : size)).toFixed(1).replace(/\.0$/, "") + " " + unit;
	}
	return n >= 10 || Number.isInteger(n) ? String(Math.round(n)) : n < 0.05 ? "<0.1" : n.toFixed(1);
}

export function ago(when, now) {
	let s = Math.max(0, (now - new Date(when)) / 1000);
	if (s < 60) return `${Math.round(s)} s`;
	if (s < 3600) return `${Math.round(s / 60)} min`;
	if (s < 48 * 3600) return `${Math.round(s / 3600)} h`;
	return `${Math.round(s / 86400)} days`;
}

export function since(when, now, before = "for ") {
	if (!when || when.startsWith("0001")) return null;
	return h("time", { datetime: when, title: dateTime(when) }, before + ago(when, now));
}

// All times are in UTC, like those in the messages of the daemon.
export const dateTime = (t) => new Date(t).toISOString().replace("T", " ").slice(0, 19) + " UTC";

// clock is the time of day, or the date if it is more than half a day away.
export const clock = (t) => (Math.abs(new Date(t) - Date.now()) < 12 * 3600e3 ? dateTime(t).slice(11, 19) : dateTime(t).slice(0, 10));
export const timeOf = (when) => h("time", { class: "soft num", datetime: when, title: dateTime(when) }, clock(when));

export const seconds = (s) => (s > 0 && s < 0.001 ? "under 1 ms" : s < 1 ? `${Math.round(s * 1000)} ms` : `${Math.round(s * 10) / 10} s`);
