// Reports the status of a held restore and records the request to apply it. The leader's restore pass does the work.

import { equalValues } from "../../../proto/base/equal.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type RestoreDifference, RestoreStatus, type ServiceWithoutSecrets } from "../../../proto/gen/restore.ts";
import { FILE_KIND_NAMES, versionId } from "../../../proto/model/secrets/files.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedTask, NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import {
  APPLY_COMMAND,
  STATUS_COMMAND,
  restoreHoldOf,
  isUnidentified,
  keptTasks,
  unreportedNodes,
} from "../../../proto/model/restore.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isTerminal, taskStateName, wantsToRun } from "../../../proto/model/task/state.ts";
import { recoveryWarnings } from "../../../proto/model/recovery.ts";
import { isRestricted, routeName, routesOf, siteNames, taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import { routerConfigOf } from "../../mechanisms/routing/entries.ts";
import { NOBODY, awaitedRouters, incompleteProblem } from "../../mechanisms/routing/protection/restored.ts";
import { passwordsOf, resourceProblem } from "../../mechanisms/routing/resources.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { compareText } from "../../../proto/base/text.ts";

const LISTED_MAX = 1_000;

export function stateRestoreStatus(view: ReadTx): RestoreStatus {
  const hold = restoreHoldOf(view);
  const unconfirmedUsers = view.users
    .all()
    .flatMap(({ spec, unconfirmed }) => (unconfirmed ? [spec.name] : []))
    .sort(compareText);
  if (hold === undefined) {
    const awaitedNodes = awaitedRouters(view)
      .flatMap((node) => (isDown(node) ? [] : nodeName(node)))
      .sort(compareText);
    return { ...RestoreStatus.create(), awaitedNodes, unconfirmedUsers, ...routeStatus(view) };
  }
  const { awaited, down } = unreportedNodes(view);
  const kept = keptTasks(view)
    .filter(({ desiredState, status }) => wantsToRun(desiredState) || !isTerminal(status.state))
    .sort((a, b) => compareText(a.serviceName, b.serviceName) || a.slot - b.slot || compareText(a.id, b.id));
  return {
    held: true,
    applying: hold.applying,
    differences: kept.slice(0, LISTED_MAX).map((task) => differenceOf(view, task)),
    unlistedDifferences: Math.max(0, kept.length - LISTED_MAX),
    awaitedNodes: awaited.map(nodeName).sort(compareText),
    downNodes: down.map(nodeName).sort(compareText),
    unknownNodes: hold.unknownNodes,
    servicesWithoutSecrets: servicesWithoutSecrets(view).slice(0, LISTED_MAX),
    unconfirmedUsers,
    ...routeStatus(view),
  };
}

function routeStatus(view: ReadTx): Pick<RestoreStatus, "awaitedRouters" | "closedRoutes" | "openRoutes"> {
  const restored = view.clusters.all()[0]?.restoredProtection;
  const specs = restored === undefined ? [] : liveServices(view).map(({ spec }) => spec);
  const open =
    restored?.routesReportedAtMs === 0 ? specs.flatMap(taskRoutesOf).filter((each) => !isRestricted(each)) : [];
  const closed = specs.flatMap(routesOf).flatMap((route) => {
    const problem = resourceProblem(view, route) ?? incompleteProblem(route, passwordsOf(view, route));
    return problem === undefined ? [] : `${routeName(route)}: ${problem}`;
  });
  const { dashboard } = routerConfigOf(view);
  if (dashboard?.allow[0] === NOBODY)
    closed.push(
      `${routeName(dashboard)}: it admits nobody, because its allow-list changed after the restored backup: set it with \`tsswarm swarm update --dashboard-route\``,
    );
  return {
    awaitedRouters: awaitedRouters(view).map(nodeName).sort(compareText),
    openRoutes: open.flatMap(siteNames).sort(compareText).slice(0, LISTED_MAX),
    closedRoutes: closed.sort(compareText).slice(0, LISTED_MAX),
  };
}

/** Returns the status from before the change. */
export function applyRestore(store: Store): Promise<RestoreStatus> {
  return store.update((tx) => {
    const before = stateRestoreStatus(tx);
    for (const cluster of tx.clusters.all())
      if (cluster.restore?.applying === false)
        tx.clusters.update({ ...cluster, restore: { ...cluster.restore, applying: true } });
    return before;
  });
}

export function stateRestoreWarnings(view: ReadTx): readonly WarningText[] {
  const hold = restoreHoldOf(view);
  if (awaitedRouters(view).length > 0)
    return [asWarning("recovery-progress", `no route is served since the restore; ${STATUS_COMMAND} says why`)];
  if (hold === undefined) return recoveryWarnings(view);
  return hold.applying
    ? [asWarning("recovery-progress", `a restored backup is being applied; ${STATUS_COMMAND} lists what is left`)]
    : [
        asWarning(
          "recovery-progress",
          `a restored backup is not applied yet; ${STATUS_COMMAND} lists what differs, and ${APPLY_COMMAND} applies it`,
        ),
      ];
}

function differenceOf(view: ReadTx, task: NormalizedTask): RestoreDifference {
  const node = view.nodes.get(task.nodeId);
  return {
    taskId: task.id,
    name: isUnidentified(task) ? "" : taskName(task),
    node: node === undefined ? task.nodeId : nodeName(node),
    state: taskStateName(task.status.state),
    reason: reasonOf(view, task),
  };
}

function reasonOf(view: ReadTx, task: NormalizedTask): string {
  if (isUnidentified(task)) return "not in the backup; its node reported no details";
  const service = view.services.get(task.serviceId);
  if (service === undefined) return "its service is not in the backup";
  const [has, saved] = [fieldsOf(task.spec), fieldsOf(service.spec.task)];
  const changed = Object.keys({ ...has, ...saved }).filter((name) => !equalValues(has[name], saved[name]));
  if (changed.length > 0) return `differs in ${changed.join(", ")}`;
  return isJob(service.spec) ? "a later run of the job" : "the backup has different replicas, ports or placement";
}

function fieldsOf({ container, ...rest }: NormalizedTaskSpec): Readonly<Record<string, unknown>> {
  return { ...container, ...rest, forceUpdate: undefined };
}

function servicesWithoutSecrets(view: ReadTx): readonly ServiceWithoutSecrets[] {
  return liveServices(view)
    .map(({ spec }) => ({
      service: spec.name,
      secrets: FILE_KIND_NAMES.flatMap((noun) => spec.task.container[`${noun}s`])
        .filter((reference) => view.fileVersions.get(versionId(reference))?.data.length === 0)
        .map(({ name }) => name),
    }))
    .filter(({ secrets }) => secrets.length > 0)
    .sort((a, b) => compareText(a.service, b.service));
}
