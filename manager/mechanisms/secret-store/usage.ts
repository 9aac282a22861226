// Finds the services that use a secret or config.

import type { RouteConfig } from "../../../proto/gen/route-specs.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { fileReferences } from "../../../proto/model/secrets/files.ts";
import type { NormalizedService, NormalizedServiceSpec, NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { UNTIL_UPDATED, specStillNeeded } from "../../../proto/model/service/working-spec.ts";
import { clusterRoutes } from "../routing/certificates/own.ts";
import { deployedServices, liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { clusterRouteTitle } from "../routing/claims.ts";
import { usesFile } from "../routing/files.ts";
import { compareText } from "../../../proto/base/text.ts";

/** Returns the versions of the secret or config that this task spec references. */
export function versionsIn(spec: NormalizedTaskSpec | undefined, fileId: string): readonly number[] {
  if (spec === undefined) return [];
  return fileReferences(spec.container)
    .filter(({ id }) => id === fileId)
    .map(({ version }) => version);
}

/** Returns the services whose spec references it, sorted by name. */
export function servicesReferencing(view: ReadTx, fileId: string): readonly NormalizedService[] {
  return deployedServices(view)
    .filter(({ spec }) => versionsIn(spec.task, fileId).length > 0)
    .sort((a, b) => compareText(a.spec.name, b.spec.name));
}

/** Names the services that block its removal: those that reference it, or are still in an update that removes it. */
export function usersOf(view: ReadTx, fileId: string): readonly string[] {
  const has = (spec: NormalizedTaskSpec | undefined): boolean => versionsIn(spec, fileId).length > 0;
  // An exited task that should be running is about to be restarted, with the same spec if a canary holds the update.
  const runsWith = ({ id }: NormalizedService): boolean =>
    view.tasks.byService(id).some((task) => wantsToRun(task.desiredState) && has(task.spec));
  const noun = view.secrets.get(fileId) === undefined ? "config" : "secret";
  const name = view[`${noun}s`].get(fileId)?.spec.name;
  const serves = (route: RouteConfig): boolean => name !== undefined && usesFile(route, { noun, name });
  const uses = (spec: NormalizedServiceSpec | undefined): boolean =>
    spec !== undefined && (has(spec.task) || routesOf(spec).some(serves));
  return liveServices(view)
    .flatMap((service) => {
      const { spec } = service;
      if (uses(spec)) return [spec.name];
      const isLeaving = uses(specStillNeeded(service)) || runsWith(service);
      return isLeaving ? [`${spec.name} ${UNTIL_UPDATED}`] : [];
    })
    .sort(compareText)
    .concat(clusterRoutes(view).filter(serves).map(clusterRouteTitle));
}
