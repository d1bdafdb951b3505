// The dialog that previews a change, and makes it after the user's confirmation.

import { readClients } from "./clients.js";
import { call, connect, messageOf } from "./connection.js";
import { h } from "./elements.js";
import { data } from "./model.js";

const dialog = document.getElementById("ask"), TIMEOUT = 35_000; // milliseconds; longer than the daemon's limit
let shown; // the content that is in the dialog

// fill replaces the content. Without the text of a button that closes it, the dialog cannot be dismissed.
export function fill(title, body, dismiss = "Close", action) {
	const close = dismiss && h("button", { type: "button" }, dismiss);
	shown = h("div", null, h("h2", { id: "ask-title" }, title), body, h("div", { class: "buttons" }, close, action));
	dialog.replaceChildren(shown);
	dialog.setAttribute("closedby", close ? "closerequest" : "none");
	if (!dialog.open) dialog.showModal();
	close?.addEventListener("click", () => dialog.close());
	close?.focus();
	return shown;
}

// request returns the result, or an error. With the outcome "unknown", the change may have been made.
async function request(body) {
	const r = await call("change", { body, signal: AbortSignal.timeout(TIMEOUT) }).catch(() => null);
	if (!r) return { error: "The daemon does not respond", outcome: "unknown" };
	if (r.status === 401 || r.status === 403) connect(); // to learn the user's present permissions
	return r.clone().json().catch(async () => ({ error: await messageOf(r), outcome: r.status >= 400 && r.status < 500 ? "" : "unknown" }));
}

const effects = (result) => h("ul", null, result.says.map((s) => h("li", null, s)));

// scopes lets the user drain a server in one service or everywhere.
function scopes(what) {
	const only = what.only ?? what.service;
	const all = (data.services?.services ?? []).filter((s) => s.servers.some((d) => d.name === what.server));
	if (!only || all.length < 2) return null;
	const option = (value, text) => h("label", null,
		h("input", { type: "radio", name: "where", value, checked: value === what.service }), text);
	const choice = h("fieldset", null, h("legend", null, "Where"), option(only, ` in ${only} only`), option("", " everywhere"));
	choice.addEventListener("change", (e) => confirm({ ...what, only, service: e.target.value }));
	return choice;
}

export async function confirm(what) {
	const waiting = fill("Please wait", h("p", null, "The daemon is calculating the effect of this change."), "Cancel");
	const plan = await request({ ...what, try: true });
	if (!dialog.open || shown !== waiting) return; // it was cancelled, and may now be about another change
	if (plan.error) return fill("This change is not possible", h("p", null, plan.error));
	const go = h("button", { type: "button", class: "do" }, plan.do);
	const table = plan.plan && h("pre", { tabindex: 0, "aria-label": "changes of the IPVS table" }, plan.plan);
	fill(plan.title, [scopes(what), effects(plan), table], "Cancel", go);
	go.addEventListener("click", async () => {
		fill("In progress", h("p", { role: "status" }, plan.do), null);
		const done = await request({ ...what, if_version: plan.version });
		if (what.op?.endsWith("ban")) readClients();
		if (!done.error) fill("Done", effects(done));
		else fill(done.outcome === "unknown" ? "The outcome is unknown: see the events" : "The change failed", h("p", null, done.error));
	});
}
