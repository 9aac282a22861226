// Summarizes each stack, service, volume and node in one row of plain data. Pure.

import { compareText } from "../../../../proto/base/text.ts";
import type { Usage } from "../../../../proto/gen/figures.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import type { VolumeCopy } from "../../../../proto/gen/volumes.ts";
import { hasLeftCluster } from "../../../../proto/model/monitoring/conditions.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { taskRoutesOf } from "../../../../proto/model/routes/routes.ts";
import { taskCounts } from "../../../../proto/model/service/counts.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { DeploymentState, hasEnded } from "../../../../proto/model/service/stack.ts";
import { type SummaryStatus, backupSummaries } from "../../../../proto/model/volume/backup-summary.ts";
import { currentAmong } from "../../../../proto/model/volume/current.ts";
import { protectionState } from "../../../../proto/model/volume/protection.ts";
import { replicaAgeMs } from "../../../../proto/model/volume/replica-health.ts";
import { VOLUME_CONVERSION } from "../../../../proto/model/features.ts";
import { levelOfVersion } from "../../../../proto/model/levels.ts";
import { convertibleMountOf } from "../plain-volumes.ts";
import { latestDeployments } from "../snapshot.ts";
import { type Evidence, lastingServices, stackOf } from "./service-problems.ts";
import { volumeStacks } from "./volume-problems.ts";

/** Per second. "unknown" if a router that may have received requests did not answer, and absent without routes. */
export type Rates = { readonly requests: number; readonly errors: number } | "unknown" | undefined;

export interface Workload {
  readonly name: string;
  /** Jobs are not counted. */
  readonly tasks: { readonly running: number; readonly desired: number };
  readonly urls: readonly string[];
  readonly traffic: Rates;
}

export interface ServiceStatus extends Workload {
  /** Empty outside a stack. */
  readonly stack: string;
  readonly isJob: boolean;
}

export interface StackStatus extends Workload {
  /** The running one. Absent if the leader did not name any. */
  readonly release: { readonly number: number; readonly createdAtMs: number } | undefined;
  readonly isDeploying: boolean;
}

export interface VolumeStatus {
  readonly name: string;
  readonly stacks: readonly string[];
  readonly nodes: readonly string[];
  readonly protection: "one copy" | "replicated" | "protected" | "unprotected" | "failing over";
  readonly backup: SummaryStatus;
  /** 0 if it has no backup. */
  readonly backedUpAtMs: number;
  /** For a plain volume that can be converted: the command after which it keeps snapshots. */
  readonly convertCommand?: string;
}

export interface NodeRoom {
  readonly name: string;
  readonly state: "ready" | "paused" | "drained" | "down" | "unknown";
  /** Absent if the node did not answer. */
  readonly usage: Readonly<Record<"cpus" | "memoryBytes" | "diskBytes", { used: number; total: number }>> | undefined;
}

export function serviceRows({ routing, snapshot, stats }: Evidence): readonly ServiceStatus[] {
  const answered = new Set(stats?.nodes.map(({ node }) => node?.id));
  const isComplete = routing?.routers.every(({ down, nodeId }) => down || answered.has(nodeId)) === true;
  const traffic = new Map(stats?.services.map(({ usage }) => [usage.name, usage.traffic]));
  const sites = Map.groupBy(routing?.sites ?? [], ({ route }) => route.serviceId);
  const rows = lastingServices(snapshot).map((service): ServiceStatus => {
    const { id, spec } = service;
    const { desiredTasks: desired, runningTasks: running } = taskCounts(service, snapshot.tasksOf(id), snapshot.nodes);
    const { errors = 0, requests = 0 } = traffic.get(spec.name) ?? {};
    const rates = isComplete || requests + errors > 0 ? { requests, errors } : "unknown";
    return {
      name: spec.name,
      stack: stackOf(service),
      isJob: isJob(spec),
      tasks: isJob(spec) ? { running: 0, desired: 0 } : { running, desired },
      urls: sites.get(id)?.map(({ url }) => url) ?? [],
      traffic: taskRoutesOf(spec).length === 0 ? undefined : rates,
    };
  });
  return byName(rows);
}

