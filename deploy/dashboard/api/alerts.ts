// The alerts that are firing now.

import type { NoParams, Status, View } from "./common.ts";

export interface AlertRow {
  readonly id: string;
  /** As in webhooks and the CLI, such as "crash-loop". */
  readonly event: string;
  readonly status: Status;
  readonly type: string;
  readonly name: string;
  /** The object's page. */
  readonly to: string;
  readonly stacks: readonly string[];
  readonly reason: string;
}

export interface AlertViews {
  readonly alerts: View<NoParams, { readonly rows: readonly AlertRow[]; readonly total: number }>;
}
