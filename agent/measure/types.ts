// One look at what this machine and its containers use. Counters rise until what they count is made anew; readers make rates of them.

import type { CgroupUsage } from "../../native/index.ts";
import type { UnixMs } from "../../proto/base/clock.ts";
import type { ContainerView } from "../engine/types.ts";
import type { StatsSample } from "../engine/usage/stats.ts";

export interface TaskIdentity {
  readonly id: string;
  /** "web.1" */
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
  /** Without the page cache that the kernel can take back. */
  readonly workingSetBytes: number;
  /** 0: none. */
  readonly memoryLimitBytes: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly processes: number;
  readonly devices: readonly DeviceSample[];
}

/** With all that it was made from. */
export interface DetailedSample extends ContainerSample {
  readonly view: ContainerView;
  readonly cpuLimit: { readonly quotaUs: number; readonly periodUs: number } | undefined;
  /** Without what `readBriefly` leaves out. */
  readonly usage: CgroupUsage;
  readonly interfaces: StatsSample["interfaces"];
}

/** What came in at a published port of this node, wherever it was led. */
export interface PortSample {
  readonly port: number;
  readonly protocol: string;
  /** Both empty for a container that is no task. */
  readonly serviceId: string;
  readonly serviceName: string;
  /** Begun. */
  readonly connections: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

export interface MachineSample {
  readonly cpus: number;
  /** Busy, of all CPUs together. */
  readonly cpuUs: number;
  readonly memoryBytes: number;
  readonly memoryUsedBytes: number;
  /** Of the file system that the state folder is on. */
  readonly diskBytes: number;
  readonly diskUsedBytes: number;
}

export interface NodeSample<Container = ContainerSample> {
  readonly atMs: UnixMs;
  readonly monotonicMs: number;
  readonly machine: MachineSample;
  /** Those that run. */
  readonly containers: readonly Container[];
  readonly ports: readonly PortSample[];
}

export interface Sampler<Container = ContainerSample> {
  sample(signal: AbortSignal): Promise<NodeSample<Container>>;
}

export type Span = Readonly<Record<"before" | "after", NodeSample>>;

/** What can still be read of a container that has ended. */
export type Run = Pick<ContainerSample, "id" | "startedAtMs" | "task" | "cpuUs" | "readBytes" | "writtenBytes">;
