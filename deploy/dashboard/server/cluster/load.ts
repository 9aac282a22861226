// Runs a view's handler once, against the current state, the last known state or a past time.

import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { type SwarmError, unavailable } from "../../../../proto/base/errors.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import { ControlService } from "../../../../proto/gen/control.ts";
import type { Method } from "../../../../proto/rpc/methods.ts";
import { controlAt } from "../../../client/queries/history.ts";
import type { Params } from "../../api/protocol.ts";
import type { ViewContext, ViewHandler } from "../handlers.ts";
import { scoped } from "./connection.ts";
import type { Feed } from "./feed.ts";
import { PastSnapshots } from "./past.ts";

const LOADS_MAX = 16;
const LOAD_MS = 30_000;

export interface ViewSpec {
  readonly handler: ViewHandler<Params, unknown>;
  readonly params: Params;
  readonly atMs: number | undefined;
}

export function noState(): SwarmError {
  return unavailable("this is shown once the dashboard can reach the cluster");
}

/** Stands in while the cluster is down, so that a view does not wait for calls that cannot succeed. */
const NO_CONTROL = Object.fromEntries(
  Object.entries<Method>(ControlService).map(([name, { responseStream }]) => {
    const fail = (): Promise<never> => Promise.reject(noState());
    return [name, responseStream ? () => ({ [Symbol.asyncIterator]: () => ({ next: fail }) }) : fail];
  }),
) as unknown as ViewContext["control"];

export class Loader {
  readonly #feed: Feed;
  readonly #clock: Clock;
  readonly #slots = new Semaphore(LOADS_MAX);
  readonly #pasts = new WeakMap<AbortSignal, PastSnapshots>();

  constructor(feed: Feed, clock: Clock) {
    this.#feed = feed;
    this.#clock = clock;
  }

  async load({ atMs, handler, params }: ViewSpec, parent: AbortSignal): Promise<unknown> {
    const [feed, clock] = [this.#feed, this.#clock];
    const past = atMs === undefined ? undefined : await this.#past().at(atMs, parent);
    const run = async (signal: AbortSignal): Promise<unknown> => {
      const snapshot = past ?? feed.state?.snapshot;
      if (snapshot === undefined) throw noState();
      const pastMs = atMs ?? feed.state?.historyAtMs;
      const client = feed.client(signal);
      const local = await client.local();
      const control =
        pastMs === undefined ? (feed.isDown ? NO_CONTROL : await client.control()) : controlAt(local, pastMs);
      const nowMs = pastMs ?? clock.now();
      return handler.load({ snapshot, control, local, isPast: pastMs !== undefined, nowMs, signal }, params);
    };
    return withDeadline({ clock, ms: LOAD_MS, what: "loading", parent }, (until) =>
      this.#slots.run(() => scoped([until], (signal) => abortable(run(signal), signal)), until),
    );
  }

  #past(): PastSnapshots {
    const { epoch } = this.#feed;
    const past = this.#pasts.get(epoch) ?? new PastSnapshots((signal) => this.#feed.client(signal), this.#clock);
    this.#pasts.set(epoch, past);
    return past;
  }
}
