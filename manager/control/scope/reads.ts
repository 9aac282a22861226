// The reads of the cluster API for a user with stacks. Every handler gets the scoped state, so a new one is limited
// too. Those listed here also use what the nodes or the leader report, or need the whole state for a correct answer.

import type { ActiveAlert } from "../../../proto/gen/alerts.ts";
import type { RefRequest } from "../../../proto/gen/control.ts";
import type { Figures } from "../../../proto/gen/figures.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import { type ControlDeps, createControl } from "../create-control.ts";
import { findNetwork } from "../../lifecycle/networks/networks.ts";
import { usageOf, usageWarnings } from "../../lifecycle/networks/usage.ts";
import { watch } from "../../features/streams/watch.ts";
import { findSubject } from "../../features/why/why.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyId } from "../../mechanisms/volumes/copies.ts";
import type { Scope } from "../../lifecycle/users/scope/scope.ts";
import { scopedStore, scopedView } from "../../lifecycle/users/scope/scoped-view.ts";
import { scopedChanges } from "./watch.ts";
import { scopedOperations } from "./operations.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";

export function scopedReads(whole: ClusterControl, deps: ControlDeps, scope: Scope): ClusterControl {
  const store = scopedStore(deps.store, scope);
  const operations = scopedOperations(deps.operations, scope);
  const [view, scoped] = [store.view(), createControl({ ...deps, store, operations })];
  return {
    ...scoped,
    getQuotaUse: whole.getQuotaUse,
    why: whole.why,
    checkImages: whole.checkImages,
    watch: (request, context) => watch({ ...deps, select: scopedChanges(scope, request) }, request, context),
    async getNetwork(request, context) {
      const network = findNetwork(view, request.ref);
      const addresses = { use: usageOf(scope.view, network), warnings: usageWarnings(scope.view, network) };
      return { ...(await scoped.getNetwork(request, context)), ...addresses };
    },
    async *listNodes(request, context) {
      for await (const page of whole.listNodes(request, context))
        yield { ...page, programPorts: page.programPorts.filter(({ serviceId }) => view.services.get(serviceId)) };
    },
    async *listRoutes({ serviceIds: asked }, context) {
      // A route's state depends on secrets and certificates that may be hidden. "" stands for the cluster's routes.
      const all = asked.length > 0 ? asked : ["", ...view.services.all().map(({ id }) => id)];
      const seen = new Set(all.filter((id) => id === "" || view.services.get(id) !== undefined));
      // An empty list would select every route.
      for await (const page of whole.listRoutes({ serviceIds: ["", ...seen] }, context))
        yield {
          ...page,
          routes: page.routes.filter(
            ({ config, serviceId }) => seen.has(serviceId) && (serviceId !== "" || !config?.options?.redirect),
          ),
          config: page.config && { ...page.config, redirects: undefined },
        };
    },
    async *listBackupSummaries(request, context) {
      // The backups of a granted volume are hidden, so it would appear to have none.
      const isKnown = (volume: string): boolean =>
        scope.hasVolume(volume) || view.backupStates.byVolume(volume).length > 0;
      for await (const { summaries } of scoped.listBackupSummaries(request, context))
        yield { summaries: summaries.filter(({ volume }) => isKnown(volume)) };
    },
    async *listAlerts(request, context) {
      for await (const { alerts } of whole.listAlerts(request, context))
        yield { alerts: alerts.filter((alert) => seesAlert({ scope, view }, alert)) };
    },
    async *listClusterVolumes(request, context) {
      // A node also lists volumes that have no record yet.
      for await (const page of scoped.listClusterVolumes(request, context))
        yield {
          ...page,
          volumes: page.volumes.filter((row) => {
            const copy = scope.view.volumes.get(copyId(row));
            return copy === undefined ? scope.seesVolume(row.name) : scope.sees("volume", copy);
          }),
        };
    },
    async *stats(request, context) {
      const own = (figures: Figures): Figures => ({
        ...figures,
        services: figures.services.filter(({ name }) => scope.seesService(name)),
        tasks: figures.tasks.filter(({ name }) => scope.seesTask(name)),
      });
      for await (const message of scoped.stats(request, context))
        yield { ...message, figures: message.figures.map(own) };
    },
  };
}

/** `why` needs the load of every task, so only its subject is looked up in the scoped state. Throws NotFound. */
export function scopedSubject(scope: Scope, { ref }: RefRequest): RefRequest {
  const { service, tasks } = findSubject(scopedView(scope), ref);
  return { ref: (service ?? tasks[0])?.id ?? "" };
}

function seesAlert({ scope, view }: { readonly scope: Scope; readonly view: ReadTx }, alert: ActiveAlert): boolean {
  const { objectId: id, objectType } = alert;
  const rules: Readonly<Record<AlertCheck["objectType"], () => boolean>> = {
    cluster: () => true,
    node: () => true,
    destination: () => true,
    risk: () => false,
    service: () => view.services.get(id) !== undefined,
    certificate: () => view.certificates.get(id) !== undefined,
    backup: () => view.backupStates.get(id) !== undefined,
    stack: () => scope.hasStack(id),
    volume: () => scope.seesVolume(id),
  };
  return rules[objectType as AlertCheck["objectType"]]();
}
