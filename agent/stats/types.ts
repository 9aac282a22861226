// Samples of host and container usage. Counters increase until the counted object is recreated, and readers convert
// them to rates.

import type { CgroupUsage } from "../../native/index.ts";
import type { UnixMs } from "../../proto/base/clock.ts";
import type { ContainerView } from "../engine/types.ts";
import type { StatsSample } from "./container/docker-stats.ts";

export interface TaskIdentity {
  readonly id: string;
  /** For example "web.1". */
  readonly name: string;
  readonly serviceId: string;
  readonly serviceName: string;
}

export interface DeviceSample {
  readonly name: string;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

export interface ContainerSample {
  readonly id: string;
  readonly name: string;
  readonly image: string;
  readonly task: TaskIdentity | undefined;
  readonly startedAtMs: UnixMs;
  readonly cpuUs: number;
  /** Excludes reclaimable page cache. */
  readonly workingSetBytes: number;
  /** 0 means unlimited. */
  readonly memoryLimitBytes: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly processes: number;
  readonly devices: readonly DeviceSample[];
}

/** A sample together with the raw data behind it. */
export interface DetailedSample extends ContainerSample {
  readonly view: ContainerView;
  readonly cpuLimit: { readonly quotaUs: number; readonly periodUs: number } | undefined;
  /** Lacks the fields that `readEssentialStats` skips. */
  readonly usage: CgroupUsage;
  readonly interfaces: StatsSample["interfaces"];
}

/** Traffic that arrived at a published port of this node, wherever it was routed. */
export interface PortSample {
  readonly port: number;
  readonly protocol: string;
  /** Both are empty for a standalone container. */
  readonly serviceId: string;
  readonly serviceName: string;
  /** The number of connections opened. */
  readonly connections: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

/** The requests that this node's router received for a service, wherever its tasks run. */
export interface ServiceTraffic {
  readonly name: string;
  readonly requests: number;
  readonly errors: number;
  readonly clientErrors: number;
  /** Not a counter. */
  readonly open: number;
  /** By bucket, as in TrafficSample. */
  readonly latencyCounts: readonly number[];
}

export interface TrafficCounters {
  /** When the router measured them. */
  readonly monotonicMs: number;
  /** By service ID. */
  readonly services: ReadonlyMap<string, ServiceTraffic>;
}

/** The counters after the router's last two measurements. */
export interface RouterSample {
  readonly latest: TrafficCounters;
  readonly previous: TrafficCounters | undefined;
  /** From about RECENT_TRAFFIC_MS before the latest, or the router's first. */
  readonly earlier?: TrafficCounters | undefined;
}

export interface HostSample {
  readonly cpus: number;
  /** Busy time, summed over all CPUs. */
  readonly cpuUs: number;
  readonly memoryBytes: number;
  readonly memoryUsedBytes: number;
  /** For the file system that holds the state directory. */
  readonly diskBytes: number;
  readonly diskUsedBytes: number;
}

export interface NodeSample<Container = ContainerSample> {
  readonly atMs: UnixMs;
  readonly monotonicMs: number;
  readonly host: HostSample;
  /** Running containers only. */
  readonly containers: readonly Container[];
  readonly ports: readonly PortSample[];
  readonly router?: RouterSample | undefined;
}

export interface Sampler<Container = ContainerSample> {
  sample(signal: AbortSignal): Promise<NodeSample<Container>>;
}

export type Span = Readonly<Record<"before" | "after", NodeSample>>;

/** The counters that can still be read after a container has exited. */
export type Run = Pick<ContainerSample, "id" | "startedAtMs" | "task" | "cpuUs" | "readBytes" | "writtenBytes">;
