// Serves the views of resource usage, with the aggregation of `service stats` and `node stats`.

import { assert } from "../../../../proto/base/assert.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { truncateLines } from "../../../../proto/base/text.ts";
import type { StatsRequest, Traffic, Usage } from "../../../../proto/gen/figures.ts";
import { OTHER_SERVICES, totalUsage } from "../../../../proto/model/monitoring/stats.ts";
import { trafficSummary } from "../../../../proto/model/monitoring/traffic.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { type ClusterStats, type StatsEntry, fetchStats } from "../../../client/queries/stats.ts";
import { rangeOf } from "../../../client/queries/stats-range.ts";
import type { NodeUsage, Sample, UsageRange, UsageSubject, UsageViews } from "../../api/usage.ts";
import type { ViewContext, ViewHandlers } from "../handlers.ts";

const RANGES: Readonly<Record<UsageRange, { readonly hours: number; readonly step: string }>> = {
  "1h": { hours: 1, step: "1m" },
  "6h": { hours: 6, step: "2m" },
  "24h": { hours: 24, step: "10m" },
  "7d": { hours: 168, step: "1h" },
};
const WARNINGS_MAX = 3;
/** Users share the nodes' responses for this long. */
const SHARED_MS = 9_000;

export const USAGE_VIEWS: ViewHandlers<UsageViews> = {
  clusterUsage: {
    throttleMs: 10_000,
    everyMs: 10_000,
    perNodeMs: 300,
    dependsOn: ({ nodes }) => [nodes.size],
    load: async (context, { at = "" }) => {
      const { nodes } = await statsOf(
        context,
        at === "" ? { maxAgeMs: SHARED_MS } : { range: rangeOf({ at }, context.nowMs) },
      );
      return {
        nodes: Object.fromEntries(nodes.map(({ node, usage }) => [node?.id ?? "", nodeUsage(usage)])),
        total: nodes.length === 0 ? undefined : nodeUsage(totalUsage(nodes.map(({ usage }) => usage))),
      };
    },
  },
  usageHistory: {
    throttleMs: 60_000,
    everyMs: 60_000,
    load: async (context, { at = "", range: name = "", ...subject }) => {
      if (!Object.hasOwn(RANGES, name))
        throw invalid(`invalid range "${name}": it must be one of ${Object.keys(RANGES).join(", ")}`);
      const { hours, step } = RANGES[name as UsageRange];
      const range = rangeOf({ since: `${hours}h`, step }, Math.min(context.nowMs, Date.parse(at) || Infinity));
      assert(range !== undefined, "a start time selects a range");
      const stats = await statsOf(context, { ...requestFor(subject), range });
      const { stepMs, untilMs } = range;
      const createdAtMs =
        context.snapshot.services.values().find(({ spec }) => spec.name === subject.service)?.meta.createdAtMs ?? 0;
      // A service has a row of zeros in every step, even before it existed or if it was summed with others.
      const summed = new Set(
        stats.services.filter(({ usage }) => usage.name === OTHER_SERVICES).map(({ atMs }) => atMs),
      );
      const samples = entriesOf(stats, subject)
        .filter(({ atMs, usage }) => usage.tasks > 0 || (atMs >= createdAtMs && !summed.has(atMs)))
        .map(({ atMs, usage }) => sampleOf(usage, (atMs + Math.min(atMs + stepMs, untilMs)) / 2));
      return { ...range, samples, warnings: truncateLines(stats.warnings, WARNINGS_MAX) };
    },
  },
  currentUsage: {
    throttleMs: 5_000,
    everyMs: 5_000,
    load: async (context, subject) => {
      const [entry] = entriesOf(await statsOf(context, requestFor(subject)), subject);
      return { sample: entry && sampleOf(entry.usage, context.nowMs) };
    },
  },
  deployMarks: {
    throttleMs: 2_000,
    load: async ({ control, signal }, { service = "" }) => {
      const { revisions } = await collectPages(control.listRevisions({ ref: service }, { signal }));
      return revisions
        .map(({ action, author, meta, number }) => ({ atMs: meta?.createdAtMs ?? 0, revision: number, action, author }))
        .sort((a, b) => b.revision - a.revision);
    },
  },
};

function statsOf({ control, signal }: ViewContext, request: Partial<StatsRequest>): Promise<ClusterStats> {
  return fetchStats({ control: () => Promise.resolve(control), signal }, request);
}

function requestFor({ node = "", service = "" }: Partial<UsageSubject>): Partial<StatsRequest> {
  return service === "" ? { nodeRefs: [node] } : { withServices: true, serviceRefs: [service] };
}

function entriesOf({ nodes, services }: ClusterStats, { service = "" }: Partial<UsageSubject>): readonly StatsEntry[] {
  return service === "" ? nodes : services.filter(({ usage }) => usage.name !== OTHER_SERVICES);
}

/** Shortens the JSON, and keeps small changes out of patches. */
const rounded = (value: number): number => Number(value.toPrecision(4));

function nodeUsage(usage: Usage): NodeUsage {
  return {
    cpus: [rounded(usage.cpus), rounded(usage.cpusTotal)],
    memoryBytes: [rounded(usage.memoryBytes), rounded(usage.memoryLimitBytes)],
    diskBytes: [rounded(usage.diskUsedBytes), rounded(usage.diskBytes)],
  };
}

function sampleOf(usage: Usage, atMs: number): Sample {
  return {
    atMs,
    tasks: rounded(usage.tasks),
    cpus: rounded(usage.cpus / (usage.cpusTotal || 1)),
    memoryBytes: rounded(usage.memoryBytes),
    memoryLimitBytes: rounded(usage.memoryLimitBytes),
    received: rounded(usage.received),
    sent: rounded(usage.sent),
    read: rounded(usage.read),
    written: rounded(usage.written),
    ...(usage.traffic && trafficOf(usage.traffic)),
  };
}

function trafficOf(traffic: Traffic): Partial<Sample> {
  const { errorShare, p50Ms, p95Ms, requests } = trafficSummary(traffic);
  const known = Object.entries({ requests, errorShare, p50Ms, p95Ms }).flatMap(([field, value]) =>
    value === undefined ? [] : [[field, rounded(value)] as const],
  );
  return Object.fromEntries(known);
}
