// The web page of a director or a distributor. The daemon sends its state, such as the response to GET /v1/services, as server-sent
// events. The page changes only those parts of the document that differ, so that the focus, the selection and expanded parts stay.

import { director, measure } from "./director.js";
import { distributor } from "./distributor.js";
import { clock, h, show, state } from "./elements.js";
import { data, hello, view } from "./model.js";

let received = 0; // when the last message arrived, by this browser's clock
let stream;

const readAddress = () => {
	try {
		view.chosen = decodeURIComponent(location.hash.slice(1));
	} catch {
		view.chosen = "";
	}
};
readAddress();
addEventListener("hashchange", () => {
	readAddress();
	if (view.chosen && view.filter) view.filter = document.getElementById("find").value = "";
	if (view.chosen) scrollTo(0, 0);
	if (view.chosen.startsWith(LOGIN)) logIn(); // the link was opened in the tab of the page
	else render(true);
});

// ---- logging in by a link of "drover page"

const LOGIN = "login=";
let login = JSON.parse(sessionStorage.getItem("login") ?? "null"); // of this tab only

async function logIn() {
	if (view.chosen.startsWith(LOGIN)) {
		const link = view.chosen.slice(LOGIN.length);
		history.replaceState(null, "", location.pathname);
		view.chosen = "";
		const r = await fetch("session", { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ link }) }).catch(() => null);
		const answer = r ? await r.json() : { error: "The director does not respond. Open the link again." };
		if (r?.ok) sessionStorage.setItem("login", JSON.stringify((login = answer)));
		else {
			ask.replaceChildren(h("h2", { id: "ask-title" }, "This link does not work"), h("p", null, answer.error.replace(/^./, (c) => c.toUpperCase())), h("div", { class: "buttons" }, h("button", { type: "button", value: "close" }, "Close")));
			ask.showModal();
		}
	} else if (login) {
		const r = await fetch("session", { headers: { "Drover-Session": login.token } });
		if (!r.ok || !(await r.json()).who) { // it is over, or the director was restarted
			login = null;
			sessionStorage.removeItem("login");
			Object.assign(hello, { who: undefined, operator: false });
		}
	}
	identify();
}

function identify() {
	if (login) Object.assign(hello, { who: login.who, operator: true });
	render();
}

// ---- changes

const ask = document.getElementById("ask");

async function request(body) {
	const r = await fetch("change", { method: "POST", headers: { "Content-Type": "application/json", ...(login && { "Drover-Session": login.token }) }, body: JSON.stringify(body) });
	const answer = await r.json().catch(() => ({ error: `the response has status ${r.status}`, outcome: "unknown" }));
	if (!r.ok) throw Object.assign(new Error(answer.error ?? r.status), { rejected: answer.outcome !== "unknown" });
	return answer;
}

// confirm shows the effect of a change, and makes it if the user confirms. A drain can affect one service or all services.
async function confirm(what) {
	const of = what.server ? (data.services?.services ?? []).filter((s) => s.servers.some((d) => d.name === what.server)).map((s) => s.name) : [];
	const fill = (...children) => ask.replaceChildren(...children.flat().filter(Boolean));
	const title = (text) => h("h2", { id: "ask-title" }, text);
	const close = h("button", { type: "button", value: "close" }, "Cancel");
	fill(title("Please wait"), h("p", null, "The director is calculating the effect of this change."), h("div", { class: "buttons" }, close));
	if (!ask.open) ask.showModal();
	close.focus();
	let plan;
	try {
		plan = await request({ ...what, try: true });
	} catch (e) {
		fill(title("This change is not possible"), h("p", null, e.message), h("div", { class: "buttons" }, close));
		return;
	}
	if (!ask.open) return;
	const go = h("button", { type: "button", class: "do" }, plan.do);
	const choice = of.length > 1 && h("fieldset", null, h("legend", null, "Where"), [[what.only ?? what.service, `in ${what.only ?? what.service} only`], ["", `in all ${of.length} services that have it: ${of.join(", ")}`]].map(([service, text]) =>
		h("label", null, h("input", { type: "radio", name: "where", value: service, checked: service === what.service }), " ", text)));
	fill(title(plan.title), choice, h("ul", null, plan.says.map((s) => h("li", null, s))), plan.plan && h("pre", { tabindex: 0, "aria-label": "changes of the IPVS table" }, plan.plan), h("div", { class: "buttons" }, close, go));
	if (choice) choice.addEventListener("change", (e) => confirm({ ...what, only: what.only ?? what.service, service: e.target.value }));
	close.focus();
	go.addEventListener("click", async () => {
		go.disabled = true;
		go.textContent = "In progress";
		try {
			const done = await request({ ...what, if_version: plan.version });
			fill(title("Done"), h("ul", null, done.says.map((s) => h("li", null, s))), h("div", { class: "buttons" }, close));
			close.textContent = "Close";
		} catch (e) {
			fill(title(e.rejected ? "The change failed" : "The outcome is unknown: see the history"), h("p", null, e.message), h("div", { class: "buttons" }, close));
		}
		close.focus();
	});
}

ask.addEventListener("click", (e) => { if (e.target.value === "close") ask.close(); });

// ---- what the reader wants to see

