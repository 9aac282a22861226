// The timeline: a time slider, the cluster at the chosen time, and events with their authors.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useIsConnected } from "../../connection/calls.ts";
import { usePastTime, useQuery } from "../../router.tsx";
import { Filter, Search } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty, ErrorNotice, Loading } from "../../ui/states.tsx";
import { timeText } from "../../ui/time.tsx";
import { Warnings } from "../resources/lists.tsx";
import { EventDays } from "./events.tsx";
import { useTimeChoice } from "./history.ts";
import { TimeSlider } from "./slider.tsx";
import { ClusterThen } from "./then.tsx";
import { type Events, useEvents, useUrlQuery } from "./use-events.ts";

const PORTION = 100;
const TYPES = Object.entries({
  "": "All types",
  service: "Services",
  update: "Rolling updates",
  autoscale: "Scaling decisions",
  stack: "Stacks",
  task: "Tasks",
  node: "Nodes",
  leader: "Elections",
  maintenance: "Upgrades and reboots",
  network: "Networks",
  volume_copy: "Volume copies",
  volume_move: "Volume moves",
  backup: "Backups",
  secret: "Secrets",
  config: "Configs",
  certificate: "Certificates",
  user: "Users",
  alert: "Alerts",
  container: "Containers",
  image: "Images",
});
const RANGES = [
  ["1h", "1 hour"],
  ["", "24 hours"],
  ["7d", "7 days"],
  ["all", "All history"],
] as const;

export function TimelinePage(): VNode {
  const state = useEvents(useUrlQuery());
  const pastMs = usePastTime();
  const authors = [...new Set(state.events.map(({ by }) => by))].filter((by) => by !== "").sort();
  return (
    <Page title="Timeline">
      <TimeSlider events={state.events} />
      {pastMs !== undefined && <ClusterThen atMs={pastMs} />}
      <div class="toolbar">
        <Search label="Search events" />
        <Filter name="type" label="Type" options={TYPES} />
        <Filter name="by" label="Author" options={[["", "Any author"], ...authors.map((by) => [by, by] as const)]} />
        <Filter name="range" label="Range" options={RANGES} />
        <Filter
          name="show"
          label="Detail"
          options={[
            ["", "Changes and failures"],
            ["all", "Every event"],
          ]}
        />
      </div>
      <EventCard {...state} />
    </Page>
  );
}

function EventCard({ error, events, isCut, isLoading, notes, warnings }: Events): VNode {
  const [before, setBefore] = useQuery("before");
  const [count, setCount] = useState(PORTION);
  const { choose } = useTimeChoice();
  const [pastMs, isConnected, beforeMs] = [usePastTime(), useIsConnected(), Date.parse(before)];
  const onView = (atMs: number): void => {
    choose(atMs);
    document.querySelector<HTMLElement>(".slider input")?.focus({ preventScroll: true });
    scrollTo(0, 0);
  };
  const showOlder = (): void => {
    // Events at the boundary appear on both pages, unless one millisecond fills a page.
    const oldestMs = events.at(-1)?.atMs ?? beforeMs;
    setBefore(new Date(oldestMs === beforeMs ? oldestMs - 1 : oldestMs).toISOString());
    setCount(PORTION);
  };
  const actions =
    before === "" ? (
      <span class="muted">{isConnected && error === undefined ? "New events appear at the top" : "Interrupted"}</span>
    ) : (
      <>
        <span class="muted">Up to {Number.isNaN(beforeMs) ? before : timeText(beforeMs)}</span>
        <button type="button" class="small" onClick={() => setBefore("")}>
          Show the newest
        </button>
      </>
    );
  return (
    <Card title="Events" actions={actions} isFlush>
      {error !== undefined && isConnected && <ErrorNotice error={error} />}
      <Warnings texts={warnings} />
      <EventDays events={events.slice(0, count)} pastMs={pastMs} onView={onView} />
      {isLoading && <Loading />}
      {!isLoading && error === undefined && events.length === 0 && (
        <Empty icon="timeline" title="No events match">
          Choose a longer range, fewer filters or "Every event".
        </Empty>
      )}
      {events.length > count ? (
        <div class="table-more">
          Showing the newest {count}
          <button type="button" onClick={() => setCount(count + 2 * PORTION)}>
            Show more
          </button>
        </div>
      ) : isCut ? (
        <div class="table-more">
          The list is cut after the newest {events.length} events.
          <button type="button" onClick={showOlder}>
            Show older events
          </button>
        </div>
      ) : (
        notes.map((note) => (
          <div key={note} class="table-more">
            Note: {note}
          </div>
        ))
      )}
    </Card>
  );
}
