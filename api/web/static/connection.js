// The stream of the daemon's state, the login, and why the state is stale.

import { data, hello, view } from "./model.js";

const SILENCE = 7000, RETRY = 2000; // milliseconds; the daemon sends a pulse every two seconds

let session = sessionStorage.getItem("session"); // the token for a link of "drover page", in this tab only
function setSession(token) {
	if ((session = token)) sessionStorage.setItem("session", token);
	else sessionStorage.removeItem("session");
}

const url = (path) => new URL(path, location.origin + location.pathname); // fetch rejects a URL with a password

// call sends a request to the daemon, with the body as JSON.
export const call = (path, { body, ...options } = {}) => fetch(url(path), { method: body ? "POST" : "GET", body: JSON.stringify(body),
	headers: { "Content-Type": "application/json", ...(session && { "Drover-Session": session }) }, ...options });

// messageOf returns the reason for a failed response.
export async function messageOf(r) {
	if (r.status === 401) return hello.who ? "Your token or certificate was revoked, or has expired" : "You are not logged in";
	const own = r.headers.get("Content-Type")?.startsWith("text/plain");
	return (own && (await r.text()).trim()) || `The response has status ${r.status}`;
}

// logIn exchanges the secret of a link for a session. It returns the reason if that fails.
export async function logIn(link) {
	const reply = await call("session", { body: { link } }).then((r) => r.json()).catch(() => ({ error: "The daemon does not respond." }));
	if (reply.error) return reply.error;
	setSession(reply.token);
	connect();
}

export async function logOut() {
	if (session) await call("session", { method: "DELETE" });
	else await new Promise((onloadend) => { // only XMLHttpRequest can replace the token that the browser has cached
		const x = Object.assign(new XMLHttpRequest(), { onloadend });
		x.open("GET", url("logout"), true, "logged-out", "-");
		x.send();
	});
	setSession(null);
	delete hello.who;
	connect();
}

const messages = new Map(); // the parts of the state that have not been parsed yet, by name
let awaited; // after a hello: the parts without which the page would mix new and old data

// parse updates the data, and returns the names of the parts that have changed.
export function parse() {
	const names = awaited ? [] : [...messages.keys()];
	for (const name of names) {
		data[name] = JSON.parse(messages.get(name));
		messages.delete(name);
	}
	return names;
}

function receive(name, text) {
	if (name === "hello") {
		const next = JSON.parse(text);
		if (hello.version && hello.version !== next.version) location.reload(); // an upgrade has brought other scripts
		view.expired = !next.who && Boolean(session || view.expired);
		if (!next.who) setSession(null);
		for (const key in hello) delete hello[key];
		Object.assign(hello, next);
		messages.clear();
		awaited = hello.kind === "director" ? ["status", "verdict", "cluster", "services"] : ["status"];
		if (hello.charts) awaited.push("verdict"); // only the public page of a distributor has neither
		if (view.stale) view.stale = { why: "Waiting for the daemon's state" };
	} else if (name === "pulse") view.now = +text;
	else messages.set(name, text);
	const complete = awaited?.every((part) => messages.has(part));
	if (complete) {
		for (const key in data) delete data[key];
		awaited = view.stale = null;
		view.connections++;
	}
	if (!awaited) view.updated = view.now;
	if (!awaited || name === "hello") view.render(complete, name);
}

async function read(body, alive) {
	const reader = body.pipeThrough(new TextDecoderStream()).getReader();
	for (let rest = "", chunk; !(chunk = await reader.read()).done; ) {
		alive();
		const events = (rest + chunk.value).split("\n\n");
		rest = events.pop();
		for (const e of events) receive(e.slice("event: ".length, e.indexOf("\n")), e.slice(e.indexOf("\n") + "\ndata: ".length));
	}
}

let stream, retry;

// connect replaces the stream. The daemon ends it when the permissions of its user change.
export async function connect() {
	clearTimeout(retry);
	stream?.abort();
	const own = (stream = new AbortController()), began = performance.now(), daemon = "The " + (hello.kind || "daemon");
	let silence, stale = { why: daemon + " has closed the connection" };
	const alive = () => {
		clearTimeout(silence);
		silence = setTimeout(() => own.abort(), SILENCE);
	};
	try {
		alive();
		const r = await call("live", { signal: own.signal });
		view.now = Date.parse(r.headers.get("Date")) || Date.now();
		if (r.ok) await read(r.body, alive);
		else stale = { why: await messageOf(r), denied: r.status === 401 || r.status === 403 };
	} catch {
		stale = { why: daemon + (own.signal.aborted ? " does not respond" : " cannot be reached"),
			help: "check that it runs, and the network or tunnel to it; this page keeps trying" };
	}
	clearTimeout(silence);
	if (own !== stream) return;
	view.stale = stale;
	if (stale.denied) { // the data must not reappear with another reason
		messages.clear();
		for (const key in data) delete data[key];
	}
	view.render(true);
	if (stale.denied && !hello.who) return; // after a logout, each attempt would be audited as a failed login
	retry = setTimeout(connect, RETRY - (performance.now() - began));
}
