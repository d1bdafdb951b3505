// The busiest clients and the bans. The directors read their connection tables for that, so it only happens on request.

import { call, messageOf } from "./connection.js";
import { clock, count, h } from "./elements.js";
import { canChange, changeButton, firstRows, heading, hello, label, moreRows, section, view } from "./model.js";

let reading = false, result, readBy; // of the last request
const user = () => `${hello.who} ${hello.operator}`;

// readClients asks for the servers of one client, or without an address for the busiest. By default, it repeats the last request.
export async function readClients(address = result?.client?.address ?? "") {
	const by = user();
	reading = true;
	const r = await call("clients?" + new URLSearchParams({ address })).catch(() => null);
	result = r?.ok ? await r.json() : { error: r ? await messageOf(r) : "The daemon does not respond" };
	reading = false;
	readBy = by;
	view.render(true);
}

const percent = (part, all) => Math.round((100 * part) / (all || 1)) + " %";
const table = (head, rows) => rows.length > 0 && h("div", { class: "card scroll" }, h("table", null,
	h("thead", null, h("tr", null, head.map((x) => heading(x)))),
	h("tbody", null, rows.map(([name, ...cells]) => h("tr", null, h("th", { scope: "row" }, name), cells.map((x) => h("td", null, x)))))));
const button = (text, what) => canChange() && changeButton(text, what);

export function showClients() {
	if (readBy !== user()) result = null; // a viewer must not see what an operator has read
	const { top, client: c, bans = [], error, when } = result ?? {}, read = top ?? c;
	const address = canChange() && /^(\d+\.){3}\d+$|:.*:/.test(view.filter) ? view.filter : "";
	return section("clients", "Clients",
		h("p", null, h("button", { type: "button", "data-clients": address, disabled: reading }, address ? `Look up ${address}` : "Show the busiest clients and the bans")),
		error && h("p", { class: "warn" }, error),
		Object.entries(read?.failed ?? {}).map(([name, why]) => h("p", { class: "warn" }, `The clients of ${name} are missing: ${why}`)),
		c && h("pre", { class: "card note" }, result.text), c && button("Ban", { op: "ban", prefix: c.address }),
		table(["Service", "Clients", "Connections", "Share", "Half-open", ""], (top?.services ?? []).flatMap((s) => [...s.networks, ...s.addresses ?? []]
			.map((x) => [s.name, x.prefix, count(x.connections), percent(x.connections, s.connections), percent(x.half_open, x.connections), button("Ban", { op: "ban", prefix: x.prefix })]))),
		table(["Banned", "Service", "Ends", "By", "Reason", ""], firstRows("bans", bans).map((b) => [
			b.list ? `list ${b.list} (${b.prefixes})` : b.prefix,
			b.service ?? "all", b.until?.replace("T", " ").slice(0, 19) ?? "never", b.by, b.reason,
			button("Unban", { op: "unban", prefix: b.prefix, list: b.list, service: b.service })])),
		moreRows("bans", bans),
		when && label(`Read at ${clock(when)}${read.sampled ? ", from a sample" : ""}, and not updated. Bans: ${result.ban_count}; drover bans lists all.`));
}
