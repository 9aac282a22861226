// Reads the cluster as it was at a past time. The views of a page share one read, and recent results are cached.

import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import { StoreChange } from "../../../../proto/gen/control.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import type { DaemonClient } from "../../../client/client.ts";
import { controlAt } from "../../../client/queries/history.ts";
import { MutableSnapshot, type Snapshot } from "../../../client/queries/snapshot.ts";
import { pooled } from "./pool.ts";

const READ_MS = 30_000;
const CACHED_MAX = 4;
/** Changes with a more recent timestamp may still be committed, for example if the leader's clock is behind. */
const SETTLED_MS = 5_000;

interface Past {
  readonly snapshot: Snapshot;
  /** Whether another read would return the same. */
  readonly isFinal: boolean;
}

/** Throws the daemon's error for a time that its history does not cover. */
export function readPast(
  { atMs, client, clock }: { readonly client: DaemonClient; readonly clock: Clock; readonly atMs: number },
  parent: AbortSignal,
): Promise<Past> {
  const read = async (signal: AbortSignal): Promise<Past> => {
    const [all, options] = [{ filters: [] }, { signal }];
    const isSettled = atMs < clock.now() - SETTLED_MS;
    const local = await client.local();
    const { isCutOff } = await local.openPast({ atMs }, options);
    const control = controlAt(local, atMs);
    const snapshot = new MutableSnapshot(pooled);
    const add = (object: StoreChange["object"]): void => snapshot.apply({ ...StoreChange.create(), object });
    for await (const { nodes } of control.listNodes(all, options))
      for (const value of nodes) add({ $case: "node", value });
    for await (const { services } of control.listServices(all, options))
      for (const { service: value } of services) if (value !== undefined) add({ $case: "service", value });
    for await (const { tasks } of control.listTasks(all, options))
      for (const value of tasks) add({ $case: "task", value });
    for await (const { networks } of control.listNetworks(all, options))
      for (const value of networks) add({ $case: "network", value });
    for (const $case of ["secret", "config"] as const) {
      const kind = $case === "secret" ? FileKind.SECRET : FileKind.CONFIG;
      for await (const { files } of control.listFiles({ ...all, kind, withData: false }, options))
        for (const { file: value } of files) if (value !== undefined) add({ $case, value });
    }
    return { snapshot, isFinal: isSettled && !isCutOff };
  };
  return withDeadline({ clock, ms: READ_MS, what: "reading the history", parent }, (signal) =>
    abortable(read(signal), signal),
  );
}

interface Entry {
  readonly read: Promise<Past>;
  readonly stop: AbortController;
  readers: number;
  isFinal: boolean;
}

export class PastSnapshots {
  readonly #connect: (signal: AbortSignal) => DaemonClient;
  readonly #clock: Clock;
  /** The least recently used is first. */
  readonly #entries = new Map<number, Entry>();
  /** The daemon caches one time, so reads that overlap would each replay its history several times. */
  readonly #turns = new Semaphore(1);

  constructor(connect: (signal: AbortSignal) => DaemonClient, clock: Clock) {
    this.#connect = connect;
    this.#clock = clock;
  }

  /** The read is cancelled when its last caller has left. */
  async at(atMs: number, signal: AbortSignal): Promise<Snapshot> {
    const entry = this.#entries.get(atMs) ?? this.#start(atMs);
    this.#entries.delete(atMs);
    this.#entries.set(atMs, entry);
    entry.readers += 1;
    try {
      const { isFinal, snapshot } = await abortable(entry.read, signal);
      entry.isFinal = isFinal;
      return snapshot;
    } finally {
      entry.readers -= 1;
      if (entry.readers === 0) entry.stop.abort();
      if (entry.readers === 0 && !entry.isFinal) this.#entries.delete(atMs);
      const unused = [...this.#entries].filter(([, { readers }]) => readers === 0);
      for (const [key] of unused.slice(0, -CACHED_MAX)) this.#entries.delete(key);
    }
  }

  #start(atMs: number): Entry {
    const stop = new AbortController();
    const { signal } = stop;
    const read = (): Promise<Past> => readPast({ client: this.#connect(signal), clock: this.#clock, atMs }, signal);
    return { read: this.#turns.run(read, signal), stop, readers: 0, isFinal: false };
  }
}
