// Serves the views of the service pages.

import { clusterSettings } from "../../../client/queries/cluster-settings.ts";
import type { ServiceViews } from "../../api/services.ts";
import type { ViewHandlers } from "../handlers.ts";
import { findService, requireService } from "./find.ts";
import { serviceRevisions } from "./services/revisions.ts";
import { serviceRows, serviceSummary } from "./services/rows.ts";
import { jobRuns } from "./services/runs.ts";
import { serviceScaling } from "./services/scaling.ts";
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
