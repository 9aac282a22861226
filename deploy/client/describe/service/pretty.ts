// Lists a service's settings, for `service inspect --pretty` and the dashboard.

import { ago, printDuration } from "../../../../proto/base/units.ts";
import { ROLLBACK } from "../../../../proto/fields/rollback.ts";
import { ENDPOINT, SERVICE } from "../../../../proto/fields/service.ts";
import { printDisconnect, printRebalance } from "../../../../proto/fields/text-forms.ts";
import { UPDATE } from "../../../../proto/fields/update.ts";
import { typeOf } from "../../../../proto/fields/values.ts";
import { printAutoscale } from "../../../../proto/fields/autoscale.ts";
import { UpdateStatus_State } from "../../../../proto/gen/objects.ts";
import { type ClusterSpec, PortConfig_PublishMode, type UpdateConfig } from "../../../../proto/gen/specs.ts";
import { type EffectivePolicy, effectivePolicy } from "../../../../proto/model/service/effective-policy.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { effectivePorts, protocolName, addressPrefix } from "../../../../proto/model/network/port.ts";
import { isGlobal, isJob } from "../../../../proto/model/service/mode.ts";
import { storageKindOf } from "../../../../proto/model/volume/storage.ts";
import {
  failureActionName,
  orderWord,
  updatePlanOf,
  updateStateName,
} from "../../../../proto/model/service/update-plan.ts";
import { scalingText } from "../../../../proto/model/service/autoscale.ts";
import { setsVolumePolicy } from "../../../../proto/model/volume/policy.ts";
import { backupSchedulesOf, printBackupSchedule } from "../../../../proto/model/volume/backup-schedule.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { printRoute } from "../../../../proto/model/routes/text.ts";
import { labelTexts } from "../labels.ts";
import { type Section, pretty } from "../pretty.ts";
import { fieldLines, ordered } from "./fields.ts";
import { modeSections } from "./mode.ts";
import { taskLines } from "./task.ts";

export function prettyService(service: NormalizedService, nowMs: number, cluster?: ClusterSpec): string {
  return pretty(serviceSections(service, nowMs, cluster));
}

export function serviceSections(service: NormalizedService, nowMs: number, cluster?: ClusterSpec): readonly Section[] {
  const { spec } = service;
  const { rebalance } = spec;
  const real = effectivePolicy(spec, cluster);
  const update = updateSections(UPDATE, spec.update, ["Update order", real.updateOrder]);
  const rollback = updateSections(ROLLBACK, spec.rollback, ["Rollback order", real.rollbackOrder]);
  const lines = fieldLines(SERVICE, spec, {
    labels: [["Labels", labelTexts(spec.labels)]],
    // The task's fields are merged with the service's below.
    task: [],
    mode: [...modeSections(service, nowMs), ...updateStatusSections(service, nowMs)],
    update: isJob(spec) ? [] : [["UpdateConfig", update]],
    rollback: isJob(spec) ? [] : [["RollbackConfig", rollback]],
    onDisconnect: isGlobal(spec) ? [] : [["On disconnect", printDisconnect(spec.onDisconnect)]],
    onVolumeUnavailable: [
      ["On volume unavailable", volumePolicyText(spec, real)],
      ["Drain order", real.drainOrder ?? ""],
    ],
    rebalance: rebalance?.automatic === true ? [["Rebalance", printRebalance(rebalance)]] : [],
    autoscale: autoscaleSections(service, nowMs),
    endpoint: endpointSections(service),
    routes: [["Routes", routesOf(spec).map(printRoute)]],
    backups: [["Backups", backupSchedulesOf(spec).map(printBackupSchedule)]],
  });
  const order =
    "name labels mode autoscale placement restart minAvailable rebalance onDisconnect onVolumeUnavailable anonymousVolumes update rollback container limits networks";
  return [["ID", service.id], ...ordered({ ...lines, ...taskLines(spec) }, order)];
}

function autoscaleSections({ scaling, spec }: NormalizedService, nowMs: number): readonly Section[] {
  if (spec.autoscale === undefined) return [];
  return [
    ["Autoscale", printAutoscale(spec.autoscale)],
    [" Last scaled", scaling === undefined ? "" : scalingText(scaling, nowMs)],
  ];
}

function updateStatusSections({ updateStatus }: NormalizedService, nowMs: number): readonly Section[] {
  if (updateStatus === undefined || updateStatus.state === UpdateStatus_State.UNKNOWN) return [];
  const { completedAtMs, message, reason, startedAtMs, state } = updateStatus;
  const status: readonly Section[] = [
    ["State", updateStateName(state)],
    ["Started", ago(startedAtMs, nowMs)],
    ["Completed", completedAtMs === 0 ? "" : ago(completedAtMs, nowMs)],
    ["Message", message],
    ["Reason", reason === message ? "" : reason],
    ["Canary", updateStatus.trafficCanary?.verdict ?? ""],
  ];
  return [["UpdateStatus", status]];
}

function endpointSections(service: NormalizedService): readonly Section[] {
  const { endpoint } = service.spec;
  const ports = effectivePorts(service).map(
    (port) =>
      `PublishedPort = ${addressPrefix(port)}${port.publishedPort}, Protocol = ${protocolName(port.protocol)}, TargetPort = ${port.targetPort}, PublishMode = ${port.publishMode === PortConfig_PublishMode.HOST ? "host" : "ingress"}`,
  );
  return ordered(
    fieldLines(ENDPOINT, endpoint, {
      mode: [["Endpoint Mode", typeOf(ENDPOINT.rows.mode).print(endpoint.mode)]],
      ports: [["Ports", ports]],
    }),
  );
}

/** Nothing for a service that stores no data and sets no policy. */
function volumePolicyText(spec: NormalizedServiceSpec, real: EffectivePolicy): string {
  const volumePolicy = real.volumePolicy ?? "";
  if (setsVolumePolicy(spec)) return volumePolicy;
  const hasData = spec.task.container.mounts.some((mount) => storageKindOf(mount) !== "none");
  return hasData ? `${volumePolicy} (cluster default)`.trimStart() : "";
}

/** Shows the effective values, defaults included. */
function updateSections(
  section: typeof UPDATE | typeof ROLLBACK,
  config: UpdateConfig,
  [orderName, order = ""]: readonly [string, string | undefined],
): readonly Section[] {
  const plan = updatePlanOf(config);
  const requested = orderWord(plan);
  const deadline = plan.progressDeadlineMs === Infinity ? "none" : printDuration(plan.progressDeadlineMs);
  return ordered(
    fieldLines<UpdateConfig, (typeof section)["rows"]>(section, config, {
      parallelism: [["Parallelism", plan.parallelism === Infinity ? "0" : String(plan.parallelism)]],
      failureAction: [["On failure", failureActionName(plan.failureAction)]],
      monitorMs: [["Monitoring Period", printDuration(plan.monitorMs)]],
      maxFailureRatio: [["Max failure ratio", String(plan.maxFailureRatio)]],
      order: [
        [orderName, order === requested ? order : `${order} (${requested} is not possible with fixed addresses)`],
      ],
      progressDeadlineMs: [["Progress deadline", deadline]],
    }),
  );
}
