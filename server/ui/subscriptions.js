/* Subscriptions, and the messages that wait in the relay. */

const RELAY_LATE_MS = 10000, RELAY_TOPICS_SHOWN = 10;
const topicLink = topic => link(name(topic), "topics", topic);

const filterText = subscription => subscription.filter == null ? "" : printJson(subscription.filter, 0);

/* With its first subscription, a topic stops storing messages for its own consumers. */
async function confirmCutOff(topic, reason) {
  const found = await jobCall("/queue/consumers", { topic });
  const names = [...new Set(found?.consumers.map(one => one.consumer || "(unnamed)"))];
  const isConfirmed = await ask({
    title: "Cut off the topic's consumers?", verb: "Subscribe anyway", isDanger: true,
    text: ['The consumers of "', name(topic), '" ',
      names.length > 0 && ["(", name(short(names.join(", "), 200)), ") "],
      "will get no new messages, because a topic with subscriptions stores none itself. "
      + "To keep them working, subscribe a topic for them too, and move them to it. ",
      `A pause or a limit on delivery no longer applies either (${reason.split(",")[0]}).`],
  });
  if (!isConfirmed) throw new Error("The subscription was not saved.");
}

function subscribe(subscription, isNew) {
  const { topic = "", to = "" } = subscription;
  return ask({ title: isNew ? "Add a subscription" : "Edit the filter", verb: isNew ? "Subscribe" : "Save",
    text: isNew ? "New messages are copied to every matching subscriber. While a topic has subscriptions, it stores no new messages itself." : `Messages of "${visible(topic)}" are copied to "${visible(to)}" if all conditions hold.`,
    fields: [isNew && { name: "topic", label: "Source topic", value: topic, required: true, max: 512 }, isNew && { name: "to", label: "Destination topic", required: true, max: 512, isFirst: topic !== "" },
      { name: "filter", label: "Header filter (JSON, empty for all messages)", rows: 5, value: filterText(subscription), check: optionalJson, placeholder: '{"region": ["eu", "uk"], "type": {"prefix": "order."}, "test": {"exists": false}}' }],
    submit: async form => {
      const fields = { topic: form.topic ?? topic, to: form.to ?? to };
      const send = more => post("/queue/subscribe", jsonWith({ ...fields, ...more }, { filter: form.filter }));
      await send().catch(async error => {
        if (error.problem?.field !== "force") throw error;
        await confirmCutOff(fields.topic, error.message);
        await send({ force: true });
      });
    }, success: "Subscription saved." });
}

async function unsubscribe({ topic, to }) {
  if (await ask({ title: "Remove this subscription?", verb: "Unsubscribe", isDanger: true, text: `"${visible(to)}" will get no new messages from "${visible(topic)}". Messages that are already in the relay are still delivered.` }))
    await act("remove the subscription", () => call("/queue/unsubscribe", { topic, to }), "Subscription removed.");
}

const subscriptionsTable = (subscriptions, hasSource, empty) => table([hasSource && { text: "Source" }, { text: "Destination" }, { text: "Filter" }, { text: "Created", wide: 1 }, { text: "" }].filter(Boolean),
  subscriptions.map(one => [hasSource && topicLink(one.topic), topicLink(one.to), filterText(one) ? el("code", null, name(filterText(one))) : el("span", { class: "muted" }, "all messages"), moment(one.created_at),
    actions(button("Filter …", () => subscribe(one, false)), button("Remove …", () => unsubscribe(one), { class: "danger" }))].filter(Boolean)), { label: "Subscriptions", empty });

const relayPart = (outboxes, hasSource) => outboxes.length > 0 && [el("h2", null, "Waiting in the relay"),
  outboxes.some(one => one.oldest_ms > RELAY_LATE_MS) && el("p", { class: "muted" }, "Messages wait here while their destination is full, over its quota or unavailable."),
  table([hasSource && { text: "Source" }, { text: "Destination" }, { text: "Messages", n: 1 }, { text: "Size", n: 1, wide: 1 }, { text: "Oldest", n: 1 }].filter(Boolean),
    outboxes.map(one => [hasSource && topicLink(one.topic), topicLink(one.to), count(one.count), bytes(one.bytes), el("span", { class: one.oldest_ms > RELAY_LATE_MS ? "bad" : null }, span(one.oldest_ms))].filter(Boolean)), { label: "Relay" })];

/* The subscriptions and the relay backlog of one topic. */
async function routesPart(topic, info) {
  const [found, relay] = await Promise.all([jobCall("/queue/subscriptions", { topic }), info.outbox > 0 && jobCall("/queue/outbox", { topic })]);
  return [found?.subscriptions.length > 0 && [el("h2", null, "Subscriptions"), subscriptionsTable(found.subscriptions, false)], relay && relayPart(relay.outboxes, false)];
}

const subscriptionList = { search: "", stack: [""] };

/* queue.top needs permission for all topics. A narrower token lists its own. */
async function largestTopics() {
  const PAGES_MAX = 20, topics = [], top = await jobCall("/queue/top", { limit: 1000 });
  for (let pages = 0, after; !top && (pages === 0 || (after && pages < PAGES_MAX)); pages++) {
    const found = await jobCall("/queue/table", { limit: 1000, after });
    topics.push(...found?.topics ?? []);
    after = found?.after;
  }
  return top?.topics ?? topics;
}

async function relayBacklog(topics) {
  const busy = topics.filter(one => one.outbox > 0).sort((a, b) => b.outbox - a.outbox);
  const found = await Promise.all(busy.slice(0, RELAY_TOPICS_SHOWN).map(({ topic }) => jobCall("/queue/outbox", { topic })));
  return found.flatMap(one => one?.outboxes ?? []);
}

async function subscriptionsView() {
  const heading = el("h1", null, link("Topics", "topics"), " / Subscriptions");
  const [found, outboxes] = await Promise.all([ifAllowed(callExact("/queue/subscriptions", page(subscriptionList))), largestTopics().then(relayBacklog)]);
  const subscriptions = found?.subscriptions ?? [];
  return [heading, el("div", { class: "bar" }, button("Subscribe …", () => subscribe({}, true))),
    subscriptionsTable(subscriptions, true, found ? "No subscriptions. A subscription copies the messages of one topic to another." : "Your token cannot list all subscriptions. Open a topic to see its own."),
    pager(subscriptionList, found?.after, subscriptions.length), relayPart(outboxes, true)];
}
