// Keeps a replica of the cluster's state for one user, through a single watch that reconnects.

import { childSignal } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { errorText } from "../../../../proto/base/errors.ts";
import type { DaemonClient } from "../../../cli/client/client.ts";
import type { ClusterStatus } from "../../api/status.ts";
import type { Access } from "../access.ts";
import { Replica, type Snapshot, WATCHED_KINDS } from "./snapshot.ts";

export class Feed {
  status: ClusterStatus;
  current: { readonly snapshot: Snapshot; readonly client: DaemonClient } | undefined;
  readonly listeners: Set<() => void> = new Set();
  readonly #access: Access;

  constructor(access: Access) {
    this.#access = access;
    this.status = { state: "connecting", reason: "", user: "root", role: "", cluster: access.cluster };
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const attempt = childSignal(signal);
      await this.#watch(attempt.signal).catch((error: unknown) => this.#set("unreachable", errorText(error)));
      attempt.abort();
      attempt.release();
      await systemClock.sleep(1_000, signal).catch(() => undefined);
    }
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const client = this.#access.connect(signal);
    const snapshot = new Replica();
    const request = { kinds: WATCHED_KINDS, serviceId: "", includePresent: true };
    for await (const { changes } of (await client.control()).watch(request, { signal })) {
      for (const change of changes) snapshot.apply(change);
      if (changes.length === 0) this.current = { snapshot, client };
      if (this.current?.snapshot === snapshot) this.#set("live", "");
    }
  }

  #set(state: ClusterStatus["state"], reason: string): void {
    this.status = { ...this.status, state, reason };
    for (const listener of this.listeners) listener();
  }
}
