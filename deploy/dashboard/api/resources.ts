// The views of networks, secrets and configs.

import type { NoParams, Stream, TaskRow, View } from "./common.ts";
import type { ConfigContent, FileNoun } from "./files.ts";

export interface NetworkRow {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
  /** Such as "ingress" or "internal". */
  readonly traits: readonly string[];
  readonly subnets: readonly string[];
  readonly services: readonly string[];
}

export interface PortRow {
  readonly service: string;
  /** "8080/tcp", or "any/tcp" if each node chooses. */
  readonly published: string;
  readonly target: number;
  readonly isIngress: boolean;
}

export interface NetworkService {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly aliases: readonly string[];
}

/** What only the managers know, and only about the present. */
export interface NetworkUsage {
  readonly subnets: readonly { readonly subnet: string; readonly used: number; readonly total: number }[];
  readonly containers: readonly (Pick<TaskRow, "id" | "name" | "node" | "nodeId"> & Addressed)[];
  readonly warnings: readonly string[];
}

interface Addressed {
  readonly addresses: readonly string[];
}

export interface NetworkDetail extends Omit<NetworkRow, "services"> {
  readonly gateways: readonly string[];
  /** Both are 0 if unset. */
  readonly mtu: number;
  readonly vni: number;
  readonly createdAtMs: number;
  readonly labels: readonly string[];
  readonly options: readonly string[];
  readonly services: readonly NetworkService[];
  readonly tasks: readonly (TaskRow & Addressed)[];
  readonly tasksOmitted: number;
  readonly usage: NetworkUsage;
}

/** "unreported" is a path that may have been probed, but whose result the manager left out. */
export type PathKind =
  | "self"
  | "ok"
  | "lost"
  | "no-vxlan"
  | "no-udp"
  | "no-reply"
  | "small-mtu"
  | "problem"
  | "unprobed"
  | "unreported";

export interface MatrixRow {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  /** Why the node did not take part. Empty if it did. */
  readonly absence: string;
  /** The paths from this node, in the order of the rows. `detail` has the round-trip time and the MTU. */
  readonly cells: readonly { readonly kind: PathKind; readonly detail: string }[];
}

export interface DoctorReport {
  readonly verdict: string;
  readonly findings: readonly { readonly isProblem: boolean; readonly text: string }[];
  readonly rows: readonly MatrixRow[];
  readonly notes: readonly string[];
}

export interface FileUse {
  readonly service: string;
  readonly target: string;
  readonly version: number;
  /** The service has moved on, but its update is not finished. */
  readonly isOutdated: boolean;
}

export interface FileRow {
  readonly id: string;
  readonly kind: FileNoun;
  /** Empty outside a stack. */
  readonly stack: string;
  readonly name: string;
  readonly version: number;
  readonly updatedAtMs: number;
  readonly labels: readonly string[];
  readonly uses: readonly FileUse[];
}

export interface FileVersionRow {
  readonly number: number;
  readonly createdAtMs: number;
}

export interface ResourceViews {
  readonly networks: View<NoParams, { readonly networks: readonly NetworkRow[]; readonly ports: readonly PortRow[] }>;
  readonly network: View<{ readonly name: string }, NetworkDetail>;
  readonly files: View<NoParams, readonly FileRow[]>;
  readonly configContent: View<{ readonly id: string }, ConfigContent>;
  readonly fileVersions: View<{ readonly id: string }, readonly FileVersionRow[]>;
}

/** It has one item, and is not a view because it loads the nodes and must run only on request. */
export interface ResourceStreams {
  readonly networkDoctor: Stream<NoParams, DoctorReport>;
}
