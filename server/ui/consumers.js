/* Who consumes a topic. */

const CONSUMERS_SHOWN = 50;
const backlogOf = stats => stats.ready + stats.delayed + stats.in_flight;

function consumersPart(consumers, info) {
  const none = info.subscriptions ? "None. New messages go to the subscribers." : "No consumer has polled this topic in the last minute.";
  const shown = [...consumers].sort((a, b) => (b.waiting > 0) - (a.waiting > 0)).slice(0, CONSUMERS_SHOWN);
  return el("section", null, el("h2", null, "Consumers"),
    table([{ text: "Consumer" }, { text: "Address" }, { text: "Long polls", n: 1, wide: 1 }, { text: "Last seen", n: 1 }],
      shown.map(one => [name(one.consumer || "(unnamed)"), name(one.address ?? ""), count(one.waiting), one.waiting ? el("span", { class: "good" }, "waiting now") : relative(one.last_seen_at)]), { label: "Consumers", empty: none }),
    consumers.length > shown.length && el("p", { class: "muted" }, `Showing ${shown.length} of ${count(consumers.length)} consumers.`));
}
