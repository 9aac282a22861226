// Follows the events that match a query. After an interruption it reads the newest again and skips those it has.

import { useEffect, useState } from "preact/hooks";
import type { Failure } from "../../../api/protocol.ts";
import { type EventBatch, type EventQuery, mergeEvents } from "../../../api/timeline.ts";
import { openStream } from "../../connection/calls.ts";
import { useUrl } from "../../router.tsx";
import { useAttempts } from "./attempts.ts";

export interface Events extends EventBatch {
  readonly error?: Failure | undefined;
}

const EMPTY: Events = { events: [], isCut: false, warnings: [], notes: [], isLoading: true };
/** Each query reads history, so typing must pause first. */
const TYPING_MS = 300;

export function useUrlQuery(): EventQuery {
  const { searchParams } = useUrl();
  const get = (name: keyof EventQuery): string => searchParams.get(name) ?? "";
  return {
    type: get("type"),
    by: get("by"),
    q: get("q"),
    range: get("range"),
    before: get("before"),
    show: get("show"),
  };
}

export function useEvents(query: EventQuery): Events {
  const key = JSON.stringify(query);
  const [shown, setShown] = useState({ key, state: EMPTY });
  const { attempt, retryLater } = useAttempts();
  useEffect(() => {
    if (attempt === undefined) return undefined;
    const update = (next: (last: Events) => Events): void =>
      setShown((last) => ({ key, state: next(last.key === key ? last.state : EMPTY) }));
    let close: (() => void) | undefined;
    const open = (): void => {
      close = openStream("events", query, {
        onItem: (batch) =>
          update(({ events, isCut }) => ({
            ...batch,
            ...mergeEvents({ events, isCut: isCut || batch.isCut }, batch.events),
          })),
        onEnd: (error) => {
          update((last) => ({ ...last, isLoading: false, error }));
          if (error !== undefined && error.code !== "InvalidArgument") retryLater();
        },
      }).close;
    };
    const timer = setTimeout(open, query.q === "" ? 0 : TYPING_MS);
    return () => {
      clearTimeout(timer);
      close?.();
    };
  }, [key, attempt]);
  return shown.key === key ? shown.state : EMPTY;
}
