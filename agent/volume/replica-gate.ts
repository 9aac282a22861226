// Keeps containers off a replicated volume until the leader has seen this node's copy since the daemon started. While
// the node was away, a failover may have replaced the copy.

import { abortable, withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { isSwarmError, preconditionError, unavailable } from "../../proto/base/errors.ts";
import type { VolumeReport } from "../../proto/gen/volumes.ts";
import { type VolumeRecord, copyOf } from "./record.ts";

/** Long enough to connect after a start, and for an election. */
export const GATE_WAIT_MS = 15_000;

interface Verdict {
  readonly epoch: number;
  readonly isOutdated: boolean;
}

interface GateOptions {
  readonly clock: Clock;
  /** Whether the node is in a cluster. Absent means no. */
  readonly isMember?: () => boolean;
}

export class VolumeReplicaGate {
  readonly #options: GateOptions;
  /** By volume name. */
  readonly #verdicts = new Map<string, Verdict>();
  #changed = Promise.withResolvers<undefined>();

  constructor(options: GateOptions) {
    this.#options = options;
  }

  /** Takes the leader's response to these reports. */
  take(reports: readonly VolumeReport[], outdated: readonly string[]): void {
    for (const { disk, name } of reports)
      if (disk === undefined) this.#verdicts.delete(name);
      else this.#verdicts.set(name, { epoch: disk.epoch, isOutdated: outdated.includes(name) });
    this.#changed.resolve(undefined);
    this.#changed = Promise.withResolvers();
  }

  /** Throws FailedPrecondition if the copy is outdated, and Unavailable if the leader does not say in time. */
  async pass(record: VolumeRecord, parent: AbortSignal): Promise<void> {
    const { clock, isMember } = this.#options;
    const { name } = record;
    if (isMember?.() !== true) return;
    const wait = async (signal: AbortSignal): Promise<void> => {
      for (;;) {
        const verdict = this.#verdicts.get(name);
        if (verdict?.isOutdated === false) return;
        // A lower epoch means that the copy has been activated since.
        if (verdict !== undefined && verdict.epoch >= copyOf(record).epoch)
          throw preconditionError(
            `volume ${name} is outdated on this node, because a failover has replaced it. "tsswarm volume ls --cluster" shows the current copy`,
          );
        await abortable(this.#changed.promise, signal);
      }
    };
    await withDeadline({ clock, ms: GATE_WAIT_MS, what: "asking the leader", parent }, wait).catch((error: unknown) => {
      if (!isSwarmError(error, "DeadlineExceeded")) throw error;
      throw unavailable(
        `volume ${name} has replicas, and no leader has confirmed since the daemon started that this copy is the current one: restore the connection to a majority of the managers`,
      );
    });
  }
}
