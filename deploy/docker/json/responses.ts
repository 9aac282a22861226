// The responses of Docker's Engine API that the CLI reads, with the fields that it depends on. The daemon's routes and the CLI's client
// are both checked against these types, so a route cannot drop or change such a field unnoticed.

import type { WarningText } from "../../../proto/base/warning.ts";
import type { JsonObject } from "./value.ts";
import type { ListedNetwork } from "./network.ts";

/** Routes whose handlers are checked against this table (`Routes`). For a stream, the type is that of one line. */
export interface CheckedResponses {
  "GET /info": JsonObject;
  "GET /system/df": { readonly BuildCache?: readonly BuildCacheRecord[] | null };
  "POST /build/prune": { readonly CachesDeleted: readonly string[] | null; readonly SpaceReclaimed: number };
  "POST /commit": Created;
  "POST /containers/create": Created & Warned;
  "POST /containers/prune": { readonly ContainersDeleted: readonly string[] | null; readonly SpaceReclaimed: number };
  "GET /containers/{ref}/json": ContainerDetails;
  "GET /containers/{ref}/stats": ContainerStats;
  "GET /containers/{ref}/top": {
    readonly Titles: readonly string[];
    readonly Processes: readonly (readonly string[])[];
  };
  "POST /containers/{ref}/update": Warned;
  "POST /containers/{ref}/wait": {
    readonly StatusCode: number;
    readonly Error?: { readonly Message: string } | null | undefined;
  };
  "POST /containers/{ref}/exec": Created;
  "GET /exec/{ref}/json": { readonly ExitCode: number | null };
  "GET /networks": readonly ListedNetwork[];
  "GET /networks/{ref}": ListedNetwork & JsonObject;
  "POST /networks/create": Created & { readonly Warning?: WarningText | "" };
  "POST /networks/prune": { readonly NetworksDeleted: readonly string[] | null };
}

/** Adds the routes that serialize their JSON piece by piece. Their handlers build each piece with the type named here. */
export interface Responses extends CheckedResponses {
  "GET /containers/json": readonly ContainerSummary[];
  "GET /containers/{ref}/changes": readonly ChangedPath[] | null;
  /** It has a body only with `tsswarm-form`, and only if there are warnings. */
  "POST /containers/{ref}/start": Warned;
  "GET /events":
    | EventMessage
    | { readonly Warning: WarningText; readonly Reason?: string }
    | { readonly Error: string };
  "POST /images/create": ProgressMessage;
}

interface Created {
  readonly Id: string;
}

interface Warned {
  readonly Warnings: readonly WarningText[] | null;
}

export interface ContainerSummary {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly Image: string;
  readonly Command: string;
  readonly Created: number;
  readonly State: string;
  readonly Status: string;
  readonly Ports: readonly ListedPort[];
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts: readonly { readonly Name?: string; readonly Source: string; readonly Driver?: string }[];
  readonly NetworkSettings: { readonly Networks: object };
  readonly SizeRw?: number;
  readonly SizeRootFs?: number;
}

export interface ListedPort {
  readonly IP?: string;
  readonly PrivatePort: number;
  readonly PublicPort?: number;
  readonly Type: string;
}

export interface ContainerDetails {
  readonly Id: string;
  readonly Name: string;
  readonly State: { readonly Running: boolean; readonly Paused: boolean; readonly Restarting: boolean };
  readonly Config: {
    readonly Tty: boolean;
    readonly OpenStdin: boolean;
    readonly Labels?: Readonly<Record<string, string>> | null;
  };
  readonly HostConfig: { readonly AutoRemove: boolean };
  readonly NetworkSettings: {
    readonly Ports: Readonly<
      Record<string, readonly { readonly HostIp: string; readonly HostPort: string }[] | null>
    > | null;
  };
}

export interface ContainerStats {
  readonly id: string;
  readonly name: string;
  readonly read: string;
  readonly cpu_stats: { readonly cpu_usage: { readonly total_usage: number } };
  readonly memory_stats: {
    readonly usage?: number;
    readonly limit?: number;
    readonly stats?: Readonly<Record<string, number>>;
  };
  readonly networks?: Readonly<Record<string, { readonly rx_bytes: number; readonly tx_bytes: number }>> | undefined;
  readonly blkio_stats: {
    readonly io_service_bytes_recursive: readonly { readonly op: string; readonly value: number }[] | null;
  };
  readonly pids_stats: { readonly current?: number; readonly limit?: number | undefined };
}

export interface ChangedPath {
  readonly Path: string;
  /** 0 is changed, 1 added, 2 deleted. */
  readonly Kind: number;
}

/** Sent in the header X-Docker-Container-Path-Stat. */
export interface PathStat {
  readonly name: string;
  readonly size: number;
  /** Go's fs.FileMode. */
  readonly mode: number;
  readonly mtime: string;
  readonly linkTarget: string;
}

export type BuildCacheRecord = Readonly<
  Record<"ID" | "Type" | "Description" | "CreatedAt" | "LastUsedAt", string> &
    Record<"InUse" | "Shared", boolean> &
    Record<"Size" | "UsageCount", number>
>;

export interface EventMessage {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> | null };
  readonly timeNano: number;
}

export interface ProgressMessage {
  readonly status?: string;
  readonly error?: string;
}
