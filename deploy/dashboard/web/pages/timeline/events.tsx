// The list of events, grouped by day.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { TimelineEvent } from "../../../api/timeline.ts";
import { Icon } from "../../ui/icon.tsx";
import { Properties } from "../../ui/layout.tsx";
import { Phrases } from "./phrases.tsx";

const DAY = new Intl.DateTimeFormat(undefined, { dateStyle: "full" });
const TIME = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });

export interface EventDaysProps {
  readonly events: readonly TimelineEvent[];
  readonly pastMs: number | undefined;
  readonly onView: (atMs: number) => void;
}

export function EventDays({ events, onView, pastMs }: EventDaysProps): VNode {
  const last = pastMs === undefined ? undefined : events.find(({ atMs }) => atMs <= pastMs);
  return (
    <>
      {[...Map.groupBy(events, ({ atMs }) => DAY.format(atMs))].map(([day, own]) => (
        <div key={day} class="event-day">
          <h3>{day}</h3>
          <ol>
            {own.map((event) => (
              <Row key={event.key} event={event} isCurrent={event === last} onView={onView} />
            ))}
          </ol>
        </div>
      ))}
    </>
  );
}

interface RowProps extends Pick<EventDaysProps, "onView"> {
  readonly event: TimelineEvent;
  /** It is the last event up to the time that the page shows. */
  readonly isCurrent: boolean;
}

function Row({ event, isCurrent, onView }: RowProps): VNode {
  const { atMs, attributes, by, reason, summary, tone } = event;
  const [isOpen, setOpen] = useState(false);
  return (
    <li class={`event tone-${tone}`} aria-current={isCurrent ? "time" : undefined}>
      <time dateTime={new Date(atMs).toISOString()}>{TIME.format(atMs)}</time>
      <Icon name={tone} />
      <div class="event-text">
        <Phrases phrases={summary} /> {by !== "" && <span class="tag">by {by}</span>}
        {reason !== "" && <p class="muted">{reason}</p>}
      </div>
      <div class="event-actions">
        <button type="button" class="plain small" onClick={() => onView(atMs)}>
          <Icon name="timeline" />
          <span>View at this time</span>
        </button>
        <button
          type="button"
          class="plain small"
          aria-label="Attributes"
          aria-expanded={isOpen}
          onClick={() => setOpen(!isOpen)}
        >
          <Icon name="down" />
        </button>
      </div>
      {isOpen && <Properties items={attributes} />}
    </li>
  );
}
