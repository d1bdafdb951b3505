// The charts of the last hour or day. The daemon records the values itself, so that they are complete when the page opens.

import { call } from "./connection.js";
import { dateTime, h, keep } from "./elements.js";
import { hello, label, view } from "./model.js";

const WIDE = 250, HIGH = 90, LEFT = 46, TOP = 8, BOTTOM = 72; // of the drawing, in its own units

const SHOWN_MARKS = 3; // with their text

// roundUp rounds the top of an axis up to a round multiple of a power of ten, so that its label is short.
function roundUp(v) {
	const unit = 10 ** Math.floor(Math.log10(v));
	return [1, 2, 3, 4, 5, 6, 8, 10].find((n) => n * unit >= v * 0.999) * unit;
}

function short(v, unit) {
	if (unit === "s" && v < 1) return v ? `${+(v * 1000).toPrecision(3)} ms` : "0";
	const [x, of] = v >= 1e6 ? [v / 1e6, " M"] : v >= 1e4 ? [v / 1e3, " k"] : [v, ""];
	return `${+x.toPrecision(3)}${of}${unit && " " + unit}`;
}

const time = (ms) => dateTime(ms).slice(11, 16);

// incidents merges events that belong together: a failover consists of several, and a drain is also a change of the specification. The
// text is that of the latest event of the most important kind.
const KINDS = ["role", "handover", "drain", "maintenance", "spec"], TOGETHER = 20_000; // milliseconds
function incidents(marks) {
	const out = [], rank = (m) => KINDS.indexOf(m.kind);
	for (const m of marks) {
		const at = Date.parse(m.when), last = out.at(-1);
		if (last && at - last.latest < TOGETHER) Object.assign(last, rank(m) <= rank(last) && { kind: m.kind, text: m.text }, { latest: at });
		else out.push({ at, latest: at, kind: m.kind, text: m.text });
	}
	return out;
}

// chart draws one column below its current value. The time axis spans the recorded values.
function chart(recorded, column, values, current) {
	const { name, unit } = column, until = Date.parse(recorded.until), step = recorded.step_seconds * 1000;
	const span = Math.max(1, values.length) * step;
	const known = values.filter((v) => v !== null), highest = Math.max(0, ...known), now = Number.isFinite(current) ? short(current, unit) : "–";
	const top = roundUp(Math.max(highest, unit === "s" ? 0.001 : 1));
	const x = (at) => LEFT + ((WIDE - LEFT) * (at - until + span)) / span, y = (v) => BOTTOM - ((BOTTOM - TOP) * v) / top;
	const at = (i) => until - (values.length - i - 0.5) * step;
	let line = "", area = "", from = -1;
	values.forEach((v, i) => {
		if (v === null) return;
		const p = `${x(at(i)).toFixed(1)} ${y(v).toFixed(1)}`;
		if (i === 0 || values[i - 1] === null) {
			line += `M${p}`;
			area += `M${x(at(i)).toFixed(1)} ${BOTTOM}L${p}`;
			from = i;
		} else {
			line += `L${p}`;
			area += `L${p}`;
		}
		if (i === values.length - 1 || values[i + 1] === null) {
			if (from === i) line += `h${Math.max(0.8, ((WIDE - LEFT) * step) / span).toFixed(1)}`;
			area += `L${x(at(i)).toFixed(1)} ${BOTTOM}Z`;
		}
	});
	const every = [1, 2, 5, 15, 30, 60, 180, 360].map((m) => m * 60e3).find((t) => span / t <= 5);
	const ticks = [];
	for (let t = Math.floor(until / every) * every; t > until - span; t -= every) ticks.push(t);
	const summary = known.length ? `${name}: now ${now}, highest ${short(highest, unit)} since ${time(until - span)}`
		: `${name}: no values yet`;
	return h("figure", { class: "card", "data-key": "chart " + name },
		h("figcaption", null, name, " ", h("strong", { class: "num" }, now)),
		h("svg", { class: "chart", viewBox: `0 0 ${WIDE} ${HIGH}`, role: "img", "aria-label": summary },
			[0, 0.5, 1].map((part) => [
				h("path", { class: "grid", d: `M${LEFT} ${y(part * top)}H${WIDE}` }),
				part !== 0.5 && h("text", { x: LEFT - 4, y: y(part * top) + 3.5, "text-anchor": "end" }, short(part * top, unit === "s" ? "s" : "")),
			]),
			ticks.map((t) => x(t) > LEFT + 8 && x(t) < WIDE - 15 && h("text", { x: x(t), y: HIGH - 5, "text-anchor": "middle" }, time(t))),
			h("path", { class: "area", d: area || "M0 0" }), h("path", { class: "line", d: line || "M0 0" }),
			recorded.marks.map((m) => {
				const where = x(m.at).toFixed(1);
				return h("g", { class: "event " + m.kind }, h("path", { d: `M${where} ${TOP}V${BOTTOM}` }), h("rect", { x: where - 3, y: TOP, width: 6, height: BOTTOM - TOP }, h("title", null, `${time(m.at)} ${m.text}`)));
			})));
}

