/* Schedules: when each one fires, and the actions on it. */

const scheduleList = { search: "", stack: [""] };

function scheduleBody(form, { priority, group, ttl_ms }) {
  const timing = form.cron.trim() ? { cron: form.cron, timezone: form.timezone || undefined } : { every_ms: Number(form.every_ms) };
  return jsonWith({ name: form.name, topic: form.topic, ...timing, tenant: form.tenant || undefined, missed: form.missed, overlap: form.overlap, priority, group, ttl_ms }, { data: form.data, headers: form.headers });
}

/* Without `old`, it creates a schedule. */
function editSchedule(old) {
  const checkTiming = (cron, form) => !cron.trim() === !form.every_ms ? "Enter either a cron expression or an interval." : null;
  const submit = async form => {
    const existing = old ? null : (await optional(call("/schedule/list", { prefix: form.name, limit: 1 })))?.schedules[0];
    if (existing && existing.name === form.name) throw new Error(`A schedule named "${form.name}" already exists.`);
    await post("/schedule/set", scheduleBody({ name: old?.name, ...form }, old ?? {}));
  };
  return ask({ title: old ? `Edit the schedule "${visible(old.name)}"` : "Create a schedule", verb: old ? "Save" : "Create", submit, success: "Schedule saved.",
    fields: [!old && { name: "name", label: "Name", required: true, max: 512 }, { name: "topic", label: "Topic", value: old?.topic, required: true, max: 512 },
      { name: "cron", label: "Cron expression", value: old?.cron, placeholder: "30 2 * * *", max: 512, check: checkTiming }, { name: "every_ms", label: "Or an interval (ms)", type: "number", value: old?.every_ms },
      { name: "timezone", label: "Time zone", value: old?.timezone, placeholder: "UTC, or a name such as Asia/Jakarta", max: 64 }, { name: "tenant", label: "Tenant", value: old?.tenant, max: 512 },
      { name: "missed", label: "After missed firings", value: old?.missed, options: { once: "Fire once", skip: "Skip them", all: "Fire all of them" } },
      { name: "overlap", label: "If the last message is not yet acked", value: old?.overlap, options: { allow: "Fire anyway", skip: "Skip the firing" } },
      { name: "data", label: "Payload (JSON)", rows: 4, value: old ? printJson(old.data) : "{}", check: optionalJson },
      { name: "headers", label: "Headers (JSON)", rows: 2, value: old?.headers && JSON.stringify(old.headers), check: optionalJson }] });
}

async function deleteSchedule(schedule) {
  if (await ask({ title: "Delete this schedule?", verb: "Delete the schedule", isDanger: true, text: `"${visible(schedule)}" will not fire again. Messages that it has published remain.` }))
    await act("delete the schedule", () => call("/schedule/delete", { name: schedule }), "Schedule deleted.");
}

const isBlocked = schedule => schedule.blocked && !schedule.paused;

function scheduleRow(one) {
  const toggle = one.paused ? "resume" : "pause";
  return [[name(one.name), one.paused && el("span", { class: "tag" }, "paused"),
    isBlocked(one) && el("span",
      { class: "tag dead", title: "Its previous message is not yet acknowledged" }, "blocked")],
    one.cron ? [el("code", null, name(one.cron)), el("small", null, name(one.timezone))] : "every " + span(one.every_ms), topicLink(one.topic),
    one.next_at && !one.paused ? moment(one.next_at) : "–", one.last_at ? moment(one.last_at) : "never",
    [count(one.fired), one.skipped > 0 && el("small", null, `${count(one.skipped)} skipped`)],
    actions(button("Run now", () => act("run the schedule", () => call("/schedule/run", { name: one.name }), `Published a message to "${one.topic}".`)),
      button(one.paused ? "Resume" : "Pause", () => act(toggle + " the schedule", () => call("/schedule/" + toggle, { name: one.name }), `Schedule ${toggle}d.`)),
      !("data_base64" in one) && button("Edit …", () => editSchedule(one)), button("Delete …", () => deleteSchedule(one.name), { class: "danger" }))];
}

async function schedulesView({ query }) {
  const heading = el("h1", null, "Schedules");
  listState("schedules", scheduleList, query);
  const found = await ifAllowed(callExact("/schedule/list", page(scheduleList))), schedules = found?.schedules ?? [];
  return [heading, el("div", { class: "bar" }, searchBox(scheduleList, "Search schedules", "Filter by name prefix"), button("New schedule …", () => editSchedule())),
    table([{ text: "Schedule" }, { text: "When", wide: 1 }, { text: "Topic", wide: 1 }, { text: "Next firing" }, { text: "Last firing", wide: 1 }, { text: "Firings", n: 1, wide: 1 }, { text: "" }], schedules.map(scheduleRow),
      { label: "Schedules", empty: !found ? "Your token does not have permission to list these schedules." : scheduleList.search ? "No schedules match this prefix." : "No schedules. A schedule publishes a message at fixed times." }),
    pager(scheduleList, found?.after, schedules.length)];
}
