/* The tenants, plans, pauses and blocked ordering groups on a topic's page. */

const TENANTS_SHOWN = 10, GROUPS_SHOWN = 10, GROUP_REQUESTS_MAX = 4;
const tenantView = { topic: null, search: "", stack: [""] };

/* A group whose only message is running or scheduled holds nothing back. */
const holdsBack = group => group.messages > 1 || group.state === "paused";

async function findBlockedGroups(topic) {
  const groups = [];
  let after;
  for (let i = 0; i < GROUP_REQUESTS_MAX && (i === 0 || after); i++) {
    const found = await optional(call("/queue/groups", { topic, limit: 100, after }));
    groups.push(...found?.groups.filter(holdsBack) ?? []);
    after = found?.after;
  }
  groups.sort((a, b) => (a.state === "in_flight") - (b.state === "in_flight"));
  return { groups, isComplete: after === undefined };
}

/* Each part is absent if it is empty, or if the token may not read it. */
async function findTenants(topic, info) {
  if (tenantView.topic !== topic) Object.assign(tenantView, { topic, search: "", stack: [""] });
  const named = tenantView.search && { tenant: tenantView.search };
  const after = tenantView.stack.at(-1), hasControls = info.plans > 0 || info.pauses > 0;
  const [tenants, controls, blocked] = await Promise.all([
    (info.tenants > 0 || named)
      && optional(call("/queue/tenants", { topic, limit: TENANTS_SHOWN, ...named })),
    hasControls && optional(call("/queue/controls", { topic, limit: PAGE, ...after && { after } })),
    backlogOf(info) > 0 && findBlockedGroups(topic)]);
  const controlOf = async ({ tenant }) => hasControls && tenant !== ""
    && (await optional(call("/queue/controls", { topic, tenant })))?.controls[0];
  for (const [line, control] of await Promise.all(
    tenants?.tenants?.map(async one => [one, await controlOf(one)]) ?? [])) line.control = control;
  return { tenants, controls, blocked };
}

/* Says why ready messages are not delivered. */
function blockageHint(info, { groups = [], isComplete } = {}) {
  const stuck = groups.filter(one => one.state !== "in_flight");
  const show = id => () => document.getElementById(id)?.scrollIntoView();
  const which = stuck.length === 1 && isComplete
    ? ["The ordering group ", name(short(stuck[0].group, 60)), " is blocked."]
    : `${isComplete ? "" : "At least "}${counted(stuck.length, "ordering group")} blocked.`;
  const paused = `${counted(info.pauses, "tenant or group is", "tenants or groups are")} paused.`;
  return [stuck.length > 0 && [button(which, show("groups"), { class: "plain bad" }), " "],
    info.pauses > 0 && [button(paused, show("controls"), { class: "plain bad" }), " "]];
}

function groupsTable(topic, { groups, isComplete }) {
  const causes = { in_flight: "Its first job is running", delayed: "Its first job is delayed",
    paused: "It or its first job's tenant is paused" };
  const retry = ({ id }) => act("retry the job",
    () => call("/queue/redrive", { topic, ids: [id] }), "The job is ready.");
  const row = one => [
    [browseLink(topic, { group: one.group }), one.tenant && el("small", null, name(one.tenant))],
    [causes[one.state], one.reason && el("small", { class: "bad" }, name(firstLine(one.reason)))],
    count(one.messages) + (one.messages === 1000 ? "+" : ""),
    actions(one.state === "delayed" && button("Retry now", () => retry(one)),
      one.state !== "paused" && pauseButton(topic, { group: one.group }, false),
      removeButton(topic, { group: one.group }))];
  return el("section", { id: "groups" }, el("h2", null, "Blocked groups"),
    table([{ text: "Group" }, { text: "Cause" }, { text: "Messages", n: 1 }, { text: "" }],
      groups.slice(0, GROUPS_SHOWN).map(row), { label: "Blocked groups" }),
    (groups.length > GROUPS_SHOWN || !isComplete) && el("p", { class: "muted" },
      'There may be more. "rukun queue groups" lists all.'));
}

function tenantSearch() {
  const box = el("input", { type: "search", name: "tenant", "aria-label": "Find a tenant",
    placeholder: "Exact name of a tenant", maxlength: 512, autocomplete: "off" });
  box.value = tenantView.search;
  const onsubmit = event => {
    event.preventDefault();
    tenantView.search = event.target.elements.tenant.value.trim();
    refresh();
  };
  return el("form", { class: "bar", onsubmit }, box, el("button", { type: "submit" }, "Find"));
}

function tenantsTable(topic, info, { tenants, count: total }) {
  const share = tenant => Math.min(backlogOf(tenant) / Math.max(backlogOf(info), 1), 1);
  const row = ({ tenant, control, ...one }) => [
    tenant === "" ? el("span", { class: "muted" }, "(no tenant)")
      : [browseLink(topic, { tenant }), pauseTag(control),
        control && el("small", null, planText(control))],
    meter(share(one)), count(one.ready), count(one.in_flight), count(one.delayed), bytes(one.bytes),
    tenant !== "" && actions(pauseButton(topic, { tenant }, control?.paused),
      button("Plan …", () => editPlan(topic, tenant)), removeButton(topic, { tenant }))];
  const number = text => ({ text, n: 1, wide: 1 });
  return el("section", { id: "tenants" }, el("h2", null, "Tenants"), tenantSearch(),
    table([{ text: "Tenant" }, { text: "Share of messages", wide: 1 }, { text: "Ready", n: 1 },
      number("In flight"), number("Delayed"), number("Size"), { text: "" }],
    tenants.map(row), { label: "Tenants", empty: "This tenant has no messages." }),
    total > tenants.length && el("p", { class: "muted" },
      `Showing the largest ${tenants.length} of ${count(total)} tenants.`));
}

function controlsTable(topic, found) {
  const row = line => [
    [browseLink(topic, selectorOf(line)), el("small", null, selectorKinds[selectorKind(line)])],
    planText(line) || "–", pauseTag(line) || "–",
    actions(pauseButton(topic, selectorOf(line), line.paused),
      line.tenant !== undefined && button("Plan …", () => editPlan(topic, line.tenant)))];
  return el("section", { id: "controls" }, el("h2", null, "Plans and pauses"),
    el("div", { class: "bar" }, button("Set a plan …", () => editPlan(topic)),
      button("Pause a tenant or group …", () => pauseSelected(topic))),
    found && [table([{ text: "Name" }, { text: "Plan" }, { text: "Pause" }, { text: "" }],
      found.controls.map(row), { label: "Plans and pauses" }),
    (found.after || tenantView.stack.length > 1)
      && pager(tenantView, found.after, found.controls.length)]);
}

const tenantsPart = (topic, info, { tenants, controls, blocked }) => [
  el("div", null, blocked?.groups?.length > 0 && groupsTable(topic, blocked)),
  el("div", null, tenants && tenantsTable(topic, info, tenants)),
  el("div", null, !info.subscriptions && controlsTable(topic, controls))];
