// The views of the node pages.

import type { AttentionItem, NoParams, Status, Stream, TaskRow, View } from "./common.ts";

export interface NodeRow {
  readonly id: string;
  readonly name: string;
  readonly status: Status;
  /** Why the node is not ready. */
  readonly reason: string;
  /** "manager" or "worker". */
  readonly role: string;
  /** "active", "pause" or "drain". */
  readonly availability: string;
  readonly address: string;
  readonly version: string;
  /** Each is "key=value". */
  readonly labels: readonly string[];
  readonly runningTasks: number;
}

export interface Reservation {
  readonly total: number;
  readonly reserved: number;
}

export interface NodeDetails extends NodeRow {
  readonly isDiskNearlyFull: boolean;
  /** 0 unless the node is down. */
  readonly downAtMs: number;
  readonly joinedAtMs: number;
  readonly certExpiresAtMs: number;
  readonly managerAddress: string;
  readonly dataPathAddress: string;
  readonly platform: string;
  readonly kernel: string;
  /** "kernel", "wireguard-go" or "none". Empty if unknown. */
  readonly wireguard: string;
  readonly engineLabels: readonly string[];
  readonly nanoCpus: Reservation;
  readonly memoryBytes: Reservation;
  readonly genericResources: readonly string[];
  /** Tasks that have not exited come first. */
  readonly tasks: readonly TaskRow[];
  readonly omittedTasks: number;
}

export interface Quorum {
  readonly managers: number;
  /** Those that are reachable and can store changes. */
  readonly reachable: number;
  /** Empty if there is none. */
  readonly leader: string;
  /** How many more managers may fail. Negative without a quorum. */
  readonly spare: number;
}

/** What the leader knows about the nodes beyond the stored state. */
export interface NodeHealth {
  readonly quorum: Quorum;
  /** By node ID: "Leader", "Reachable", "Unreachable" or "Locked". */
  readonly managers: Readonly<Record<string, string>>;
  /** By node ID: why a ready node exchanges no overlay traffic. */
  readonly degraded: Readonly<Record<string, string>>;
  readonly attention: readonly AttentionItem[];
}

export function roleText({ id, role }: NodeRow, health: NodeHealth | "unknown" | undefined): string {
  const state = typeof health === "object" ? health.managers[id] : undefined;
  if (state === "Leader" || state === "Unreachable" || state === "Locked") return `Manager, ${state.toLowerCase()}`;
  return role === "manager" ? "Manager" : "Worker";
}

export interface NodeVolumes {
  readonly volumes: readonly { readonly name: string; readonly status: string; readonly users: readonly string[] }[];
  readonly omitted: number;
}

export interface NodeFailure {
  /** The worst first. */
  readonly impacts: readonly {
    readonly status: Status;
    readonly subject: string;
    readonly detail: string;
    readonly remedy: string;
  }[];
  readonly omitted: number;
}

export interface NodeStreams {
  readonly nodeFailure: Stream<{ readonly id: string }, NodeFailure>;
}

export interface NodeViews {
  readonly nodes: View<NoParams, readonly NodeRow[]>;
  readonly node: View<{ readonly id: string }, NodeDetails>;
  readonly nodeHealth: View<NoParams, NodeHealth>;
  readonly nodeVolumes: View<{ readonly id: string }, NodeVolumes>;
}
