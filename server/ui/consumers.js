/* Who consumes a topic, and which tenants fill it. */

const TENANTS_SHOWN = 10, CONSUMERS_SHOWN = 50;
const tenantName = tenant => tenant === "" ? el("span", { class: "muted" }, "(no tenant)") : name(tenant);
const backlogOf = stats => stats.ready + stats.delayed + stats.in_flight;

function consumersPart(consumers, info) {
  const none = info.subscriptions ? "None. New messages go to the subscribers." : "No consumer has polled this topic in the last minute.";
  const shown = [...consumers].sort((a, b) => (b.waiting > 0) - (a.waiting > 0)).slice(0, CONSUMERS_SHOWN);
  return el("section", null, el("h2", null, "Consumers"),
    table([{ text: "Consumer" }, { text: "Address" }, { text: "Long polls", n: 1, wide: 1 }, { text: "Last seen", n: 1 }],
      shown.map(one => [name(one.consumer || "(unnamed)"), name(one.address ?? ""), count(one.waiting), one.waiting ? el("span", { class: "good" }, "waiting now") : relative(one.last_seen_at)]), { label: "Consumers", empty: none }),
    consumers.length > shown.length && el("p", { class: "muted" }, `Showing ${shown.length} of ${count(consumers.length)} consumers.`));
}

function tenantsPart({ tenants, count: total }, info) {
  const share = tenant => Math.min(backlogOf(tenant) / Math.max(backlogOf(info), 1), 1);
  return el("section", null, el("h2", null, "Tenants"),
    table([{ text: "Tenant" }, { text: "Share of messages" }, { text: "Ready", n: 1 }, { text: "In flight", n: 1, wide: 1 }, { text: "Delayed", n: 1, wide: 1 }, { text: "Size", n: 1, wide: 1 }],
      tenants.map(one => [tenantName(one.tenant), meter(share(one)), count(one.ready), count(one.in_flight), count(one.delayed), bytes(one.bytes)]), { label: "Tenants" }),
    total > tenants.length && el("p", { class: "muted" }, `Showing the largest ${tenants.length} of ${count(total)} tenants.`));
}
