// What the worker and the API of one leader share about their work on repositories, by destination ID.

import type { Semaphore } from "../../../../proto/base/semaphore.ts";

export class RepositoryActivity {
  /** The step in progress, and those that wait for it. */
  readonly steps: Map<string, { readonly turn: Semaphore; count: number }> = new Map();
  /** What the backup of the cluster's state is waiting for. */
  readonly stateWaits: Map<string, string> = new Map();
}
