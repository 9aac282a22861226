// Brings together the connections of one round, on a group's home, so that they all send snapshots of one set.

import { defined } from "../../../../proto/base/assert.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { KeyedLock } from "../../../../proto/base/keyed-lock.ts";
import type { SnapshotSource } from "../sender.ts";
import type { Snapshot } from "../snapshots.ts";
import type { SetRequest } from "../wire.ts";
import { Barrier } from "./barrier.ts";
import type { PauseDeps } from "./pause.ts";
import { takeSet } from "./take.ts";

interface Arrival {
  readonly peer: string;
  /** From the job, whereas the request is the peer's. */
  readonly group: readonly string[];
  readonly request: SetRequest;
  readonly source: SnapshotSource;
}

export class SetGathering {
  readonly #deps: PauseDeps;
  readonly #rounds = new Map<string, Barrier<SnapshotSource, ReadonlyMap<SnapshotSource, Snapshot>>>();
  /** To one peer's round, the snapshots of another's look like writes. */
  readonly #taking = new KeyedLock();

  constructor(deps: PauseDeps) {
    this.#deps = deps;
  }

  /** Waits for the round's other volumes, and returns this one's snapshot. */
  async join({ group, peer, request, source }: Arrival, signal: AbortSignal): Promise<Snapshot> {
    const { id, volumes } = request;
    if (!volumes.includes(source.name) || !volumes.every((name) => group.includes(name)))
      throw preconditionError(`cannot send volume ${source.name}: the request names volumes outside its group`);
    const key = [peer, id, ...volumes].join();
    const round =
      this.#rounds.get(key) ??
      new Barrier({
        isComplete: (sources) => volumes.every((name) => sources.some((each) => each.name === name)),
        run: (sources, until) => this.#taking.run(group.join(), () => takeSet(this.#deps, sources, until)),
      });
    this.#rounds.set(key, round);
    try {
      return defined((await round.arrive(source, signal)).get(source), "the volume's snapshot");
    } finally {
      this.#rounds.delete(key);
    }
  }
}
