/* Dialogs and actions for one tenant or one ordering group. A selector is {tenant} or {group}. */

const selectorKinds = { tenant: "tenant", group: "ordering group" };
const selectorKind = selector => selector.tenant !== undefined ? "tenant" : "group";
const selectorName = selector => selector[selectorKind(selector)];
const selectorOf = line => ({ [selectorKind(line)]: selectorName(line) });
const selectorText = selector =>
  [`the ${selectorKinds[selectorKind(selector)]} "`, name(selectorName(selector)), '"'];

const periodNames = { 1000: "second", 60000: "minute", 3600000: "hour", 86400000: "day" };
const perPeriod = (ms = 1000) => "per " + (periodNames[ms] ?? span(ms));

const planText = line => [line.in_flight_max && `${count(line.in_flight_max)} in flight`,
  line.rate_max && `${count(line.rate_max)} ${perPeriod(line.rate_period_ms)}`,
].filter(Boolean).join(", ");

const pauseTag = line => line?.paused && el("span", { class: "tag" }, "paused",
  line.resume_at && [", ends ", relative(line.resume_at)]);

const optionalCount = text =>
  text === "" || /^[1-9][0-9]*$/.test(text) ? null : "Enter a whole number above 0, or nothing.";

/* Without a selector, it asks for one. */
function pauseSelected(topic, selector) {
  const durations = { "": "Until it is resumed", 60000: "1 minute", 900000: "15 minutes",
    3600000: "1 hour", 86400000: "1 day" };
  return ask({
    title: "Pause delivery", verb: "Pause", success: "Paused.",
    text: [selector && ["This pauses ", selectorText(selector), ". "],
      "Running jobs finish. The others wait, and still count toward the topic's limits."],
    fields: [
      !selector && { name: "kind", label: "Kind", options: { tenant: "Tenant", group: "Group" } },
      !selector && { name: "name", label: "Name", required: true, max: 512, isFirst: true },
      { name: "for_ms", label: "Duration", options: durations, value: "" }],
    submit: form => call("/queue/pause", { topic, ...selector ?? { [form.kind]: form.name },
      ...form.for_ms && { for_ms: Number(form.for_ms) } }),
  });
}

const pauseButton = (topic, selector, isPaused) => isPaused
  ? button("Resume", () => act("resume delivery",
    () => call("/queue/resume", { topic, ...selector }), "Resumed."))
  : button("Pause …", () => pauseSelected(topic, selector));

/* The form starts from the stored plan, because saving replaces all of it. */
async function editPlan(topic, tenant) {
  let plan = {};
  try {
    if (tenant) plan = (await call("/queue/controls", { topic, tenant })).controls[0] ?? {};
  } catch (error) {
    return note("Could not read the plan: " + error.message, true);
  }
  const period = plan.rate_period_ms ?? 1000;
  const limit = (key, label) => ({ name: key, label, value: plan[key], check: optionalCount,
    placeholder: "The topic's default" });
  return ask({
    title: "Plan of a tenant", verb: "Save", success: "Plan saved.",
    text: [tenant && ["These limits apply to ", selectorText({ tenant }), ". "],
      "Leave both empty to remove the plan."],
    fields: [!tenant && { name: "tenant", label: "Tenant", required: true, max: 512 },
      limit("in_flight_max", "Jobs in flight"), limit("rate_max", "Deliveries"),
      { name: "period", label: "Deliveries are counted per", value: String(period),
        options: { [period]: span(period), ...periodNames } }],
    submit: form => call("/queue/plan", { topic, tenant: tenant ?? form.tenant,
      ...form.in_flight_max && { in_flight_max: Number(form.in_flight_max) },
      ...form.rate_max
        && { rate_max: Number(form.rate_max), rate_period_ms: Number(form.period) } }),
  });
}

/* Repeats a request until it has passed the whole topic, and returns the sum of its counts. */
async function countAll(path, request) {
  let total = 0, after;
  do {
    const response = await call(path, { ...request, after }).catch(error => {
      throw new Error(`${error.message} (after ${counted(total, "message")})`);
    });
    total += response.count;
    after = response.after;
  } while (after !== undefined);
  return total;
}

async function removeSelected(topic, selector, { isDead = false, state = "" } = {}) {
  const noun = isDead ? "dead letter" : "message";
  const which = `${state.replace("_", "-")} ${noun}s`.trim();
  const isConfirmed = await ask({ title: `Delete all ${which}?`, verb: "Delete", isDanger: true,
    text: [`This permanently deletes the ${which} of `, selectorText(selector), ' from "',
      name(topic), '".'] });
  if (!isConfirmed) return;
  const request = { topic, dead: isDead, ...selector, ...state && { state } };
  await act(`delete the ${noun}s`,
    async () => `Deleted ${counted(await countAll("/queue/remove", request), noun)}.`);
}

const redriveSelected = (topic, selector) => act("redrive the dead letters", async () =>
  `Requeued ${counted(await countAll("/queue/redrive", { topic, ...selector }), "message")}.`);

const removeButton = (topic, selector) =>
  button("Delete jobs …", () => removeSelected(topic, selector), { class: "danger" });

const browseLink = (topic, selector) => el("a", { title: "Show its messages",
  href: messagesAddress({ topic, isDead: false, state: "", search: "", reason: "",
    isGrouped: false, selector }),
  onclick: () => scrollTo(0, 0) }, name(selectorName(selector)));

/* Above a list that is limited to a selector. */
function selectorBar(topic, isDead, info) {
  const { selector, state } = viewed;
  return el("div", { class: "bar", role: "group", "aria-label": "Selection" },
    el("span", null, "Showing only ", selectorText(selector), "."),
    button("Show all", () => showMessages({ selector: null })),
    !isFiltered() && [
      (isDead || info.isDeadTopic) && button("Redrive its dead letters",
        () => redriveSelected(topic, selector), { class: "main" }),
      button(isDead ? "Delete its dead letters …" : "Delete its messages …",
        () => removeSelected(topic, selector, { isDead, state }), { class: "danger" })]);
}
