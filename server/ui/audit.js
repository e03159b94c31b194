/* Who did what: calls that can not be undone, as the cluster notes them where tokens are needed. */

const auditList = { search: "", stack: [""] };

const auditTarget = note => [note.name && name(note.name),
  note.tenant && el("small", null, "Tenant ", name(note.tenant)),
  note.group && el("small", null, "Group ", name(note.group))];

async function auditView({ query }) {
  listState("audit", auditList, query);
  const found = await call("/audit/list", page(auditList));
  return [el("h1", null, "Audit log"),
    el("div", { class: "bar" }, searchBox(auditList, "Filter by operation", "Filter by operation prefix, such as \"lock\""), found.notes.length > 0 && button("Export CSV", exportAudit)),
    table([{ text: "Time" }, { text: "Token" }, { text: "Operation" }, { text: "Target" }, { text: "Client address", wide: 1 }],
      found.notes.map(note => [time(note.at), name(note.token || "–"), note.operation,
        auditTarget(note), name(note.from)]),
      { label: "Audit entries", empty: auditList.search ? "No audit entries match this prefix." : "No audit entries. Auditing starts when authentication is enabled." }),
    pager(auditList, found.after, found.notes.length)];
}

const exportAudit = () => act("export the audit log", async () => {
  const rows = [];
  let after;
  do {
    const found = await call("/audit/list", { limit: 1000, ...auditList.search && { prefix: auditList.search }, ...after && { after } });
    rows.push(...found.notes.map(note => [new Date(note.at).toISOString(), note.token,
      note.operation, note.name, note.from, note.tenant, note.group]));
    after = found.after;
  } while (after);
  save("audit.csv", "text/csv",
    csvFile(["at", "token", "operation", "name", "from", "tenant", "group"], rows));
  return `Exported ${counted(rows.length, "audit entry", "audit entries")}.`;
});
