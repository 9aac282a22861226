// The lines of `service inspect --pretty` for a service's task template.

import { printBytes, printDuration } from "../../../../proto/base/units.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import { HEALTH } from "../../../../proto/fields/health.ts";
import { PLACEMENT } from "../../../../proto/fields/placement.ts";
import { LIMITS, RESERVATIONS } from "../../../../proto/fields/resources.ts";
import { RESTART } from "../../../../proto/fields/restart.ts";
import { TASK } from "../../../../proto/fields/service.ts";
import { typeOf } from "../../../../proto/fields/values.ts";
import { type ContainerSpec, type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { describeFileReferences } from "../../../../proto/model/secrets/files.ts";
import { printResource } from "../../../../proto/model/service/generic-resource.ts";
import { logConfigOf } from "../../../../proto/model/task/log-driver.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { imageWithDigest } from "../../../../proto/model/image/service-image.ts";
import { restartPolicyOf } from "../../../../proto/model/service/mode.ts";
import { describeSeccomp } from "../../../../proto/model/task/seccomp.ts";
import { swapOf } from "../../../../proto/model/task/swap.ts";
import { labelTexts } from "../labels.ts";
import type { Section } from "../pretty.ts";
import { type FieldLines, fieldLines, ordered } from "./fields.ts";

export function taskLines(spec: NormalizedServiceSpec): FieldLines {
  const { container, limits, networks, placement, reservations } = spec.task;
  const restart = restartPolicyOf(spec);
  const restartLines = fieldLines(RESTART, restart, {
    condition: [["Condition", typeOf(RESTART.rows.condition).print(restart.condition)]],
    delayMs: [["Delay", printDuration(restart.delayMs ?? DEFAULTS.restartDelayMs)]],
  });
  const placementLines = fieldLines(PLACEMENT, placement, {
    preferences: [["Preferences", placement.preferences.map(({ spread }) => `spread=${spread}`)]],
  });
  const generic: Section = ["Generic Resources", reservations.generic.map(printResource)];
  const resources: readonly Section[] = [
    ["Reservations", ordered(fieldLines(RESERVATIONS, reservations, { generic: [generic] }))],
    ["Limits", ordered(fieldLines(LIMITS, limits, { memorySwapBytes: [["Swap", swapText(swapOf(limits))]] }))],
  ];
  return fieldLines(TASK, spec.task, {
    container: [["ContainerSpec", containerSections(container)]],
    limits: [["Resources", resources]],
    // They share a heading with the limits.
    reservations: [],
    restart: [["RestartPolicy", ordered(restartLines)]],
    placement: [["Placement", ordered(placementLines, "constraints preferences platforms affinities strategy")]],
    networks: [["Networks", networks.map(({ target }) => target)]],
  });
}

function containerSections(container: ContainerSpec): readonly Section[] {
  const { healthcheck = HEALTH.empty } = container;
  const { driver: logDriver, options: logOptions } = logConfigOf(container);
  const health = fieldLines(HEALTH, healthcheck, { test: [["Test", healthcheck.test.join(" ")]] });
  const lines = fieldLines(CONTAINER, container, {
    image: [["Image", imageWithDigest(container)]],
    labels: [["Labels", labelTexts(container.labels)]],
    command: [["Command", container.command.join(" ")]],
    args: [["Args", container.args.join(" ")]],
    mounts: [["Mounts", container.mounts.map(mountText)]],
    secrets: [["Secrets", describeFileReferences(container, "secret")]],
    configs: [["Configs", describeFileReferences(container, "config")]],
    seccomp: [["Seccomp", describeSeccomp(container.seccomp)]],
    healthcheck: [["Healthcheck", ordered(health)]],
    logDriver: [["Log driver", [logDriver, ...labelTexts(logOptions)].filter((word) => word !== "").join(" ")]],
  });
  return ordered(
    lines,
    "image command args env dir user hostname stopSignal stopGraceMs logDriver init oomScoreAdj healthcheck",
  );
}

function mountText({ readOnly, source, target, type, volumePerNode, volumeShared }: Mount): string {
  const unnamed = type === Mount_Type.VOLUME ? "volume" : "tmpfs";
  return `${source === "" ? unnamed : source} -> ${target}${readOnly ? " (ro)" : ""}${volumeShared === true ? " (shared)" : ""}${volumePerNode === true ? " (per node)" : ""}`;
}

function swapText(bytes: number | undefined): string {
  if (bytes === undefined) return "";
  return bytes < 0 ? "unlimited" : printBytes(bytes);
}
