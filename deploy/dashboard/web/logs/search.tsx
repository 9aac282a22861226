// The result of searching the logs that the nodes have stored.

import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { plural } from "../../../../proto/base/text.ts";
import type { LogMatches, LogStreams } from "../../api/logs.ts";
import type { ViewState } from "../../api/protocol.ts";
import { openStream, useIsConnected } from "../connection/calls.ts";
import { navigate, useQuery } from "../router.tsx";
import { Empty, ErrorNotice, Loading } from "../ui/states.tsx";
import { Badge, Notice } from "../ui/status.tsx";
import { Lines, patternOf } from "./lines.tsx";
import { Download } from "./panel.tsx";

/** A search starts once the user has stopped typing for this long. */
const TYPING_MS = 400;

export interface SearchPanelProps {
  /** They must not change: give the component a key. */
  readonly params: LogStreams["logSearch"]["params"];
  readonly hasSources: boolean;
}

export function SearchPanel({ hasSources, params }: SearchPanelProps): VNode {
  const [[times], [wrap]] = [useQuery("times"), useQuery("wrap")];
  const [{ error, value }, setState] = useState<ViewState<LogMatches>>({});
  const isPending = value === undefined && error === undefined;
  const isConnected = useIsConnected();
  useEffect(() => {
    if (!isPending || !isConnected) return undefined;
    let close: (() => void) | undefined;
    const timer = setTimeout(() => {
      ({ close } = openStream("logSearch", params, {
        onItem: (item) => setState({ value: item }),
        onEnd: (failure) => failure && setState({ error: failure }),
      }));
    }, TYPING_MS);
    return () => {
      clearTimeout(timer);
      close?.();
    };
  }, [isPending, isConnected]);
  const pattern = useMemo(() => patternOf(params.text), []);
  const list = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => list.current?.scrollTo(0, list.current.scrollHeight), [value]);
  const { entries = [], moreUntilMs, sinceMs = 0, warnings = [] } = value ?? {};
  const lines = `${entries.length.toLocaleString()} ${plural(entries.length, "line")}`;
  return (
    <>
      {error !== undefined && <ErrorNotice error={error} />}
      {warnings.length > 0 && (
        <Notice tone="warning" title="Some lines may be missing">
          {warnings.map((warning) => (
            <div key={warning}>{warning}</div>
          ))}
        </Notice>
      )}
      <section class="card log-panel" aria-label="Logs">
        <header>
          <Badge tone={isPending ? "busy" : "neutral"} label={isPending ? "Searching" : "Stored logs"} />
          <span class="muted log-count" role="status">
            {value !== undefined && (moreUntilMs === undefined ? `${lines} found` : `Only the newest ${lines}`)}
          </span>
          <div class="actions">
            {moreUntilMs !== undefined && (
              <button type="button" class="small" onClick={() => showRange({ since: sinceMs, until: moreUntilMs })}>
                Earlier lines
              </button>
            )}
            <button type="button" class="small" disabled={isPending} onClick={() => setState({})}>
              Refresh
            </button>
            <Download entries={entries} />
          </div>
        </header>
        <div
          ref={list}
          class={wrap === "off" ? "log-list" : "log-list log-wrap"}
          role="log"
          aria-label="Log lines"
          aria-live="off"
          tabIndex={0}
        >
          <Lines entries={entries} pattern={pattern} hasSources={hasSources} hasTimes={times !== "off"} />
          {isPending && <Loading />}
          {value?.entries.length === 0 && (
            <Empty icon="search" title="No line matches">
              Nodes keep a limited amount of each task's log, and delete it with the task.
            </Empty>
          )}
        </div>
      </section>
    </>
  );
}

/** Adds a history entry, so that going back shows the later lines again. */
function showRange(timesMs: Readonly<Record<"since" | "until", number>>): void {
  const query = new URLSearchParams(location.search);
  query.set("range", "custom");
  for (const [name, atMs] of Object.entries(timesMs)) query.set(name, atMs === 0 ? "" : new Date(atMs).toISOString());
  navigate(`${location.pathname}?${query.toString()}`);
}
