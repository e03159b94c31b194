/* Locks: who holds, who waits, and for whom. */

const lockList = { search: "", stack: [""] };

async function breakLock(resource, holders) {
  if (await ask({ title: "Break this lock?", verb: "Break the lock", isDanger: true,
    text: `This takes "${visible(resource)}" from ${holders.map(holder => visible(holder.owner + (holder.session_name ? ` (${holder.session_name})` : ""))).join(", ")} and grants it to the next waiter. The current holder may keep working until it notices the loss. Only resources that check fencing tokens are protected from its writes.` }))
    await act("break the lock", () => call("/lock/break", { resource }), "Lock broken.");
}

const lockColumns = [{ text: "Lock" }, { text: "Holder" }, { text: "Held for", n: 1 },
  { text: "Mode", wide: 1 }, { text: "Waiters", n: 1 }, { text: "Longest wait", n: 1, wide: 1 },
  { text: "Fencing token", n: 1, wide: 1 }];

const holderCell = lock => !lock.owner ? counted(lock.holders, "holder")
  : [name(lock.owner), lock.holders > 1 && el("small", null, `and ${count(lock.holders - 1)} more`)];

const lockRow = lock => [link(name(lock.resource), "locks", lock.resource), holderCell(lock),
  span(lock.held_ms), lock.holders ? lock.mode : "free", worry(lock.waiters),
  span(lock.waited_ms), String(lock.fence)];

async function locksView({ query }) {
  listState("locks", lockList, query);
  const [found, { edges }] = await Promise.all([ifAllowed(call("/lock/list", page(lockList)), () => ({ locks: [], isHidden: true })), ifAllowed(call("/lock/graph"), () => ({}))]);
  return [el("h1", null, "Locks"), el("div", { class: "bar" }, searchBox(lockList, "Search locks", "Filter by name prefix"), link("Sessions", "sessions")),
    table(lockColumns, found.locks.map(lockRow), { label: "Locks", empty: found.isHidden ? byPrefix : lockList.search ? "No locks match this prefix." : "No locks are held." }),
    pager(lockList, found.after, found.locks.length),
    edges && waitsPart(edges)];
}

function waitsPart(edges) {
  return [el("h2", null, "Wait graph"),
    el("p", { class: "muted" }, edges.length ? "Each arrow points from a waiter to the owner that blocks it." : "No client is waiting for a lock."),
    edges.length > 0 && graph(edges.slice(0, 60)),
    edges.length > 60 && el("p", { class: "muted" }, `Showing 60 of ${count(edges.length)} waits.`),
    edges.length > 0 && table([{ text: "Waiter" }, { text: "Lock" }, { text: "Blocked by" }], edges.slice(0, 60).map(edge => [name(edge.owner), link(name(edge.resource), "locks", edge.resource), name(edge.by)]), { label: "Waits" })];
}

async function lockView({ parts: [resource] }) {
  const info = await call("/lock/info", { resource });
  return [el("h1", null, link("Locks", "locks"), " / ", name(resource)),
    el("div", { class: "bar" }, button("Break lock …", () => breakLock(resource, info.holders), { class: "danger", disabled: !info.holders.length })),
    el("h2", null, "Holders"),
    table([{ text: "Owner" }, { text: "Process and host" }, { text: "Held since" }, { text: "Mode", wide: 1 }, { text: "Fencing token", n: 1, wide: 1 }, { text: "Lease remaining", n: 1, wide: 1 }, { text: "Session", wide: 1 }],
      info.holders.map(holder => [name(holder.owner), holder.session_name ? name(holder.session_name) : el("span", { class: "muted" }, "unknown"), holder.granted_at ? moment(holder.granted_at) : "–", holder.mode, String(holder.fence), span(holder.lease_left_ms), holder.session ? el("a", { href: "#/sessions?search=" + encodeURIComponent(holder.session) }, visible(holder.session)) : ""]), { label: "Holders", empty: "This lock is not held." }),
    el("p", { class: "muted" }, info.holders.some(holder => !holder.session_name) && "The process and host are unknown if the lock was acquired without a session, or if your token lacks the session.list permission."),
    el("h2", null, "Waiters, in grant order"),
    table([{ text: "Owner" }, { text: "Mode" }, { text: "Time waiting", n: 1 }, { text: "Priority", n: 1, wide: 1 }],
      info.waiters.map(waiter => [name(waiter.owner), waiter.mode, span(waiter.waited_ms), waiter.priority ?? 0]), { label: "Waiters", empty: "No waiters." })];
}

/* --- sessions: clients whose locks live as long as they are heard */

const sessionList = { search: "", stack: [""] };

async function closeSession({ session, locks }) {
  if (await ask({ title: "Close this session?", verb: "Close the session", isDanger: true,
    text: `This releases the session's locks (${count(locks)}) and grants them to the next waiters. The client may keep working until it notices the loss.` }))
    await act("close the session", () => call("/session/close", { session }), "Session closed.");
}

async function sessionsView({ query }) {
  listState("sessions", sessionList, query);
  const found = await call("/session/list", page(sessionList));
  return [el("h1", null, link("Locks", "locks"), " / Sessions"),
    el("div", { class: "bar" }, searchBox(sessionList, "Search sessions", "Filter by session ID prefix")),
    table([{ text: "Session" }, { text: "Locks", n: 1 }, { text: "Session TTL", n: 1 }, { text: "" }],
      found.sessions.map(session => [el("code", null, name(session.session)), count(session.locks), span(session.ttl_ms), button("Close …", () => closeSession(session), { class: "danger" })]), { label: "Sessions", empty: sessionList.search ? "No sessions match this prefix." : "No open sessions." }),
    pager(sessionList, found.after, found.sessions.length)];
}
