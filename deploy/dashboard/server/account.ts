// Serves the views and streams of one signed-in user. All of the user's pages share one watch, which runs only while
// a page is open, and one computation of each view.

import { type ChildAbort, childSignal } from "../../../proto/base/abort.ts";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { exhausted, invalid } from "../../../proto/base/errors.ts";
import type { Params, ViewState } from "../api/protocol.ts";
import type { Access } from "./access.ts";
import { STREAMS, VIEWS } from "./calls.ts";
import { Budget } from "./cluster/budget.ts";
import { childOfAll, streamClient } from "./cluster/connection.ts";
import { Feed } from "./cluster/feed.ts";
import { Loader, type ViewSpec, noState } from "./cluster/load.ts";
import { SharedView, type ViewDeps } from "./cluster/shared-view.ts";
import type { Snapshot } from "../../client/queries/snapshot.ts";
import type { StreamHandler } from "./handlers.ts";

/** The watch outlasts the last page by this long, so that a reload does not read the whole cluster again. */
const LINGER_MS = 10_000;
const VIEWS_MAX = 256;

export interface ViewRequest {
  readonly name: string;
  readonly params: Params;
  readonly atMs?: number | undefined;
}

export interface StreamRequest {
  readonly name: string;
  readonly params: Params;
  readonly input: AsyncIterable<unknown>;
}

export interface AccountOptions {
  readonly clock: Clock;
  /** Shared by all accounts of a process. */
  readonly budget: Budget;
  /** Handlers by name. */
  readonly views: object;
  readonly streams: object;
}

const DEFAULTS = { clock: systemClock, budget: new Budget(systemClock), views: VIEWS, streams: STREAMS };

/** What exists while a page is open. */
interface Active extends ViewDeps {
  readonly stop: AbortController;
  readonly views: Map<string, { readonly view: SharedView; readonly stop: AbortController; readers: number }>;
  calls: number;
  linger?: () => void;
}

export class Account {
  /** Aborts when the user must be signed out, with the reason. */
  readonly signal: AbortSignal;
  readonly #lifetime: ChildAbort;
  readonly #access: Access;
  readonly #options: AccountOptions;
  #active: Active | undefined;

  constructor(access: Access, options: AccountOptions = DEFAULTS) {
    this.#lifetime = childSignal(access.signal);
    this.signal = this.#lifetime.signal;
    this.#access = access;
    this.#options = options;
  }

  /** Starts to read the cluster for a page that is about to open. */
  prefetch(): void {
    if (this.signal.aborted) return;
    const hold = new AbortController();
    this.#hold(hold.signal);
    hold.abort();
  }

  /** Yields the current state whenever it may have changed. A slow reader skips states. Throws the signal's reason. */
  async *view({ atMs, name, params }: ViewRequest, parent: AbortSignal): AsyncGenerator<ViewState<unknown>> {
    if (atMs !== undefined && !(Number.isSafeInteger(atMs) && atMs >= 0))
      throw invalid(`invalid time ${atMs}: it must be a time after 1970, in milliseconds`);
    const handler = name === "status" ? undefined : (named(this.#options.views, name) as ViewSpec["handler"]);
    const call = childOfAll([parent, this.signal]);
    const { signal } = call;
    try {
      const active = this.#hold(signal);
      const { feed } = active;
      if (handler === undefined)
        for await (const value of feed.changes.follow(() => feed.status, signal)) yield { value };
      else {
        const key = JSON.stringify([name, atMs, Object.entries(params).sort(([a], [b]) => (a < b ? -1 : 1))]);
        yield* share(active, { key, spec: { handler, params, atMs } }, signal).states(signal);
      }
    } finally {
      call.abort();
    }
  }

  async *stream({ input, name, params }: StreamRequest, parent: AbortSignal): AsyncGenerator {
    const handler = named(this.#options.streams, name) as StreamHandler<Params, unknown>;
    const call = childOfAll([parent, this.signal]);
    const { signal } = call;
    try {
      const { feed } = this.#hold(signal);
      const { epoch } = feed;
      epoch.addEventListener("abort", () => call.abort(epoch.reason), { signal });
      const client = streamClient(feed.client(signal), this.#access, signal);
      const snapshot = (): Promise<Snapshot> => snapshotOf(feed, signal);
      for await (const item of handler({ client, env: this.#access.env, snapshot, input, signal }, params)) {
        signal.throwIfAborted();
        yield item;
      }
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      call.abort();
    }
  }

  /** Keeps the watch running until the signal aborts. */
  #hold(signal: AbortSignal): Active {
    signal.throwIfAborted();
    const active = (this.#active ??= this.#start());
    active.linger?.();
    active.calls += 1;
    const release = (): void => {
      active.calls -= 1;
      if (active.calls > 0 || this.signal.aborted) return;
      active.linger = active.clock.after(LINGER_MS, () => {
        this.#active = undefined;
        active.stop.abort();
      });
    };
    signal.addEventListener("abort", release, { once: true });
    return active;
  }

  #start(): Active {
    const { budget, clock } = this.#options;
    const feed = new Feed(this.#access, clock);
    const stop = childOfAll([this.signal]);
    const active: Active = { feed, loader: new Loader(feed, clock), budget, clock, stop, views: new Map(), calls: 0 };
    void feed.run(stop.signal).catch((error: unknown) => {
      active.linger?.();
      if (!stop.signal.aborted) this.#lifetime.abort(error);
    });
    return active;
  }
}

/** Keeps the view running until the signal aborts. */
function share(active: Active, { key, spec }: { key: string; spec: ViewSpec }, signal: AbortSignal): SharedView {
  const { views } = active;
  if (!views.has(key) && views.size >= VIEWS_MAX)
    throw exhausted(`your pages show ${VIEWS_MAX} different views: close some, then reload`);
  const shared = views.get(key) ?? { view: new SharedView(spec, active), stop: new AbortController(), readers: 0 };
  views.set(key, shared);
  shared.readers += 1;
  if (shared.readers === 1) void shared.view.run(shared.stop.signal);
  const release = (): void => {
    shared.readers -= 1;
    if (shared.readers > 0) return;
    views.delete(key);
    shared.stop.abort();
  };
  signal.addEventListener("abort", release, { once: true });
  return shared.view;
}

/** Throws Unavailable if the cluster is down and there is no earlier state. */
async function snapshotOf(feed: Feed, signal: AbortSignal): Promise<Snapshot> {
  for await (const state of feed.changes.follow(() => feed.state ?? (feed.isDown ? "down" : undefined), signal))
    if (state === "down") break;
    else return state.snapshot;
  throw noState();
}

function named(handlers: object, name: string): unknown {
  if (!Object.hasOwn(handlers, name)) throw invalid(`unknown request "${name}": reload the page`);
  return (handlers as Readonly<Record<string, unknown>>)[name];
}