let recent = {}; // the latest values by service
export const latest = (name) => recent[name]?.at(-1);

// spark is a small chart of the last minutes, without axes.
export function spark(name) {
	const list = (recent[name] ?? []).filter((v) => v !== null);
	if (list.length < 2) return null;
	const top = Math.max(1, ...list), points = list.map((v, i) => `${i} ${(19 - (17 * v) / top).toFixed(1)}`).join("L");
	return h("svg", { class: "spark", viewBox: `0 0 ${list.length - 1} 20`, preserveAspectRatio: "none", "aria-hidden": "true" }, h("path", { d: `M${points}` }), h("path", { d: `M0 20L${points}V20Z` }));
}

let recorded, shown, timer; // the values of the charts (null: there are none), what they belong to, and when they are fetched again
let version = 0, connection; // of recorded
let live = []; // what the page has shown since the last recorded step: the values of all columns, by step

// withLive continues the recorded values up to now, because a busy daemon can record as rarely as every two minutes.
function withLive(current) {
	const step = recorded.step_seconds * 1000, most = view.range === "day" ? 720 : 360;
	live[Math.min(most, Math.floor((performance.now() - recorded.received) / step))] = current;
	const values = recorded.values.map((column, i) => [...column, ...Array.from(live, (row) => (Number.isFinite(row?.[i]) ? row[i] : null))]);
	return { ...recorded, values, until: new Date(Date.parse(recorded.until) + live.length * step).toISOString() };
}

// charts returns the section with the charts of a service, route, pool or real server, or of all for "".
// current has the live value of each column; the recorded ones are older.
export function charts(title, name, current) {
	if (!hello.charts || view.filter) return null;
	const path = `charts?range=${view.range}&of=${encodeURIComponent(name)}${hello.kind === "director" ? "&recent=1" : ""}`;
	if (view.stale) current = [];
	if (path !== shown || connection !== view.connections) { // a daemon that has restarted has other values
		[shown, connection, recent] = [path, view.connections, {}];
		recorded = undefined;
		fetchCharts();
	}
	const series = recorded && (view.stale ? recorded : withLive(current));
	return keep("charts", [title, view.range, version, !recorded, current], () => section(title, series, current));
}

function section(title, recorded, current) {
	const button = (value, text) => h("button", { type: "button", "data-range": value, "aria-pressed": String(view.range === value) }, text);
	return h("section", { "aria-labelledby": "t-charts", class: "charts" },
		h("div", { class: "tools" }, h("h2", { id: "t-charts" }, title || "Overview"), h("span", null, button("hour", "Last hour"), " ", button("day", "Last day"))),
		recorded ? h("div", { class: "figures" }, recorded.columns.map((c, i) => (recorded.values[i].some((v) => v !== null) || i < 2) && chart(recorded, c, recorded.values[i], current[i])))
			: h("p", { class: "card note" }, recorded === null ? "Nothing is recorded for this yet." : "Loading."),
		recorded && label(`Times in UTC. Recorded rates are averages over ${view.range === "day" ? "2 min" : "30 s, or more on a busy host"}.`),
		recorded?.marks.length > 0 && h("ul", { class: "soft legend", "aria-label": "Vertical lines in the charts" }, recorded.marks.slice(-SHOWN_MARKS).reverse().map((m) => h("li", { class: m.kind }, h("span", null, time(m.at)), " ", m.text)),
			recorded.marks.length > SHOWN_MARKS && h("li", null, `and ${recorded.marks.length - SHOWN_MARKS} more: see the events below`)));
}

// trimmed removes the time before the first value, as a service can be newer than its daemon.
function trimmed(r) {
	const first = Math.max(0, r.values[0].findIndex((_, i) => r.values.some((column) => column[i] !== null)));
	const values = r.values.map((column) => column.slice(first)), from = Date.parse(r.until) - values[0].length * r.step_seconds * 1000;
	return { ...r, values, marks: incidents(r.marks).filter((m) => m.at >= from) };
}

async function fetchCharts() {
	clearTimeout(timer);
	timer = setTimeout(fetchCharts, 10_000); // as often as values are recorded
	const path = shown;
	if (!path || document.hidden || view.stale) return;
	const response = await call(path).then((r) => (r.ok ? r.json() : r.status === 404 ? null : undefined), () => undefined);
	if (path !== shown || response === undefined) return;
	const first = !recorded;
	const sameStep = recorded && response && Math.abs(Date.parse(response.until) - Date.parse(recorded.until)) < response.step_seconds * 500;
	if (!sameStep) live = [];
	recorded = response && { ...trimmed(response), received: sameStep ? recorded.received : performance.now() };
	if (response?.recent) recent = response.recent;
	version++;
	view.render(first);
}
document.addEventListener("visibilitychange", () => { if (!document.hidden) fetchCharts(); });
