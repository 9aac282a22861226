// A query of the nodes' audit logs.

import type { Stream } from "./common.ts";

export interface AuditRow extends Readonly<
  Record<"node" | "user" | "address" | "action" | "target" | "detail", string>
> {
  readonly id: string;
  readonly atMs: number;
}

export interface AuditResult {
  /** Newest first. */
  readonly rows: readonly AuditRow[];
  readonly hasOlder: boolean;
  /** The nodes that did not respond, with the reasons. */
  readonly missing: readonly string[];
}

export interface AuditStreams {
  /** Times are ISO 8601. An empty parameter selects everything, except that "list" entries must be requested. */
  readonly audit: Stream<Readonly<Record<"q" | "user" | "action" | "since" | "until", string>>, AuditResult>;
}
