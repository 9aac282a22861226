// The scrolling list of log lines. While the user has scrolled up, the list stands still and new lines are counted.

import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { plural } from "../../../../proto/base/text.ts";
import type { Status } from "../../api/common.ts";
import type { LogBuffer } from "../../api/log-buffer.ts";
import type { LogEntry, LogStreams } from "../../api/logs.ts";
import { useQuery } from "../router.tsx";
import { Icon } from "../ui/icon.tsx";
import { Empty, ErrorNotice, Loading } from "../ui/states.tsx";
import { Badge } from "../ui/status.tsx";
import { Lines, patternOf } from "./lines.tsx";
import { type LogState, useLogs } from "./use-logs.ts";

/** Within this distance, the list counts as scrolled to its end. */
const END_PIXELS = 24;
const STATUS: Readonly<Record<LogState["kind"], Status>> = {
  connecting: { tone: "busy", label: "Connecting" },
  live: { tone: "ok", label: "Live" },
  interrupted: { tone: "warning", label: "Reconnecting" },
  ended: { tone: "neutral", label: "End of log" },
  failed: { tone: "error", label: "Stopped" },
};

export interface LogPanelProps {
  readonly params: LogStreams["logs"]["params"];
  readonly hasSources: boolean;
}

export function LogPanel({ hasSources, params }: LogPanelProps): VNode {
  const [[query], [times], [wrap]] = [useQuery("q"), useQuery("times"), useQuery("wrap")];
  const [, setRange] = useQuery("range");
  const [live, state] = useLogs(params);
  const [paused, setPaused] = useState<LogBuffer>();
  const { entries, received } = paused ?? live;
  const pattern = useMemo(() => patternOf(query), [query]);
  const shown = useMemo(
    () => entries.filter(({ kind, text }) => kind === "notice" || (pattern?.test(text) ?? true)),
    [entries, pattern],
  );
  const list = useRef<HTMLDivElement>(null);
  const lastTop = useRef(0);
  useLayoutEffect(() => setPaused(undefined), [query]);
  useLayoutEffect(() => {
    if (paused !== undefined || list.current === null) return;
    list.current.scrollTop = list.current.scrollHeight;
    lastTop.current = list.current.scrollTop;
  }, [shown, paused, times, wrap]);
  const onScroll = ({ clientHeight, scrollHeight, scrollTop }: HTMLElement): void => {
    if (scrollHeight - scrollTop - clientHeight < END_PIXELS) setPaused(undefined);
    else if (scrollTop < lastTop.current) setPaused(paused ?? live);
  };

  if (state.kind === "failed" && entries.length === 0) return <ErrorNotice error={state.error} />;
  const total = countOf(entries);
  const lines = `${total.toLocaleString()} ${plural(total, "line")}`;
  return (
    <section class="card log-panel" aria-label="Logs">
      <header>
        <Badge
          {...(paused !== undefined && state.kind === "live"
            ? { tone: "neutral", label: "Paused" }
            : STATUS[state.kind])}
        />
        <span class="muted log-count">
          {pattern === undefined ? lines : `${countOf(shown).toLocaleString()} of ${lines} match`}
          {received > entries.length && " · older lines were discarded"}
          {"error" in state && ` · ${state.error.message}`}
        </span>
        <div class="actions">
          {query !== "" && (
            <button type="button" class="small" onClick={() => setRange("all")}>
              Search stored logs
            </button>
          )}
          <Download entries={live.entries} />
        </div>
      </header>
      <div
        ref={list}
        class={wrap === "off" ? "log-list" : "log-list log-wrap"}
        role="log"
        aria-label="Log lines"
        aria-live="off"
        tabIndex={0}
        onScroll={(event) => onScroll(event.currentTarget)}
      >
        <Lines entries={shown} pattern={pattern} hasSources={hasSources} hasTimes={times !== "off"} />
        {shown.length === 0 && <NoLines state={state} isSearch={total > 0} />}
      </div>
      {paused !== undefined && (
        <button type="button" class="primary log-resume" onClick={() => setPaused(undefined)}>
          <Icon name="down" />
          Jump to the end{live.received > received && ` (${(live.received - received).toLocaleString()} new)`}
        </button>
      )}
    </section>
  );
}

function NoLines({ isSearch, state }: { readonly state: LogState; readonly isSearch: boolean }): VNode {
  if (isSearch)
    return (
      <Empty icon="search" title="No line matches">
        The search covers the loaded lines, and new ones as they arrive. For older lines, choose a time range.
      </Empty>
    );
  if (state.kind === "ended") return <Empty icon="terminal" title="There was no output" />;
  if (state.kind !== "live") return <Loading />;
  return (
    <Empty icon="terminal" title="No output yet">
      Lines appear here as they are written to stdout or stderr.
    </Empty>
  );
}

function countOf(entries: readonly LogEntry[]): number {
  return entries.filter(({ kind }) => kind !== "notice").length;
}

export function Download({ entries }: { readonly entries: readonly LogEntry[] }): VNode {
  return (
    <button type="button" class="small" disabled={entries.length === 0} onClick={() => download(entries)}>
      Download
    </button>
  );
}

function download(entries: readonly LogEntry[]): void {
  const lines = entries.map(
    ({ atUs, kind, source, text }) => `${new Date(atUs / 1_000).toISOString()} ${source || "-"} ${kind} | ${text}\n`,
  );
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(lines, { type: "text/plain" }));
  link.download = `${location.pathname.split("/")[2] ?? "tsswarm"}.log`;
  link.click();
  URL.revokeObjectURL(link.href);
}
