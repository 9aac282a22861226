// Chooses a past time with a slider over the history, or by its exact date and time.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { humanDuration } from "../../../../../proto/base/units.ts";
import type { Reach, TimelineEvent } from "../../../api/timeline.ts";
import { localText } from "../../ui/local-time.ts";
import { Badge } from "../../ui/status.tsx";
import { Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { timeText } from "../../ui/time.tsx";
import { stepOf, useReach, useTimeChoice } from "./history.ts";

const POSITIONS = 1_000;
const KEY_STEPS = new Map(
  Object.entries({
    ArrowLeft: -1,
    ArrowDown: -1,
    ArrowRight: 1,
    ArrowUp: 1,
    PageDown: -10,
    PageUp: 10,
    Home: -Infinity,
    End: Infinity,
  }),
);

export function TimeSlider({ events }: { readonly events: readonly TimelineEvent[] }): VNode {
  const { error, reach } = useReach();
  return (
    <Card title="Go back in time" actions={<ExactTime />}>
      <Loaded view={reach === undefined ? { error } : { value: reach }}>
        {(value) => <Slider reach={value} events={events} />}
      </Loaded>
    </Card>
  );
}

function Slider({ events, reach }: { readonly reach: Reach; readonly events: readonly TimelineEvent[] }): VNode {
  const { chosenMs, move } = useTimeChoice();
  const { fromMs, gaps, nowMs } = reach;
  const spanMs = Math.max(1, nowMs - fromMs);
  const shareOf = (atMs: number): number => Math.min(1, Math.max(0, (atMs - fromMs) / spanMs));
  const onKeyDown = (event: KeyboardEvent): void => {
    const steps = KEY_STEPS.get(event.key);
    if (steps === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    move(Math.min(chosenMs ?? nowMs, nowMs) + steps * stepOf(reach), reach);
  };
  // Events at one position share a mark for each tone.
  const marks = new Map(
    events
      .filter(({ atMs, by, tone }) => atMs >= fromMs && (by !== "" || tone !== "neutral"))
      .map(({ atMs, tone }) => {
        const mark = {
          percent: Math.round(shareOf(atMs) * 400) / 4,
          kind: tone === "error" || tone === "warning" ? "problem" : "change",
        };
        return [`${mark.percent} ${mark.kind}`, mark];
      }),
  );
  return (
    <div class="slider">
      <div class="slider-marks" aria-hidden="true">
        {gaps.map((gap) => (
          <span
            key={gap.fromMs}
            class="slider-gap"
            title={`No history from ${timeText(gap.fromMs)} to ${timeText(gap.toMs)}`}
            style={{
              left: `${shareOf(gap.fromMs) * 100}%`,
              width: `${(shareOf(gap.toMs) - shareOf(gap.fromMs)) * 100}%`,
            }}
          />
        ))}
        {[...marks].map(([key, { kind, percent }]) => (
          <span key={key} class={`slider-${kind}`} style={{ left: `${percent}%` }} />
        ))}
      </div>
      <input
        type="range"
        aria-label="Time"
        aria-valuetext={chosenMs === undefined ? "Live" : timeText(chosenMs)}
        min={0}
        max={POSITIONS}
        value={Math.round(shareOf(chosenMs ?? nowMs) * POSITIONS)}
        onKeyDown={onKeyDown}
        onInput={(event) => move(fromMs + Math.round((event.currentTarget.valueAsNumber / POSITIONS) * spanMs), reach)}
      />
      <div class="slider-scale">
        <span>{timeText(fromMs)}</span>
        <span class="slider-legend" aria-hidden="true">
          <span class="slider-change" /> Change <span class="slider-problem" /> Problem
          {gaps.length > 0 && (
            <>
              <span class="slider-gap" /> No history
            </>
          )}
        </span>
        {chosenMs === undefined ? (
          <Badge tone="ok" label="Live" />
        ) : (
          <strong>{humanDuration(Math.max(0, nowMs - chosenMs))} ago</strong>
        )}
      </div>
    </div>
  );
}

/** A field changes with every digit, so the time applies when the form is submitted. */
function ExactTime(): VNode {
  const { choose, chosenMs } = useTimeChoice();
  const [typed, setTyped] = useState<{ readonly forMs: number | undefined; readonly text: string }>();
  const text = typed !== undefined && typed.forMs === chosenMs ? typed.text : localText(chosenMs);
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    const atMs = new Date(text).getTime();
    if (!Number.isNaN(atMs)) choose(atMs);
    setTyped(undefined);
  };
  return (
    <form class="actions" onSubmit={onSubmit}>
      <input
        type="datetime-local"
        step={1}
        required
        aria-label="Exact date and time"
        value={text}
        onInput={(event) => setTyped({ forMs: chosenMs, text: event.currentTarget.value })}
      />
      <button type="submit">Go</button>
    </form>
  );
}