/** Includes stacks without services whose deploy is in progress or has failed. */
export function stackRows(
  { releases = [], snapshot }: Evidence,
  services: readonly ServiceStatus[],
): readonly StackStatus[] {
  const deployments = latestDeployments(snapshot);
  const members = Map.groupBy(services, ({ stack }) => stack);
  const running = new Map(releases.filter(({ isRunning }) => isRunning).map((each) => [each.stack, each]));
  const unfinished = [...deployments.values()].filter(({ state }) => state !== DeploymentState.COMPLETE);
  const names = new Set([...members.keys(), ...unfinished.map(({ stack }) => stack)]);
  names.delete("");
  return [...names].sort(compareText).map((name) => {
    const [own = [], release, deployment] = [members.get(name), running.get(name), deployments.get(name)];
    const rates = own.flatMap(({ traffic }) => traffic ?? []);
    const known = rates.filter((each) => each !== "unknown");
    const total = { requests: sum(known, "requests"), errors: sum(known, "errors") };
    const counts = own.map(({ tasks }) => tasks);
    const isUnknown = known.length < rates.length && total.requests + total.errors === 0;
    return {
      name,
      release: release && { number: release.number, createdAtMs: release.createdAtMs },
      isDeploying: deployment !== undefined && !hasEnded(deployment),
      tasks: { running: sum(counts, "running"), desired: sum(counts, "desired") },
      urls: own.flatMap(({ urls }) => urls),
      traffic: rates.length === 0 ? undefined : isUnknown ? "unknown" : total,
    };
  });
}

/** Leaves out shared storage and host paths, as backups do, and volumes of which only backups remain. */
export function volumeRows({ nowMs, snapshot }: Evidence): readonly VolumeStatus[] {
  const copies = [...snapshot.volumes.values()];
  const records = { copies, states: [...snapshot.backupStates.values()], tests: [...snapshot.restoreTests.values()] };
  const [copiesOf, stacks] = [Map.groupBy(copies, ({ name }) => name), volumeStacks(snapshot)];
  const services = new Map(lastingServices(snapshot).map((service) => [service.spec.name, service]));
  const isConvertible = (own: readonly VolumeCopy[]): boolean =>
    currentAmong(own).some(
      (copy) =>
        isPlainOnCapableNode(copy, snapshot.nodes.get(copy.nodeId)) &&
        copy.homeOf.flatMap((name) => services.get(name) ?? []).some((each) => convertibleMountOf(each, copy.name)),
    );
  return backupSummaries(records, nowMs).flatMap(({ backedUpAtMs, status: backup, volume: name }) => {
    const own = copiesOf.get(name);
    if (own === undefined) return [];
    const nodes = currentAmong(own).map(({ hostname }) => hostname);
    const row = { name, stacks: stacks.get(name) ?? [], nodes, protection: protectionOf(own, nowMs) };
    const convertCommand = isConvertible(own) ? `tsswarm volume convert ${name}` : undefined;
    return { ...row, backup, backedUpAtMs, ...(convertCommand && { convertCommand }) };
  });
}

/** A project's directory is left out, because it mostly holds configuration. */
function isPlainOnCapableNode(copy: VolumeCopy, node: NormalizedNode | undefined): boolean {
  if ((copy.disk?.capacityBytes ?? 0) > 0 || copy.directory !== undefined || copy.missing || !copy.reported)
    return false;
  const { btrfs = false, rsync = false } = node?.description.volumeSupport ?? {};
  const isActive = node !== undefined && !isDown(node) && node.spec.availability === NodeSpec_Availability.ACTIVE;
  return btrfs && rsync && isActive && levelOfVersion(node.description.engineVersion) >= VOLUME_CONVERSION.level;
}

function protectionOf(copies: readonly VolumeCopy[], nowMs: number): VolumeStatus["protection"] {
  const { protection } = copies.find((copy) => copy.protection !== undefined) ?? {};
  if (protection !== undefined) return protectionState(protection);
  return copies.some((copy) => replicaAgeMs(copy, nowMs) !== undefined) ? "replicated" : "one copy";
}

export function nodeRows({ snapshot, stats }: Evidence): readonly NodeRoom[] {
  const usages = new Map(stats?.nodes.map(({ node, usage }) => [node?.id, usage]));
  const rows = [...snapshot.nodes.values()]
    .filter(({ status }) => !hasLeftCluster(status))
    .map((node): NodeRoom => {
      const usage = usages.get(node.id);
      return {
        name: nodeName(node),
        state: nodeState(node, usage),
        usage: usage && {
          cpus: { used: usage.cpus, total: usage.cpusTotal },
          memoryBytes: { used: usage.memoryBytes, total: usage.memoryLimitBytes },
          diskBytes: { used: usage.diskUsedBytes, total: usage.diskBytes },
        },
      };
    });
  return byName(rows);
}

function nodeState(node: NormalizedNode, usage: Usage | undefined): NodeRoom["state"] {
  if (isDown(node)) return "down";
  if (usage === undefined) return "unknown";
  if (node.spec.availability === NodeSpec_Availability.ACTIVE) return "ready";
  return node.spec.availability === NodeSpec_Availability.DRAIN ? "drained" : "paused";
}

function sum<Key extends string>(rows: readonly Readonly<Record<Key, number>>[], key: Key): number {
  return rows.reduce((total, row) => total + row[key], 0);
}

function byName<Row extends { readonly name: string }>(rows: readonly Row[]): readonly Row[] {
  return rows.toSorted((a, b) => compareText(a.name, b.name));
}
