/* A search through all messages of a topic. It does not use the page, so tests run it alone. */

const SCAN_PAGE = 500, SCAN_RESTARTS_MAX = 100;
const MATCHES_MAX = 1000000, MATCHES_SHOWN = 500;

const reasonOf = message => message.headers?.["rukun-reason"];
const firstLine = text => text.split(/[\r\n]/, 1)[0];
/* The topic in which a dead letter failed, if it came here through that topic's `dead_topic`. */
const sourceOf = message =>
  message.state === "ready" ? message.headers?.["rukun-source"] : undefined;
const isDeadLetter = message => message.state === "dead" || sourceOf(message) !== undefined;

/* Reasons that differ only in an ID or a large number form one group. The CLI has the same rule. */
function reasonGroup(message) {
  const mask = word => word.replace(/\D/g, "").length >= 4 ? "*" : word;
  return firstLine(reasonOf(message) ?? "").replace(/[-0-9A-Za-z]+/g, mask) || "(no reason)";
}

class Scan {
  /* `peek` sends queue.peek with `request`. A `group` keeps only the messages with that reason. */
  constructor(peek, request, group) {
    Object.assign(this, { peek, request, group });
    this.matches = new Map(); /* {id, group, failedAt, isDead} by ID */
    this.messages = []; /* the first matches in full */
    this.examined = 0;
    this.restarts = 0;
    this.runs = 0;
    this.status = "stopped"; /* or "running" or "done" */
  }

  /* Starts or continues the search. It resolves when that ends, fails or is stopped. */
  async run(onPage) {
    const run = ++this.runs;
    Object.assign(this, { status: "running", error: undefined, startedAt: Date.now() });
    while (run === this.runs) {
      const { after } = this;
      const page = await this.peek({ ...this.request, limit: SCAN_PAGE, ...after && { after } })
        .catch(error => ({ error }));
      if (run !== this.runs) return;
      if (page.error) this.fail(page.error);
      else this.add(page);
      onPage();
    }
  }

  stop(status = "stopped") {
    this.runs++;
    this.status = status;
  }

  /* A cursor is a message. If that was removed, the search starts again and keeps its matches. */
  fail(error) {
    if (error.code === "gone" && this.after && this.restarts++ < SCAN_RESTARTS_MAX) {
      Object.assign(this, { after: undefined, examined: 0 });
    } else {
      this.error = error.message;
      this.stop();
    }
  }

  add({ messages, examined = messages.length, after }) {
    for (const message of messages) {
      const id = message.message_id, group = reasonGroup(message);
      if (this.matches.has(id) || (this.group && group !== this.group)) continue;
      const isDead = isDeadLetter(message);
      this.matches.set(id, { id, group, failedAt: message.failed_at, isDead });
      if (this.messages.length < MATCHES_SHOWN) this.messages.push(message);
    }
    this.examined += examined;
    this.after = after;
    if (!after) this.stop("done");
    else if (this.matches.size >= MATCHES_MAX) this.stop();
  }

  forget(ids) {
    for (const id of ids) this.matches.delete(id);
    this.messages = this.messages.filter(message => this.matches.has(message.message_id));
  }

  /* The largest first. `first` and `last` are undefined if no time of failure was recorded. */
  groups() {
    const groups = new Map();
    for (const { group: reason, failedAt, isDead } of this.matches.values()) {
      if (!groups.has(reason)) groups.set(reason, { reason, size: 0, hasDead: false });
      const group = groups.get(reason);
      group.size++;
      group.hasDead ||= isDead;
      if (!failedAt) continue;
      group.first = Math.min(group.first ?? failedAt, failedAt);
      group.last = Math.max(group.last ?? failedAt, failedAt);
    }
    return [...groups.values()].sort((a, b) => b.size - a.size);
  }
}
