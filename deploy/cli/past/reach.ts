// Formats the period that a manager's history covers, for warnings and `info`.

import { printMoment, printReach } from "../../../proto/base/moment.ts";
import { printBytes } from "../../../proto/base/units.ts";
import type { HistoryGap, HistoryReach } from "../../../proto/gen/past.ts";
import { isoTime } from "../../docker/json.ts";
import type { Section } from "../format/pretty.ts";

export function gapText({ fromMs, toMs }: HistoryGap): string {
  return `${printMoment(fromMs)} to ${printReach(toMs)}`;
}

export function reachSection({ diskBytes, fromMs, gaps }: HistoryReach): readonly Section[] {
  return [
    ["Since", printReach(fromMs)],
    ["Gaps", gaps.map(gapText)],
    ["Size", printBytes(diskBytes)],
  ];
}

export function reachJson({ diskBytes, fromMs, gaps }: HistoryReach): object {
  const Gaps = gaps.map((gap) => ({ Since: isoTime(gap.fromMs), Until: isoTime(gap.toMs) }));
  return { Since: isoTime(fromMs), Gaps, Size: diskBytes };
}
