// Computes usage rates between two samples.

import { type Figures, type Traffic, Usage } from "../../../proto/gen/figures.ts";
import { totalUsage, sumsByName } from "../../../proto/model/monitoring/stats.ts";
import { hasTraffic } from "../../../proto/model/monitoring/traffic.ts";
import type { ContainerSample, NodeSample, PortSample, Run, Span, TrafficCounters } from "../types.ts";

const US_A_SECOND = 1_000_000;

/** The router measures every second. Counters that are older than this have stood still. */
const FRESH_MS = 3_000;

interface RateSpan extends Span {
  /** Traffic is counted from these instead of `before`. */
  readonly trafficSince?: TrafficCounters | undefined;
}

/** `tasksOf` names the services whose tasks are listed individually. */
export function statsBetween(span: RateSpan, ended: readonly Run[], tasksOf: readonly string[] = []): Figures {
  const { after, before } = span;
  const seconds = (after.monotonicMs - before.monotonicMs) / 1_000;
  // A counter that decreased was reset.
  const rate = (now: number, was = 0): number => (now < was ? now : now - was) / seconds;
  const earlier = new Map(before.containers.map((container) => [runKey(container), container]));
  // A container that started before this span but was not sampled yet has no baseline, so its earlier usage is not
  // counted.
  const baseOf = <T extends Run>(now: T): T | ContainerSample | undefined =>
    earlier.get(runKey(now)) ?? (now.startedAtMs < before.atMs ? now : undefined);
  const usedBy = (now: Run): Usage => {
    const was = baseOf(now);
    return Usage.create({
      name: now.task?.serviceName ?? "",
      cpus: rate(now.cpuUs, was?.cpuUs) / US_A_SECOND,
      read: rate(now.readBytes, was?.readBytes),
      written: rate(now.writtenBytes, was?.writtenBytes),
    });
  };
  const containers = after.containers.map((now) => {
    const was = baseOf(now);
    const traffic = (direction: "receivedBytes" | "sentBytes"): number =>
      now.devices.reduce(
        (sum, each) => sum + rate(each[direction], was?.devices.find(({ name }) => name === each.name)?.[direction]),
        0,
      );
    const usage = {
      ...usedBy(now),
      tasks: now.task === undefined ? 0 : 1,
      memoryBytes: now.workingSetBytes,
      memoryLimitBytes: now.memoryLimitBytes,
      received: traffic("receivedBytes"),
      sent: traffic("sentBytes"),
    };
    return { usage, name: now.task?.name ?? "" };
  });
  const counted = new Map(before.ports.map((port) => [portKey(port), port.connections]));
  const ports = after.ports
    .map((port) =>
      Usage.create({ name: port.serviceName, connections: rate(port.connections, counted.get(portKey(port))) }),
    )
    .filter(({ connections }) => connections > 0);
  const all = [...containers.map(({ usage }) => usage), ...ended.map(usedBy), ...ports, ...trafficBetween(span)];
  const { host } = after;
  return {
    atMs: before.atMs,
    count: 1,
    node: {
      ...totalUsage(all),
      cpus: Math.min(host.cpus, Math.max(0, host.cpuUs - before.host.cpuUs) / seconds / US_A_SECOND),
      cpusTotal: host.cpus,
      memoryBytes: host.memoryUsedBytes,
      memoryLimitBytes: host.memoryBytes,
      diskUsedBytes: host.diskUsedBytes,
      diskBytes: host.diskBytes,
    },
    services: sumsByName(all).filter(({ name }) => name !== ""),
    tasks: containers
      .filter(({ usage }) => tasksOf.includes(usage.name))
      .map(({ usage, name }) => ({ ...usage, name })),
  };
}

function runKey({ id, startedAtMs }: Run): string {
  return `${id} ${startedAtMs}`;
}

/** Omits the service, which is unknown for the port of a task that has not been adopted yet. */
function portKey({ port, protocol }: PortSample): string {
  return `${port}/${protocol}`;
}

/**
 * Computes each routed service's request rates between two samples of the node. Omits idle services, which would take
 * the place of others in a stored minute.
 */
function trafficBetween(span: RateSpan): readonly Usage[] {
  const now = countersAt(span.after);
  let was = span.trafficSince ?? countersAt(span.before);
  // A short span can fall between two measurements.
  if (now.monotonicMs === was.monotonicMs) was = span.after.router?.previous ?? was;
  const seconds = (now.monotonicMs - was.monotonicMs) / 1_000;
  if (seconds <= 0) return [];
  return [...now.services].flatMap(([id, { errors, latencyCounts, name, requests }]) => {
    const earlier = was.services.get(id);
    // Counters that decreased were reset.
    const base = earlier !== undefined && earlier.requests <= requests ? earlier : undefined;
    const rate = (count: number, before = 0): number => Math.max(0, count - before) / seconds;
    const traffic: Traffic = {
      requests: rate(requests, base?.requests),
      errors: rate(errors, base?.errors),
      latencies: latencyCounts.map((count, bucket) => rate(count, base?.latencyCounts[bucket])),
    };
    return hasTraffic(traffic) ? Usage.create({ name, traffic }) : [];
  });
}

/** Counters advance in steps, so dividing by the time between the node's samples would make short spans erratic. */
function countersAt({ monotonicMs, router }: NodeSample): TrafficCounters {
  if (router !== undefined && monotonicMs - router.latest.monotonicMs <= FRESH_MS) return router.latest;
  return { monotonicMs, services: router?.latest.services ?? new Map() };
}