document.addEventListener("input", (e) => {
	if (e.target.id === "sort") view.sorting = e.target.value;
	else if (e.target.id === "find") {
		view.filter = e.target.value.trim();
		if (view.chosen) location.hash = "";
		scrollTo(0, 0);
	} else return;
	render(true);
});
document.addEventListener("click", (e) => {
	const b = e.target.closest("button");
	if (b?.dataset.change) confirm(JSON.parse(b.dataset.change));
	if (b?.dataset.jump) document.getElementById(b.dataset.jump)?.scrollIntoView();
	if (b?.dataset.range) view.range = b.dataset.range;
	else if (b?.dataset.sort !== undefined) {
		view.sorting = view.sorting === b.dataset.sort ? "" : b.dataset.sort;
		const select = document.getElementById("sort");
		if (select) select.value = view.sorting;
	}
	else if (b?.dataset.complete) {
		if (!view.complete.delete(b.dataset.complete)) view.complete.add(b.dataset.complete);
	} else if (b?.id === "more") view.more = !view.more;
	else return;
	render(true);
});
document.addEventListener("toggle", (e) => { if (e.target.open) render(true); }, true); // real servers are drawn when they are visible
document.addEventListener("keydown", (e) => {
	const find = document.getElementById("find");
	if (e.key === "/" && find && !ask.open && !e.target.matches("input")) {
		e.preventDefault();
		find.focus();
	}
});

// ---- drawing

let late = false; // no message has arrived for a while
let node; // name of the director

// SECTIONS are the labels of the navigation, by the id of the heading.
const SECTIONS = { "t-services": "Services", "t-distributors": "Distributors", "t-pools": "Pools", "t-routes": "Routes", "t-routers": "Routers", "t-directors": "Directors", "t-events": "Events", "t-history": "History" };
const SEARCHED = ["t-services", "t-distributors", "t-pools", "t-routes"];

function head() {
	const at = received ? clock(received) : "", name = node || hello.host;
	const sections = [...document.querySelectorAll("main h2[id]")].filter((e) => SECTIONS[e.id]);
	show("head", h("h1", null, h("img", { src: "icon.svg", alt: "", width: 26, height: 26 }), "Drover"), h("span", { class: "node" }, hello.kind, " ", name && h("strong", null, name)),
		sections.length > 1 && h("nav", { "aria-label": "Sections" }, sections.map((e) => h("button", { type: "button", "data-jump": e.id }, SECTIONS[e.id]))),
		(view.filter || view.chosen || sections.some((e) => SEARCHED.includes(e.id))) && h("input", { type: "search", id: "find", "data-key": "find", placeholder: "Find a name, address or state", "aria-label": "Find", "aria-keyshortcuts": "/" }),
		h("span", { class: "end num" }, late ? state("bad", `no response since ${at || "the page was opened"}`) : [state("good", "live"), " ", h("span", { class: "soft wide" }, at)]));
	document.body.classList.toggle("stale", late);
}

const messages = new Map(); // those that have not been read yet, by their name

// draw reports whether the state of the daemon is known.
function draw() {
	for (const [name, text] of messages) {
		data[name] = JSON.parse(text);
		if (name === "services" && !data.services.no_answer) measure(data.services);
	}
	messages.clear();
	const known = data.status && (hello.kind === "distributor" || data.services && data.cluster && data.verdict);
	if (known && hello.kind === "distributor") distributor();
	else if (known) node = director();
	head();
	return known;
}

// With hundreds of real servers a page takes milliseconds to draw. The pause after it is SHARE times as long, so that an open page uses
// almost no CPU time, and LONGEST milliseconds at most.
const SHARE = 200, LONGEST = 5000;
let timer, next = 0; // next is when the page may be drawn again, unless the reader has asked for something
let took = 0; // milliseconds for the previous frame

function render(asked) {
	if (asked) clearTimeout(timer);
	else if (timer) return;
	timer = setTimeout(() => {
		timer = undefined;
		const began = performance.now(), known = draw();
		document.body.getBoundingClientRect(); // has the layout calculated
		const now = performance.now();
		next = now + Math.min(SHARE * Math.min(took, now - began), LONGEST); // the first frame takes longest
		took = known ? now - began : 0;
	}, asked ? 0 : Math.max(30, next - performance.now()));
}
view.render = render;

// ---- messages from the daemon

const URGENT = 2000; // milliseconds after a new event, in which the page is drawn at once
let urgent = 0;
const LATE = 15_000; // milliseconds; there is a message every ten seconds at least

function connect() {
	stream = new EventSource("live");
	const on = (name, f) => stream.addEventListener(name, (e) => {
		received = Date.now();
		late = false;
		f(e.data);
		if (name === "events") urgent = received + URGENT;
		render(received < urgent);
	});
	on("hello", (text) => { delete hello.who; Object.assign(hello, JSON.parse(text)); identify(); });
	on("pulse", () => {});
	for (const name of ["status", "verdict", "recent", "cluster", "services", "routing", "events", "history"]) on(name, (text) => messages.set(name, text));
	stream.addEventListener("error", () => {
		late = true;
		head();
		if (stream.readyState === EventSource.CLOSED) setTimeout(connect, 3000); // otherwise the browser reconnects
	});
}

setInterval(() => {
	if (!late && received && Date.now() - received > LATE) {
		late = true;
		head();
	}
}, 1000);
logIn();
connect();
