// The open incidents, to compare them with the pager.

import { h, mark, since } from "./elements.js";
import { firstRows, moreRows, section } from "./model.js";

export function showIncidents(list, now) {
	if (!list?.length) return null;
	return section("incidents", "Open incidents",
		h("ul", { class: "card log" }, firstRows("incidents", list).map((x) => h("li", { "data-key": x.key },
			h("span", { class: "soft" }, since(x.since, now)), mark(x.severity === "critical" ? "bad" : "warn"),
			h("span", null, h("code", null, x.key), " ", x.title, x.awaits && h("span", { class: "soft" }, `; it ends when ${x.awaits}`)),
			h("span", { class: "soft" }, x.delivered?.length ? `sent to ${x.delivered.join(", ")}` : "not sent")))),
		moreRows("incidents", list));
}
