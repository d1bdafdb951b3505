// Rates: differences of counters over a few seconds, because the kernel updates its counters every other second.

import { count } from "./elements.js";

const WINDOW = 4500, SHORTEST = 3500; // milliseconds
export const rates = new Map(); // by key: {at, counter, sums, former, total, samples, value}

// tick adds a reading of a counter. sums identifies the directors whose counters were added up: if it changes, the difference is
// meaningless. A real server that leaves the table counts 0 until it returns, and then continues from its former value.
export function tick(key, at, counter, sums) {
	let r = rates.get(key);
	if (!r) rates.set(key, (r = { samples: [], total: 0, former: 0 }));
	if (r.at === at) return;
	if (r.at && sums === r.sums) {
		if (counter < r.counter) r.former = Math.max(r.former, r.counter);
		else r.total += counter - (r.former && counter >= r.former ? r.former : r.counter);
		if (counter >= r.former) r.former = 0;
	} else Object.assign(r, { samples: [], value: undefined });
	r.samples.push([at, r.total]);
	while (r.samples.length > 2 && at - r.samples[1][0] >= WINDOW) r.samples.shift();
	const [from, before] = r.samples[0];
	if (at - from >= SHORTEST) r.value = (r.total - before) / ((at - from) / 1000);
	Object.assign(r, { at, counter, sums, seen: at });
}

export const rate = (key) => rates.get(key)?.value;

// perSecond returns a rate as text. Until it is known, it is the recorded one, if there is any.
export function perSecond(key, recorded) {
	const v = rate(key) ?? recorded;
	return v === undefined || v === null ? "–" : `${count(v)} /s`;
}
