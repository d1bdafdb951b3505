// The web page of a director or a distributor. The daemon sends its state, such as the response to GET /v1/services, as server-sent
// events. The page changes only those parts of the document that differ, so that the focus, the selection and expanded parts stay.

import { readClients } from "./clients.js";
import { connect, logIn, logOut, parse } from "./connection.js";
import { confirm, fill } from "./dialog.js";
import { director, measure } from "./director.js";
import { distributor } from "./distributor.js";
import { clock, h, show, state } from "./elements.js";
import { data, hello, view } from "./model.js";
import { showStale } from "./verdict.js";

async function readAddress() {
	const link = location.hash.match(/^#login=(.*)/)?.[1];
	if (link) history.replaceState(null, "", location.pathname);
	try {
		view.chosen = decodeURIComponent(location.hash.slice(1));
	} catch {
		view.chosen = "";
	}
	const error = link && (await logIn(link));
	if (error) fill("This link does not work", h("p", null, error.replace(/^./, (c) => c.toUpperCase())));
}
addEventListener("hashchange", () => {
	readAddress();
	if (view.chosen && view.filter) view.filter = document.getElementById("find").value = "";
	if (view.chosen) scrollTo(0, 0);
	render(true);
});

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
	if (e.target.matches(".skip")) {
		e.preventDefault(); // the fragment of the address selects a service
		document.getElementById("main").focus();
	}
	const b = e.target.closest("button");
	if (b?.id === "logout") logOut();
	if (b?.id === "login") location.reload(); // the browser then asks for a token
	if (b?.dataset.change) confirm(JSON.parse(b.dataset.change));
	if (b?.dataset.jump) document.getElementById(b.dataset.jump)?.scrollIntoView();
	if (b?.dataset.range) view.range = b.dataset.range;
	else if (b?.dataset.clients !== undefined) readClients(b.dataset.clients);
	else if (b?.dataset.sort !== undefined) {
		view.sorting = view.sorting === b.dataset.sort ? "" : b.dataset.sort;
		const select = document.getElementById("sort");
		if (select) select.value = view.sorting;
	}
	else if (b?.dataset.complete) {
		if (!view.complete.delete(b.dataset.complete)) view.complete.add(b.dataset.complete);
	} else return;
	render(true);
});
document.addEventListener("toggle", (e) => { if (e.target.open) render(true); }, true); // real servers are drawn when they are visible
document.addEventListener("keydown", (e) => {
	const find = document.getElementById("find");
	if (e.key === "/" && find && !document.getElementById("ask").open && !e.target.matches("input")) {
		e.preventDefault();
		find.focus();
	}
});

// ---- drawing

let node; // name of the director

// SECTIONS are the labels of the navigation, by the id of the heading.
const SECTIONS = { "t-services": "Services", "t-distributors": "Distributors", "t-pools": "Pools", "t-routes": "Routes",
	"t-routers": "Routers", "t-directors": "Directors", "t-events": "Events", "t-history": "History" };
const SEARCHED = ["t-services", "t-distributors", "t-pools", "t-routes"];

function head(stale) {
	const name = node || hello.host;
	const sections = [...document.querySelectorAll("main h2[id]")].filter((e) => SECTIONS[e.id]);
	show("head", h("h1", null, h("img", { src: "icon.svg", alt: "", width: 26, height: 26 }), "Drover"), h("span", { class: "node" }, hello.kind, " ", name && h("strong", null, name)),
		sections.length > 1 && h("nav", { "aria-label": "Sections" }, sections.map((e) => h("button", { type: "button", "data-jump": e.id }, SECTIONS[e.id]))),
		(view.filter || view.chosen || sections.some((e) => SEARCHED.includes(e.id))) && h("input", { type: "search", id: "find", "data-key": "find", placeholder: "Find a name, address or state", "aria-label": "Find", "aria-keyshortcuts": "/" }),
		h("span", { class: "end num" }, stale ? state("bad", "stale")
			: view.updated && [state("good", "live"), " ", h("span", { class: "soft wide" }, clock(view.updated), " UTC")]),
		!view.stale && (hello.login ? h("button", { type: "button", id: "logout" }, "Log out")
			: view.expired && h("span", { role: "status" }, state("warn", "Session ended: read-only"))));
}

// draw reports whether the state of the daemon is known.
function draw() {
	let stale = view.stale;
	try {
		if (parse().includes("services") && !data.services.no_answer) measure(data.services);
		if (stale?.denied) show("main");
		else if (data.status) node = hello.kind === "director" ? director() : distributor();
	} catch (error) { // what was drawn before must not stay as if it were live
		console.error(error);
		stale ??= { why: "The page cannot display the daemon's state", help: "use drover status, and report this error: " + error };
		show("main");
	}
	if (stale) showStale(stale);
	document.body.classList.toggle("stale", Boolean(stale));
	head(stale);
	return data.status;
}

// With hundreds of real servers a page takes milliseconds to draw. The pause after it is SHARE times as long, so that an open page uses
// almost no CPU time, and LONGEST milliseconds at most.
const SHARE = 200, LONGEST = 5000;
let timer, next = 0; // next is when the page may be drawn again, unless the reader has asked for something
let took = 0; // milliseconds for the previous frame

const URGENT = 2000; // milliseconds after a new event, in which the page is drawn at once
let urgent = 0;

function render(asked, part) {
	if (part === "events") urgent = performance.now() + URGENT;
	asked ||= performance.now() < urgent;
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

connect();
readAddress();
