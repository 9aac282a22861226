// Serves the views of the service pages.

import { printBytes, printDuration } from "../../../../proto/base/units.ts";
import { shortImageName } from "../../../../proto/model/image/service-image.ts";
import { type NormalizedService, normalizeRevision } from "../../../../proto/model/objects.ts";
import { downDelayMs, idleMs } from "../../../../proto/model/service/autoscale.ts";
import { specDifferences } from "../../../../proto/model/service/spec-diff.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { shownDifferences } from "../../../../proto/model/service/hidden-values.ts";
import { clusterSettings } from "../../../client/queries/cluster-settings.ts";
import { withNetworkNames } from "../../../client/queries/network-names.ts";
import type { ServiceRevisions, ServiceScaling, ServiceViews } from "../../api/services.ts";
import type { ViewContext, ViewHandlers } from "../handlers.ts";
import { findService, requireService } from "./find.ts";
import { serviceRows, serviceSummary } from "./services/rows.ts";
import { jobRuns } from "./services/runs.ts";
import { serviceSettings } from "./services/settings.ts";
import { explainWaiting, serviceTasks } from "./services/tasks.ts";
import { serviceUpdate } from "./services/update.ts";

/** A crash loop ends with time alone. */
export const STATUS_EVERY_MS = 30_000;

export const SERVICE_VIEWS: ViewHandlers<ServiceViews> = {
  services: {
    everyMs: STATUS_EVERY_MS,
    load: (context) => serviceRows(context, [...context.snapshot.services.values()]),
  },
  service: {
    everyMs: STATUS_EVERY_MS,
    load: (context, { service }) => {
      const found = findService(context.snapshot, service);
      return found === undefined ? null : serviceSummary(context, found);
    },
  },
  serviceTasks: {
    load: ({ snapshot }, { service, ...options }) => serviceTasks(snapshot, requireService(snapshot, service), options),
  },
  serviceUpdate: { load: ({ snapshot }, { service }) => serviceUpdate(snapshot, requireService(snapshot, service)) },
  serviceWhy: {
    throttleMs: 2_000,
    // A reason can include the remaining restart delay.
    everyMs: 5_000,
    load: (context, { service }) => explainWaiting(context, requireService(context.snapshot, service)),
  },
  serviceRuns: { load: ({ snapshot }, { service }) => jobRuns(snapshot, requireService(snapshot, service)) },
  serviceRevisions: {
    throttleMs: 1_000,
    load: (context, { service, ...range }) =>
      serviceRevisions(context, requireService(context.snapshot, service), range),
  },
  serviceScaling: { load: ({ snapshot }, { service }) => serviceScaling(requireService(snapshot, service)) },
  serviceSettings: {
    throttleMs: 1_000,
    load: async ({ control, signal, snapshot }, { service }) => {
      const cluster = await clusterSettings({ control: () => Promise.resolve(control), signal });
      return serviceSettings(snapshot, requireService(snapshot, service), cluster);
    },
  },
};

/**
 * Lists a service's revisions and compares two of them, as `service history` and `service diff` do. By default `to` is
 * the newest revision, and `from` the one before `to`.
 */
async function serviceRevisions(
  { control, signal, snapshot }: ViewContext,
  { id }: NormalizedService,
  range: { readonly from?: string; readonly to?: string; readonly last?: string; readonly values?: string },
): Promise<ServiceRevisions> {
  const stored = await collectPages(control.listRevisions({ ref: id }, { signal }));
  const last = numberOf(range.last) ?? Infinity;
  const revisions = stored.revisions.filter(({ number }) => number <= last).map(normalizeRevision);
  const to = numberOf(range.to) ?? revisions[0]?.number ?? 0;
  const from = numberOf(range.from) ?? revisions.find(({ number }) => number < to)?.number ?? to;
  const [before, after] = [from, to].map((selected) => {
    const spec = revisions.find(({ number }) => number === selected)?.spec;
    return spec && withNetworkNames(spec, (network) => snapshot.networks.get(network)?.spec.name);
  });
  return {
    revisions: revisions.map(({ action, author, meta, number, spec }) => ({
      number,
      atMs: meta.createdAtMs,
      author,
      action,
      image: shortImageName(spec.task.container),
    })),
    from,
    to,
    lines:
      before && after && shownDifferences(specDifferences(before, after), { showValues: range.values === "shown" }),
  };
}

function numberOf(text = ""): number | undefined {
  return /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}

/** Describes a service's autoscaling policy and the autoscaler's latest decision. */
function serviceScaling({ scaling, spec: { autoscale: policy } }: NormalizedService): ServiceScaling | null {
  if (policy === undefined) return null;
  const { max, memoryBytes, min, nanoCpus, requestsPerSecond } = policy;
  const targets = [
    ...(requestsPerSecond > 0 ? [`${requestsPerSecond} requests/s`] : []),
    ...(nanoCpus > 0 ? [`${nanoCpus / 1e9} ${nanoCpus === 1e9 ? "CPU" : "CPUs"}`] : []),
    ...(memoryBytes > 0 ? [`${printBytes(memoryBytes)} of memory`] : []),
  ];
  return {
    policy: [
      ["Replicas", `${min} to ${max}`],
      ["Target per task", targets.join(", ")],
      ["Scales down after", printDuration(downDelayMs(policy))],
      ["Stops when idle for", min === 0 ? printDuration(idleMs(policy)) : ""],
    ],
    decision: scaling && { atMs: scaling.atMs, from: scaling.from, to: scaling.to, reason: scaling.reason },
  };
}
