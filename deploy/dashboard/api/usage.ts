// The views of resource usage. History does not hold stats, so these are live views that take a past time as `at`.

import type { View } from "./common.ts";

export type Share = readonly [used: number, total: number];

export interface NodeUsage {
  readonly cpus: Share;
  readonly memoryBytes: Share;
  readonly diskBytes: Share;
}

export interface ClusterUsage {
  /** By node ID. A node that did not respond is absent. */
  readonly nodes: Readonly<Record<string, NodeUsage>>;
  /** The sum of those nodes. Absent if there are none. */
  readonly total?: NodeUsage | undefined;
}

/** For a node, `cpus` is the share of all its CPUs. I/O is in bytes per second. A limit of 0 means unlimited. */
export type UsageField =
  | "tasks"
  | "cpus"
  | "memoryBytes"
  | "memoryLimitBytes"
  | "received"
  | "sent"
  | "read"
  | "written";
/** Only a service with routes has these, and without requests only the first. `errorShare` is a fraction. */
export type TrafficField = "requests" | "errorShare" | "p50Ms" | "p95Ms";
export type Sample = Readonly<Record<UsageField | "atMs", number> & Partial<Record<TrafficField, number>>>;

export interface UsageHistory {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly stepMs: number;
  /** Averages, each at the middle of its step. Steps without stats are absent. */
  readonly samples: readonly Sample[];
  readonly warnings: readonly string[];
}

export interface DeployMark {
  readonly atMs: number;
  readonly revision: number;
  readonly action: string;
  readonly author: string;
}

/** A service's name or a node's ID. The other is empty. */
export type UsageSubject = Readonly<Record<"service" | "node", string>>;
export type UsageRange = "1h" | "6h" | "24h" | "7d";

export interface UsageViews {
  readonly clusterUsage: View<{ readonly at: string }, ClusterUsage>;
  readonly usageHistory: View<UsageSubject & { readonly range: string; readonly at: string }, UsageHistory>;
  readonly currentUsage: View<UsageSubject, { readonly sample?: Sample | undefined }>;
  readonly deployMarks: View<{ readonly service: string }, readonly DeployMark[]>;
}
