// `tsswarm service inspect --pretty`.

import { humanDuration, printBytes, printCpus, printDuration } from "../../../proto/base/units.ts";
import { UpdateStatus_State } from "../../../proto/gen/objects.ts";
import {
  type ClusterSpec,
  EndpointSpec_Mode,
  type HealthConfig,
  type Mount,
  Mount_Type,
  type Resources,
  Placement_Strategy,
  PortConfig_PublishMode,
} from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { referenceTexts } from "../../../proto/model/files.ts";
import { printResource } from "../../../proto/model/generic-resource.ts";
import { type InForce, inForce } from "../../../proto/model/in-force.ts";
import type { WholeService, WholeServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal, isJob, restartPolicyOf } from "../../../proto/model/service-mode.ts";
import {
  type UpdatePlan,
  failureActionName,
  orderWord,
  planOf,
  updateStateName,
} from "../../../proto/model/update-plan.ts";
import { portsInForce, protocolName } from "../../../proto/model/port.ts";
import { imageText } from "../../../proto/model/service-image.ts";
import { storageKindOf } from "../../../proto/model/storage.ts";
import { swapOf } from "../../../proto/model/swap.ts";
import { setsVolumePolicy } from "../../../proto/model/volume-policy.ts";
import { labelTexts } from "../format/labels.ts";
import { type Section, pretty } from "../format/pretty.ts";
import { disconnectText } from "./flags-failure.ts";
import { rebalanceText } from "./flags-move.ts";
import { printPlatform } from "./flags-placement.ts";
import { modeSections } from "./pretty-mode.ts";

const CONDITIONS = ["any", "on-failure", "none"] as const;

function mountText({ readOnly, source, target, type }: Mount): string {
  const unnamed = type === Mount_Type.VOLUME ? "volume" : "tmpfs";
  return `${source === "" ? unnamed : source} -> ${target}${readOnly ? " (ro)" : ""}`;
}

export function prettyService(service: WholeService, nowMs: number, cluster?: ClusterSpec): string {
  const { spec, updateStatus } = service;
  const real = inForce(spec, cluster);
  const { container, placement, limits, reservations } = spec.task;
  const restart = restartPolicyOf(spec);
  const sections: readonly Section[] = [
    ["ID", service.id],
    ["Name", spec.name],
    ["Labels", labelTexts(spec.labels)],
    ...modeSections(service, nowMs),
    ...(updateStatus === undefined || updateStatus.state === UpdateStatus_State.UNKNOWN
      ? []
      : ([
          [
            "UpdateStatus",
            [
              ["State", updateStateName(updateStatus.state)],
              ["Started", `${humanDuration(nowMs - updateStatus.startedAtMs)} ago`],
              [
                "Completed",
                updateStatus.completedAtMs === 0 ? "" : `${humanDuration(nowMs - updateStatus.completedAtMs)} ago`,
              ],
              ["Message", updateStatus.message],
              ["Reason", updateStatus.reason === updateStatus.message ? "" : updateStatus.reason],
            ],
          ],
        ] as const)),
    [
      "Placement",
      [
        ["Constraints", placement.constraints],
        ["Preferences", placement.preferences.map(({ spread }) => `spread=${spread}`)],
        ["Platforms", placement.platforms.map(printPlatform)],
        ["Affinities", placement.affinities],
        ["Strategy", placement.strategy === Placement_Strategy.BINPACK ? "binpack" : ""],
        ["Max Replicas Per Node", placement.maxReplicasPerNode === 0 ? "" : String(placement.maxReplicasPerNode)],
      ],
    ],
    [
      "RestartPolicy",
      [
        ["Condition", CONDITIONS[restart.condition]],
        ["Delay", printDuration(restart.delayMs ?? DEFAULTS.restartDelayMs)],
        ["Max attempts", restart.maxAttempts === 0 ? "" : String(restart.maxAttempts)],
        ["Window", restart.windowMs === 0 ? "" : printDuration(restart.windowMs)],
        ["Max delay", restart.maxDelayMs === undefined ? "" : printDuration(restart.maxDelayMs)],
      ],
    ],
    ["Min available", spec.minAvailable === undefined ? "" : String(spec.minAvailable)],
    ["Rebalance", spec.rebalance?.automatic === true ? rebalanceText(spec.rebalance) : ""],
    ["On disconnect", isGlobal(spec) ? "" : disconnectText(spec.onDisconnect)],
    ["On volume unavailable", volumePolicyText(spec, real)],
    ["Drain order", real.drainOrder ?? ""],
    ["UpdateConfig", isJob(spec) ? "" : updateSections(planOf(spec.update), ["Update order", real.updateOrder])],
    [
      "RollbackConfig",
      isJob(spec) ? "" : updateSections(planOf(spec.rollback), ["Rollback order", real.rollbackOrder]),
    ],
    [
      "ContainerSpec",
      [
        ["Image", imageText(container)],
        ["Command", container.command.join(" ")],
        ["Args", container.args.join(" ")],
        ["Env", container.env],
        ["Dir", container.dir],
        ["User", container.user],
        ["Hostname", container.hostname],
        ["Stop signal", container.stopSignal],
        ["Stop grace period", container.stopGraceMs === undefined ? "" : printDuration(container.stopGraceMs)],
        [
          "Log driver",
          [container.logDriver, ...Object.entries(container.logOptions).map((pair) => pair.join("="))]
            .filter((word) => word !== "")
            .join(" "),
        ],
        ["Init", container.init ? "true" : ""],
        ["OOM score adj", container.oomScoreAdj === undefined ? "" : String(container.oomScoreAdj)],
        ["Healthcheck", healthSections(container.healthcheck)],
        ["Labels", labelTexts(container.labels)],
        ["Mounts", container.mounts.map(mountText)],
        ["Secrets", referenceTexts(container, "secret")],
        ["Configs", referenceTexts(container, "config")],
      ],
    ],
    [
      "Resources",
      [
        ["Reservations", resources(reservations)],
        ["Limits", resources(limits)],
      ],
    ],
    ["Networks", spec.task.networks.map(({ target }) => target)],
    ["Endpoint Mode", spec.endpoint.mode === EndpointSpec_Mode.DNSRR ? "dnsrr" : "vip"],
    [
      "Ports",
      portsInForce(service).map(
        (port) =>
          `PublishedPort = ${port.publishedPort}, Protocol = ${protocolName(port.protocol)}, TargetPort = ${port.targetPort}, PublishMode = ${port.publishMode === PortConfig_PublishMode.HOST ? "host" : "ingress"}`,
      ),
    ],
  ];
  return pretty(sections);
}

