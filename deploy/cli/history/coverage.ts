// Formats the period that a manager's history covers, for warnings and `info`.

import { printTimestamp, printEarliestTimestamp } from "../../../proto/base/timestamp.ts";
import { printBytes } from "../../../proto/base/units.ts";
import type { HistoryGap, HistoryReach } from "../../../proto/gen/past.ts";
import { isoTime } from "../../docker/json/value.ts";
import type { Section } from "../../client/describe/pretty.ts";

export function gapText({ fromMs, toMs }: HistoryGap): string {
  return `${printTimestamp(fromMs)} to ${printEarliestTimestamp(toMs)}`;
}

export function reachSection({ diskBytes, fromMs, gaps }: HistoryReach): readonly Section[] {
  return [
    ["Since", printEarliestTimestamp(fromMs)],
    ["Gaps", gaps.map(gapText)],
    ["Size", printBytes(diskBytes)],
  ];
}

export function reachJson({ diskBytes, fromMs, gaps }: HistoryReach): object {
  const Gaps = gaps.map((gap) => ({ Since: isoTime(gap.fromMs), Until: isoTime(gap.toMs) }));
  return { Since: isoTime(fromMs), Gaps, Size: diskBytes };
}
