// Typed access to the server's views and streams.

import { useLayoutEffect, useState } from "preact/hooks";
import type { Streams, Views } from "../../api/calls.ts";
import { applyPatch } from "../../api/patch.ts";
import type { Failure, Params, ViewState } from "../../api/protocol.ts";
import { usePastTime } from "../router.tsx";
import { Store, useStore } from "../store.ts";
import { type Call, connection } from "./connection.ts";

/** A tab that is hidden for this long stops its views, so that forgotten tabs cost the managers nothing. */
const HIDDEN_MS = 60_000;

const isPaused = new Store(false);
let pauseTimer: ReturnType<typeof setTimeout> | undefined;

function followVisibility(): void {
  clearTimeout(pauseTimer);
  if (document.hidden) pauseTimer = setTimeout(() => isPaused.set(true), HIDDEN_MS);
  else isPaused.set(false);
}

document.addEventListener("visibilitychange", followVisibility);
followVisibility();

export function useIsConnected(): boolean {
  return useStore(connection.state).kind === "open";
}

export interface ViewOptions {
  /** Ignores the time in the URL. */
  readonly isLive?: boolean;
  /** Shows the previous value while other parameters load, as for a search. */
  readonly keepsValue?: boolean;
  /**
   * When an editor was opened. It gets a view of its own, because one that is already running can lag seconds behind
   * the user's last change.
   */
  readonly openedMs?: number;
}

/**
 * Follows a view, at the time in the URL. While the page is disconnected or paused, or another time loads, the
 * value remains.
 */
export function useView<K extends keyof Views>(
  name: K,
  params: Views[K]["params"],
  options: ViewOptions = {},
): ViewState<Views[K]["value"]> {
  type State = ViewState<Views[K]["value"]>;
  const pastMs = usePastTime();
  const atMs = options.isLive === true ? undefined : pastMs;
  const isConnected = useIsConnected();
  const isFollowing = !useStore(isPaused) && isConnected;
  // The server shares a view among the calls that have the same parameters.
  const sent = options.openedMs === undefined ? params : { ...params, opened: String(options.openedMs) };
  const key = JSON.stringify([name, sent]);
  const [shown, setShown] = useState<{ readonly key: string; readonly state: State }>();
  useLayoutEffect(() => {
    if (!isFollowing) return undefined;
    let state: unknown;
    return connection.call({ type: "view", name, params: sent as Params, atMs }, (message) => {
      if (message.type === "patch") setShown({ key, state: (state = applyPatch(state, message.patch)) as State });
      else if (message.type === "end" && message.error !== undefined && connection.state.get().kind === "open")
        setShown({ key, state: { error: message.error } });
    }).close;
  }, [key, atMs, isFollowing]);
  return (shown?.key === key || options.keepsValue === true ? shown?.state : undefined) ?? {};
}

export interface StreamListener<Item> {
  readonly onItem: (item: Item) => void;
  /** Not called after `close`. */
  readonly onEnd: (error: Failure | undefined) => void;
}

export function openStream<K extends keyof Streams>(
  name: K,
  params: Streams[K]["params"],
  { onEnd, onItem }: StreamListener<Streams[K]["item"]>,
): Call<Streams[K]["input"]> {
  return connection.call({ type: "stream", name, params: params as Params }, (message) => {
    if (message.type === "item") onItem(message.value as Streams[K]["item"]);
    else if (message.type === "end") onEnd(message.error);
  });
}
