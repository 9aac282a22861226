// A transaction over the newest state. It writes in place, keeps an undo log, and estimates its size in the Raft log.

import { assert } from "../../../proto/base/assert.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { SwarmError, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { deepFreeze } from "../../../proto/base/freeze.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { Feature, FeatureFinder } from "../../../proto/model/feature-finder.ts";
import { features } from "../../../proto/model/features.ts";
import { OLDEST_LEVEL } from "../../../proto/model/levels.ts";
import { type StoreEvent, eventOf } from "./events.ts";
import { approximateBytes } from "./size.ts";
import { KIND_NAMES, type Kind, type Objects } from "./kinds.ts";
import { type LevelGate, OPEN_GATE } from "./level-gate.ts";
import type { Tables } from "./tables.ts";
import { LEADER_AUTHOR, type WriteTx, type Writes, type WritesByKind } from "./tx.ts";

/** The version of an uncommitted object. No client can have it, so an update that specifies a version is rejected. */
export const PENDING_VERSION = -1;

/** The size that passes may fill. The rest is a margin for errors in the estimate. */
const BYTES_MAX = DEFAULTS.transactionBytesMax * 0.75;

/** Estimated sizes of a removal, which holds only the id, and of the metadata added on write. */
const REMOVED_BYTES = 40;
const META_BYTES = 60;

interface Levels {
  readonly features: FeatureFinder;
  readonly gate: LevelGate;
}

type Step = {
  readonly [K in Kind]: { readonly kind: K; readonly id: string; readonly before: Objects[K] | undefined };
}[Kind];

interface Touched {
  /** Number of steps that wrote this object. */
  steps: number;
  bytes: number;
}

interface Beginning {
  readonly version: number;
  readonly atMs: UnixMs;
  readonly author?: string | undefined;
  /** Omit for a state that no other manager shares. */
  readonly levels?: Levels;
}

/** Runs transactions over the same tables one after another. Each must be rolled back or closed before any `await`. */
export class Transactions {
  /**
   * The interface passed to transaction functions. It is built once, because that would be half the cost of a small
   * transaction. Its counters are plain fields, because getters would make V8 store it as a slow dictionary.
   */
  readonly tx: { -readonly [K in keyof WriteTx]: WriteTx[K] };
  readonly #tables: Tables;
  #levels: Levels = { features, gate: OPEN_GATE };
  #steps: Step[] = [];
  /** By id, which is unique across kinds. Invariant: has exactly the ids in `#steps`. */
  #touched = new Map<string, Touched>();
  #bytes = 0;
  /** Caches the size of the object last passed to `fits`, which is usually written next. */
  #sized: { readonly object: object; readonly bytes: number } | undefined;
  #open = false;

  constructor(tables: Tables) {
    this.#tables = tables;
    this.tx = this.#buildTx();
  }

  begin({ version, atMs, author = LEADER_AUTHOR, levels }: Beginning): WriteTx {
    assert(!this.#open, "a transaction is over before the next one begins");
    this.#levels = levels ?? { features, gate: OPEN_GATE };
    this.tx.version = version;
    this.tx.atMs = atMs;
    this.tx.author = author;
    this.#steps = [];
    this.#touched = new Map();
    this.tx.changeCount = 0;
    this.#bytes = 0;
    this.tx.looks = 0;
    this.#sized = undefined;
    this.#open = true;
    return this.tx;
  }

  get changeCount(): number {
    return this.#touched.size;
  }

  /** The approximate size of the log entry. */
  get changeBytes(): number {
    return this.#bytes;
  }

  /** Ends the transaction and undoes its writes. */
  rollback(): void {
    this.#undoTo(0);
    this.#open = false;
  }

  /** Ends the transaction and returns its writes. */
  close(): readonly StoreEvent[] {
    // Features are tracked only from the oldest supported release on, so any write may have fields that an earlier
    // release lacks. Raising the level keeps such a release from reading the state.
    if (this.changeCount > 0) this.#raiseLevel(OLDEST_LEVEL);
    this.#open = false;
    return this.#eventsSince(0);
  }

  #buildTx(): WriteTx {
    return {
      ...this.#writers(),
      version: 0,
      atMs: 0,
      author: LEADER_AUTHOR,
      changeCount: 0,
      looks: 0,
      looked: (count) => {
        this.tx.looks += count;
      },
      allows: (feature) => this.#allows(feature),
      require: (feature) => this.#require(feature),
      nested: (action) => this.#nested(action),
      mark: () => this.#steps.length,
      eventsSince: (mark) => this.#eventsSince(mark),
      fits: (limit, objects) => this.#fits(limit, objects),
    };
  }

  #writers(): WritesByKind {
    const writers: Record<string, unknown> = {};
    for (const kind of KIND_NAMES) writers[`${kind}s`] = { ...this.#tables.rows[kind].reads, ...this.#writes(kind) };
    return writers as unknown as WritesByKind;
  }

  #allows(feature: Feature): boolean {
    if (this.#tables.needsLevel >= feature.level) return true;
    return feature.otherwise !== "leave out" && this.#levels.gate.rejection(feature) === undefined;
  }

  #require(feature: Feature): void {
    if (this.#tables.needsLevel >= feature.level) return;
    const rejection = this.#levels.gate.rejection(feature);
    if (rejection !== undefined) throw preconditionError(rejection);
    this.#raiseLevel(feature.level);
  }

  #raiseLevel(needsLevel: number): void {
    if (this.#tables.needsLevel >= needsLevel) return;
    const [cluster] = this.#tables.rows.cluster.all();
    if (cluster !== undefined) this.tx.clusters.update({ ...cluster, needsLevel });
  }

