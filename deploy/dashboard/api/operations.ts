// The cluster's running operations, and the action that cancels one.

import type { NoParams, View } from "./common.ts";

export interface RunningOperation {
  readonly id: string;
  readonly kind: string;
  /** `to` is the subject's page, if it has one. */
  readonly subjects: readonly { readonly text: string; readonly to: string | undefined }[];
  /** Empty outside any stack. Undefined for a volume, because only the managers know who may change it. */
  readonly stack: string | undefined;
  readonly author: string;
  /** 0 if unknown. */
  readonly startedAtMs: number;
  readonly summary: string;
  readonly waiting: string;
  readonly canCancel: boolean;
}

export interface CancelOperationAction {
  readonly kind: "cancel-operation";
  readonly id: string;
}

export interface OperationViews {
  /** Oldest first. Empty for a past time, because history does not record operations. */
  readonly operations: View<NoParams, { readonly rows: readonly RunningOperation[]; readonly total: number }>;
}
