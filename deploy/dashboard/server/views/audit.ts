// Serves the newest entries of the audit logs that match a query.

import { parseTimestamp } from "../../../../proto/base/timestamp.ts";
import { readAudit } from "../../../client/queries/audit.ts";
import type { AuditStreams } from "../../api/audit.ts";
import { matches } from "../../api/search.ts";
import { operationClient } from "../actions/client.ts";
import type { StreamHandlers } from "../handlers.ts";

const ROWS_MAX = 500;
const TIMEOUT_MS = 10_000;

export const AUDIT_STREAMS: StreamHandlers<AuditStreams> = {
  async *audit(context, { action = "", q = "", user = "", ...period }) {
    const client = operationClient(context);
    const timeOf = (name: keyof typeof period): number => {
      const text = period[name] ?? "";
      return text === "" ? 0 : Math.floor(parseTimestamp(text, { name, nowMs: client.now() }));
    };
    const { entries, missing } = await readAudit(client, {
      sinceMs: timeOf("since"),
      untilMs: timeOf("until"),
      filters: Object.entries({ user, action }).flatMap(([key, value]) =>
        value === "" ? [] : { key, values: [value] },
      ),
      // Each user of the dashboard adds a listing per day, which would crowd out rarer entries.
      selects: (entry) =>
        (action !== "" || entry.action !== "list") &&
        matches(q, [entry.user, entry.action, entry.target, entry.detail, entry.address, entry.node]),
      limit: ROWS_MAX + 1,
      timeoutMs: TIMEOUT_MS,
    });
    yield {
      rows: entries
        .slice(-ROWS_MAX)
        .map((entry, index) => ({ ...entry, id: String(index) }))
        .reverse(),
      hasOlder: entries.length > ROWS_MAX,
      missing: missing.map(({ error, source }) => `The entries of ${source} are missing: ${error.message}`),
    };
  },
};
