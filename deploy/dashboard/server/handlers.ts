// The types of the functions that serve views and streams. A parameter that the page omitted is undefined.

import type { ControlService } from "../../../proto/gen/control.ts";
import type { LocalService } from "../../../proto/gen/local.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import type { DaemonClient } from "../../client/client.ts";
import type { Stream, View } from "../api/common.ts";
import type { Access } from "./access.ts";
import type { Snapshot } from "../../client/queries/snapshot.ts";

export interface ViewContext {
  /** It changes in place, so read what belongs together without an await in between. */
  readonly snapshot: Snapshot;
  /** For a past time, this answers from history, and rejects calls that history cannot answer. */
  readonly control: Client<ControlService>;
  readonly local: Client<LocalService>;
  readonly isPast: boolean;
  /** The time that the view shows. */
  readonly nowMs: number;
  readonly signal: AbortSignal;
}

export interface ViewHandler<Params, Value> {
  /** Pages of one user share the result. It is loaded again when the cluster changes, and sent only if it differs. */
  readonly load: (context: ViewContext, params: Partial<Params>) => Value | Promise<Value>;
  /** The minimum time between loads, for a view that makes calls. */
  readonly throttleMs?: number;
  /** Also load at this interval, for data that is not in the store. */
  readonly everyMs?: number;
  /** For calls whose cost grows with the cluster: the interval is at least this much per node. */
  readonly perNodeMs?: number;
  /**
   * For a view that makes calls: a change of the cluster loads it again only if one of these values is another object.
   * Objects and the results of `tasksOf` and `tasksOn` keep their identity until they change.
   */
  readonly dependsOn?: (snapshot: Snapshot, params: Partial<Params>) => readonly unknown[];
}

export interface StreamContext {
  /** Its RPCs use a shared connection, so each must be given `signal`. */
  readonly client: DaemonClient;
  readonly env: Access["env"];
  /** Waits for the current state. */
  readonly snapshot: () => Promise<Snapshot>;
  /** Values from the page, not yet validated. */
  readonly input: AsyncIterable<unknown>;
  readonly signal: AbortSignal;
}

export type StreamHandler<Params, Item> = (context: StreamContext, params: Partial<Params>) => AsyncIterable<Item>;

export type ViewHandlers<V> = {
  readonly [K in keyof V]: V[K] extends View<infer Params, infer Value> ? ViewHandler<Params, Value> : never;
};

export type StreamHandlers<S> = {
  readonly [K in keyof S]: S[K] extends Stream<infer Params, infer Item, unknown> ? StreamHandler<Params, Item> : never;
};
