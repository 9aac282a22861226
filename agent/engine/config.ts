// Normalizes a container's configuration, merges in the image's as Docker does, and validates it.

import { existsSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { invalid } from "../../proto/base/errors.ts";
import { signalNumber } from "../../proto/base/signals.ts";
import {
  type ContainerConfig,
  MachineOptions,
  RestartRule,
  RestartRule_Condition,
} from "../../proto/gen/containers.ts";
import { ContainerSpec, Resources } from "../../proto/gen/specs.ts";
import { REDIS_DRIVER, logLimits } from "../../proto/model/task/log-driver.ts";
import type { ImageConfig } from "../container/spec/process.ts";
import type { NormalizedConfig } from "./types.ts";
import {
  type LimitKind,
  type LimitValues,
  enforcementAdvice,
  limitKindsIn,
  limitValuesOf,
  whyUnenforced,
} from "../../proto/base/limit-kinds.ts";
import { BYPASS_FIREWALL_LABEL } from "../../proto/model/network/firewall.ts";
import { METADATA_LABEL } from "../../proto/model/network/metadata.ts";

export function normalizeConfig(config: ContainerConfig): NormalizedConfig {
  const { container = ContainerSpec.create(), limits = Resources.create() } = config;
  const { options = MachineOptions.create(), restart = RestartRule.create() } = config;
  return { ...config, container, limits, options, restart };
}

/** The container's settings win. Setting an entrypoint also clears the image's command. */
export function withImage(spec: ContainerSpec, image: ImageConfig): ContainerSpec {
  const hasCommand = spec.command.length > 0;
  const command = hasCommand ? spec.command : (image.Entrypoint ?? []);
  const set = new Set(spec.env.map(variableOf));
  // Tools that recreate a container pass its labels back as their own.
  const { [METADATA_LABEL]: _allowed, [BYPASS_FIREWALL_LABEL]: _bypasses, ...labels } = image.Labels ?? {};
  return {
    ...spec,
    command: command.length === 1 && command[0] === "" ? [] : command,
    args: hasCommand || spec.args.length > 0 ? spec.args : (image.Cmd ?? []),
    env: [...spec.env, ...(image.Env ?? []).filter((entry) => !set.has(variableOf(entry)))],
    user: spec.user || (image.User ?? ""),
    dir: spec.dir || (image.WorkingDir ?? ""),
    stopSignal: spec.stopSignal || (image.StopSignal ?? ""),
    labels: { ...labels, ...spec.labels },
  };
}

/** Validates a merged configuration. Throws InvalidArgument. */
export function checkConfig({ autoRemove, container, limits, options, restart }: NormalizedConfig): void {
  const { args, command, stopSignal } = container;
  if (command.length + args.length === 0) throw invalid("no command specified");
  if (stopSignal !== "" && signalNumber(stopSignal) === undefined) throw invalid(`invalid signal: ${stopSignal}`);
  if (autoRemove && restart.condition !== RestartRule_Condition.NO)
    throw invalid("can't create 'AutoRemove' container with restart policy");
  if (container.logDriver === REDIS_DRIVER)
    throw invalid("log driver redis is only supported for services: use another one, such as json-file");
  logLimits(container);
  checkCpus(limits);
  checkCpuset(options);
}

/** Checks the ends of each range, if the kernel lists its CPUs and memory nodes. */
function checkCpuset(options: MachineOptions): void {
  for (const [list, kind, noun] of [
    [options.cpus, "cpu", "CPUs"],
    [options.memoryNodes, "node", "memory nodes"],
  ] as const) {
    const has = (number: string): boolean => existsSync(`/sys/devices/system/${kind}/${kind}${Number(number)}`);
    if (list !== "" && has("0") && !list.split(/[,-]/).every(has))
      throw invalid(`Requested ${noun} are not available - requested ${list}`);
  }
}

/** Throws InvalidArgument. */
export function checkCpus({ nanoCpus }: Resources): void {
  if (nanoCpus <= availableParallelism() * 1e9) return;
  // The daemon may be restricted to fewer CPUs than its containers.
  const count = cpus().length;
  if (nanoCpus > count * 1e9)
    throw invalid(`range of CPUs is from 0.01 to ${count}.00, as there are only ${count} CPUs available`);
}

export interface KernelSupport {
  /** The limits that the kernel cannot enforce. */
  readonly missingLimits?: (() => readonly LimitKind[]) | undefined;
  readonly isCgroupV2?: boolean | undefined;
}

/** Throws InvalidArgument for a limit that the kernel cannot enforce, unless the container already has it with that value. */
export function checkEnforced(
  { after, before }: { readonly after: NormalizedConfig; readonly before?: NormalizedConfig },
  { isCgroupV2 = false, missingLimits }: KernelSupport,
): void {
  if (isCgroupV2 && after.options.oomKillDisable && before?.options.oomKillDisable !== true)
    throw invalid("the OOM killer cannot be disabled on cgroup v2: remove --oom-kill-disable, or use --oom-score-adj");
  const missing = missingLimits?.() ?? [];
  const ofOptions = ({ options }: NormalizedConfig): LimitValues => ({
    memory: options.memoryReservationBytes,
    cpu: options.cpuShares + options.cpuQuotaUs + options.cpuPeriodUs,
    cpuset: options.cpus.length + options.memoryNodes.length,
  });
  const kind = [({ limits }: NormalizedConfig): LimitValues => limitValuesOf(limits), ofOptions]
    .flatMap((valuesOf) => limitKindsIn(valuesOf(after), { except: before && valuesOf(before) }))
    .find((each) => missing.includes(each));
  if (kind !== undefined)
    throw invalid(
      `the ${kind} limit cannot be enforced, because ${whyUnenforced(kind)}: ${enforcementAdvice(kind, "this host")}, or remove the limit`,
    );
}

/** Returns the reference in a "container:<ref>" mode, or undefined for any other mode. */
export function peerOf(mode: string): string | undefined {
  return /^container:(.*)$/s.exec(mode)?.[1];
}

function variableOf(entry: string): string | undefined {
  return entry.split("=", 1)[0];
}