/** Nothing for a service that stores no data and sets no policy. */
function volumePolicyText(spec: WholeServiceSpec, real: InForce): string {
  const volumePolicy = real.volumePolicy ?? "";
  if (setsVolumePolicy(spec)) return volumePolicy;
  const hasData = spec.task.container.mounts.some((mount) => storageKindOf(mount) !== "none");
  return hasData ? `${volumePolicy} (cluster default)`.trimStart() : "";
}

/** Docker's words, and the deadline that docker does not have. */
function updateSections(
  plan: UpdatePlan,
  [orderName, order = ""]: readonly [string, string | undefined],
): readonly Section[] {
  const asked = orderWord(plan);
  return [
    ["Parallelism", plan.parallelism === Infinity ? "0" : String(plan.parallelism)],
    ["Delay", plan.delayMs === 0 ? "" : printDuration(plan.delayMs)],
    ["On failure", failureActionName(plan.failureAction)],
    ["Monitoring Period", printDuration(plan.monitorMs)],
    ["Max failure ratio", String(plan.maxFailureRatio)],
    [orderName, order === asked ? order : `${order} (${asked} is not possible with fixed addresses)`],
    ["Progress deadline", plan.progressDeadlineMs === Infinity ? "none" : printDuration(plan.progressDeadlineMs)],
  ];
}

/** What is not said is the image's. */
function healthSections(config: HealthConfig | undefined): readonly Section[] {
  if (config === undefined) return [];
  const time = (ms: number | undefined): string => (ms === undefined ? "" : printDuration(ms));
  return [
    ["Test", config.test.join(" ")],
    ["Interval", time(config.intervalMs)],
    ["Timeout", time(config.timeoutMs)],
    ["Retries", config.retries === undefined ? "" : String(config.retries)],
    ["Start period", time(config.startPeriodMs)],
    ["Start interval", time(config.startIntervalMs)],
  ];
}

function resources(limits: Resources): readonly Section[] {
  return [
    ["CPU", limits.nanoCpus === 0 ? "" : printCpus(limits.nanoCpus)],
    ["Memory", limits.memoryBytes === 0 ? "" : printBytes(limits.memoryBytes)],
    ["Swap", swapText(swapOf(limits))],
    ["Swappiness", limits.memorySwappiness === undefined ? "" : String(limits.memorySwappiness)],
    ["Pids", limits.pids === 0 ? "" : String(limits.pids)],
    ["Generic Resources", limits.generic.map(printResource)],
  ];
}

function swapText(bytes: number | undefined): string {
  if (bytes === undefined) return "";
  return bytes < 0 ? "unlimited" : printBytes(bytes);
}