  #nested<T>(action: () => T): T {
    const mark = this.#steps.length;
    try {
      return action();
    } catch (error) {
      this.#undoTo(mark);
      throw error;
    }
  }

  #eventsSince(mark: number): readonly StoreEvent[] {
    if (mark === this.#steps.length) return [];
    const seen = new Set<string>();
    const events: StoreEvent[] = [];
    for (const { kind, id, before } of this.#steps.slice(mark)) {
      if (seen.has(id)) continue;
      seen.add(id);
      const event = eventOf(kind, { old: before, object: this.#tables.rows[kind].get(id) });
      if (event !== undefined) events.push(event);
    }
    return events;
  }

  #fits(limit: number, objects: readonly { readonly id: string }[]): boolean {
    let count = this.#touched.size;
    let bytes = this.#bytes;
    for (const object of objects) {
      const touched = this.#touched.get(object.id);
      if (touched === undefined) count += 1;
      const size = approximateBytes(object);
      this.#sized = { object, bytes: size };
      bytes += size - (touched?.bytes ?? 0);
    }
    return count <= Math.min(limit, DEFAULTS.transactionChangesMax) && bytes <= BYTES_MAX;
  }

  #writes<K extends Kind>(kind: K): Writes<Objects[K]> {
    const table = this.#tables.rows[kind];
    const found = (id: string): Objects[K] => {
      const object = table.get(id);
      if (object === undefined) throw notFound(`${kind} ${id} not found`);
      return object;
    };
    return {
      create: (object) => {
        assert(object.id !== "", `a ${kind} has an id`);
        if (table.get(object.id) !== undefined)
          throw new SwarmError("AlreadyExists", `${kind} ${object.id} already exists`);
        this.#write(kind, object, this.#stamped(this.#admitted(kind, object), this.tx.atMs));
      },
      update: (object) => {
        const before = found(object.id);
        checkStates(kind, { before, after: object });
        this.#write(kind, object, this.#stamped(this.#admitted(kind, object), before.meta.createdAtMs));
      },
      rewrite: (object) => {
        const meta = { ...found(object.id).meta, version: PENDING_VERSION };
        this.#write(kind, object, deepFreeze({ ...this.#admitted(kind, object), meta }));
      },
      remove: (id) => {
        found(id);
        this.#write(kind, { id }, undefined);
      },
    };
  }

  /** Returns the object in the form that the oldest manager can store. */
  #admitted<K extends Kind>(kind: K, object: Objects[K]): Objects[K] {
    const { features } = this.#levels;
    const found = features.in(kind, object).filter(({ otherwise }) => otherwise !== "store");
    let admitted = object;
    for (const feature of found) {
      if (feature.otherwise === "refuse" || this.#allows(feature)) this.#require(feature);
      else admitted = features.without(kind, admitted, feature);
    }
    if (kind !== "cluster") return admitted;
    // Writing the cluster object must not lower the format level that the state needs.
    const needed = found.filter((feature) => this.#allows(feature)).map((feature) => feature.level);
    const cluster = admitted as Objects["cluster"];
    return { ...admitted, needsLevel: Math.max(OLDEST_LEVEL, cluster.needsLevel, this.#tables.needsLevel, ...needed) };
  }

  #stamped<T extends Objects[Kind]>(object: T, createdAtMs: UnixMs): T {
    return deepFreeze({ ...object, meta: { version: PENDING_VERSION, createdAtMs, updatedAtMs: this.tx.atMs } });
  }

  /** `requested` is the object as the writer passed it. */
  #write<K extends Kind>(kind: K, requested: { readonly id: string }, object: Objects[K] | undefined): void {
    assert(this.#open, "a transaction is written only while its function runs");
    const { id } = requested;
    const before = this.#tables.rows[kind].put(id, object);
    this.#steps.push({ kind, id, before } as Step);
    const bytes = object === undefined ? REMOVED_BYTES : this.#sizeOf(requested, object);
    const touched = this.#touched.get(id);
    this.#bytes += bytes - (touched?.bytes ?? 0);
    this.#touched.set(id, { steps: (touched?.steps ?? 0) + 1, bytes });
    this.tx.changeCount = this.#touched.size;
  }

  #sizeOf(requested: object, object: object): number {
    return this.#sized?.object === requested ? this.#sized.bytes + META_BYTES : approximateBytes(object);
  }

  #undoTo(mark: number): void {
    for (const step of this.#steps.splice(mark).reverse()) {
      put(this.#tables, step);
      const touched = this.#touched.get(step.id);
      assert(touched !== undefined, "every step is counted");
      const bytes = touched.steps === 1 || step.before === undefined ? 0 : approximateBytes(step.before);
      this.#bytes += bytes - touched.bytes;
      if (touched.steps === 1) this.#touched.delete(step.id);
      else this.#touched.set(step.id, { steps: touched.steps - 1, bytes });
      this.tx.changeCount = this.#touched.size;
    }
  }
}

function put<K extends Kind>(
  tables: Tables,
  step: { readonly kind: K; readonly id: string; readonly before: Objects[K] | undefined },
): void {
  tables.rows[step.kind].put(step.id, step.before);
}

/** As in SwarmKit's task model, neither a task's observed state nor its desired state ever moves backward. */
function checkStates(kind: Kind, states: { readonly before: Objects[Kind]; readonly after: Objects[Kind] }): void {
  if (kind !== "task") return;
  const [before, after] = [states.before, states.after] as [Objects["task"], Objects["task"]];
  assert(after.status.state >= before.status.state, `the state of task ${after.id} only rises`);
  assert(after.desiredState >= before.desiredState, `the desired state of task ${after.id} only rises`);
}
