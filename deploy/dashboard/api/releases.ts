// A stack's releases, and the actions that deploy an earlier one or the images of another stack.

import type { Status, View } from "./common.ts";

export interface ReleaseRow {
  readonly number: number;
  readonly status: Status;
  readonly atMs: number;
  readonly author: string;
  readonly commit: string;
  /** "deploy", "rollback to 3" */
  readonly change: string;
  readonly message: string;
  readonly canRestore: boolean;
  /** A rollback returns to it by default. */
  readonly isRollbackTarget: boolean;
}

export interface RollbackStackAction {
  readonly kind: "rollback-stack";
  readonly stack: string;
  readonly to: number;
  readonly withSecrets: boolean;
  readonly withVariables: boolean;
  readonly message: string;
}

export interface PromoteStackAction {
  readonly kind: "promote-stack";
  readonly stack: string;
  readonly from: string;
  /** Empty takes that of the other stack's release. */
  readonly message: string;
}

export interface ReleaseViews {
  /** Newest first. */
  readonly releases: View<{ readonly stack: string }, readonly ReleaseRow[]>;
}
