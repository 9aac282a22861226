// The trash, and the actions on one of its rows.

import type { NoParams, View } from "./common.ts";

export interface TrashedRow {
  readonly id: string;
  readonly shortId: string;
  /** Empty for the backups of the cluster's state. */
  readonly name: string;
  readonly kind: string;
  /** Such as "the backups of volume data". */
  readonly subject: string;
  readonly stack: string;
  /** Absent if it is unknown. */
  readonly sizeBytes?: number;
  readonly removedAtMs: number;
  readonly author: string;
  readonly expiresAtMs: number;
  readonly isPurging: boolean;
  readonly nodes: readonly string[];
  /** Why the last attempt to purge it failed, or empty. */
  readonly error: string;
}

export type TrashAction = { readonly id: string } &
  /** An empty `as` keeps its name. */
  (
    | { readonly kind: "trash-restore"; readonly as: string }
    | { readonly kind: "trash-restore-stack" }
    | { readonly kind: "trash-purge" }
  );

export interface TrashViews {
  /** Newest first. */
  readonly trash: View<NoParams, { readonly rows: readonly TrashedRow[]; readonly total: number }>;
}
