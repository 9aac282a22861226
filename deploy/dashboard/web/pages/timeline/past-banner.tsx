// Says on every page that it shows a past time, or why that time cannot be shown.

import "./timeline.css";
import type { VNode } from "preact";
import { printDuration } from "../../../../../proto/base/units.ts";
import type { Reach } from "../../../api/timeline.ts";
import { Link, useQuery, useUrl } from "../../router.tsx";
import { Icon } from "../../ui/icon.tsx";
import { timeText } from "../../ui/time.tsx";
import { stepOf, useReach, useTimeChoice } from "./history.ts";

export function PastBanner(): VNode | null {
  const [text] = useQuery("at");
  return text === "" ? null : <Banner text={text} />;
}

function Banner({ text }: { readonly text: string }): VNode {
  const { reach } = useReach();
  const { choose, chosenMs, move } = useTimeChoice();
  const { pathname } = useUrl();
  const atMs = chosenMs ?? Date.parse(text);
  const problem = Number.isNaN(atMs)
    ? `"${text.slice(0, 60)}" is not a time such as 2026-01-02T13:23:37Z, so this is the present.`
    : reach && problemOf(atMs, reach);
  const step = (sign: number, label: string): VNode | false =>
    reach !== undefined &&
    !Number.isNaN(atMs) && (
      <button
        type="button"
        class="small"
        aria-label={`${label} ${printDuration(stepOf(reach))}`}
        onClick={() => move(Math.min(atMs, reach.nowMs) + sign * stepOf(reach), reach)}
      >
        {sign < 0 ? "−" : "+"}
        {printDuration(stepOf(reach))}
      </button>
    );
  return (
    <section class={`notice past-banner tone-${problem === undefined ? "busy" : "warning"}`} aria-label="Past time">
      <Icon name={problem === undefined ? "timeline" : "warning"} />
      <div role="status">
        {problem ?? (
          <>
            The cluster as it was on <b>{timeText(atMs)}</b>
          </>
        )}
      </div>
      <span class="actions">
        {step(-1, "Back")}
        {step(1, "Forward")}
        {pathname !== "/timeline" && <Link to="/timeline">Timeline</Link>}
        <button type="button" class="small primary" onClick={() => choose(undefined)}>
          Back to live
        </button>
      </span>
    </section>
  );
}

/** The estimate of the cluster's clock is behind by the time that the response took. */
const CLOCK_SLACK_MS = 2_000;

function problemOf(atMs: number, { fromMs, gaps, nowMs }: Reach): string | undefined {
  if (atMs > nowMs + CLOCK_SLACK_MS)
    return `${timeText(atMs)} is in the future. The cluster's clock shows ${timeText(nowMs)}.`;
  if (atMs < fromMs) return `${timeText(atMs)} is too long ago. History reaches back to ${timeText(fromMs)}.`;
  const gap = gaps.find((each) => atMs > each.fromMs && atMs < each.toMs);
  return gap && `This manager's history has a gap from ${timeText(gap.fromMs)} to ${timeText(gap.toMs)}.`;
}
