// Serves the problems that `tsswarm status` lists, each with the page on which it is diagnosed.

import { systemClock } from "../../../../../proto/base/clock.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import type { Problem } from "../../../../client/queries/status/problem.ts";
import { problemsOf } from "../../../../client/queries/status/problems.ts";
import { type Reports, readReports } from "../../../../client/queries/status/reads.ts";
import type { AttentionItem, NoParams } from "../../../api/common.ts";
import type { Attention } from "../../../api/overview.ts";
import type { ViewContext, ViewHandler } from "../../handlers.ts";

const ITEMS_MAX = 100;
/** The reports involve every node, so they are reused while the stored state changes. */
const REPORTS_MS = { min: 5_000, perNode: 300 } as const;

/** A snapshot belongs to one user, and lasts as long as that user's watch. */
const cached = new WeakMap<Snapshot, { readonly reports: Reports; readonly untilMs: number }>();

export const PROBLEMS: ViewHandler<NoParams, Attention> = {
  throttleMs: 500,
  everyMs: REPORTS_MS.min,
  perNodeMs: REPORTS_MS.perNode,
  load: async (context) => {
    const { isPast, nowMs, snapshot } = context;
    const { unknown, ...reports } = isPast ? { unknown: [] } : await reportsOf(context);
    return {
      ...attentionOf(problemsOf({ ...reports, snapshot, nowMs })),
      unknown: unknown.map(({ what }) => what).sort(),
    };
  },
};

async function reportsOf({ control, nowMs, signal, snapshot }: ViewContext): Promise<Reports> {
  const known = cached.get(snapshot);
  if (known !== undefined && nowMs < known.untilMs) return known.reports;
  const client = { control: () => Promise.resolve(control), signal, clock: systemClock };
  const reports = await readReports(client, Promise.resolve(snapshot));
  cached.set(snapshot, {
    reports,
    untilMs: nowMs + Math.max(REPORTS_MS.min, REPORTS_MS.perNode * snapshot.nodes.size),
  });
  return reports;
}

export function attentionOf(problems: readonly Problem[]): Omit<Attention, "unknown"> {
  return { items: problems.slice(0, ITEMS_MAX).map(itemOf), omitted: Math.max(0, problems.length - ITEMS_MAX) };
}

function itemOf({ kind: label, object: { ref, type }, reason, severity, subject }: Problem): AttentionItem {
  const path = [`${type}s`, ...(ref === "" ? [] : [ref])];
  return { tone: severity === "notice" ? "busy" : severity, label, subject, reason, path };
}
