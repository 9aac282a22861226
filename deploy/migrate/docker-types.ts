// The parts of dockerd's responses that a migration reads.

import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { Fields } from "../docker/json/fields.ts";
import type { JsonObject } from "../docker/json/value.ts";

export type Labels = Readonly<Record<string, string>>;

export interface DockerInfo {
  readonly SecurityOptions?: readonly string[] | null;
  readonly Swarm: { readonly NodeID: string; readonly ControlAvailable: boolean; readonly Cluster?: { ID: string } };
}

export interface DockerNode {
  readonly ID: string;
  readonly Spec: { readonly Labels?: Labels; readonly Role: string; readonly Availability: string };
  readonly Description: { readonly Hostname?: string; readonly Engine?: { readonly Labels?: Labels } };
  readonly Status: { readonly State: string; readonly Addr?: string };
}

export interface DockerPort {
  readonly Protocol: string;
  readonly TargetPort: number;
  readonly PublishedPort?: number;
  readonly PublishMode?: string;
}

export interface DockerService {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: JsonObject & { readonly Name: string; readonly Labels?: Labels };
  readonly Endpoint?: { readonly Ports?: readonly DockerPort[] };
}

export interface DockerTask {
  readonly ID: string;
  readonly ServiceID: string;
  readonly NodeID?: string;
  readonly Slot?: number;
  readonly CreatedAt: string;
  readonly DesiredState: string;
  readonly Status: {
    readonly State: string;
    readonly Err?: string;
    readonly ContainerStatus?: { readonly ContainerID?: string };
  };
}

export type DockerNetwork = JsonObject & { readonly Id: string; readonly Name: string };

/** A secret or a config. */
export interface DockerFile {
  readonly ID: string;
  readonly Spec: {
    readonly Name: string;
    readonly Labels?: Labels;
    /** Configs only, in base64. */
    readonly Data?: string;
    readonly Driver?: { readonly Name?: string };
    readonly Templating?: { readonly Name?: string };
  };
}

export interface DockerContainer {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly ImageID: string;
  readonly State: string;
  readonly Labels?: Labels | null;
  readonly Mounts?: readonly { Type: string; Name?: string; Destination: string; RW: boolean }[] | null;
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, unknown>> | null } | null;
}

export interface DockerVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Labels?: Labels | null;
  readonly Options?: Labels | null;
}

export const SERVICE_ID_LABEL = "com.docker.swarm.service.id";
/** Marks the containers that keep Docker's images and volumes from being pruned. Its value is the record's name. */
export const HOLD_LABEL = "tsswarm.hold";
/** Marks a Docker service that a migration has stopped, until its specification is restored. */
export const PARKED_LABEL = "tsswarm.parked";
/** The temporary service that reads secrets. */
export const EXPORT_SERVICE = "tsswarm-secret-export";
/** No node meets it. */
export const NOWHERE = "node.id==parked-by-tsswarm";

/** A service without a stack becomes a stack of its own. */
export function stackOf({ Spec }: DockerService): string {
  return Spec.Labels?.[STACK_LABEL] ?? Spec.Name;
}

export function networkIdsOf({ Spec }: DockerService): readonly string[] {
  const spec = Fields.of(Spec);
  return [...spec.object("TaskTemplate").objects("Networks"), ...spec.objects("Networks")].map((each) =>
    each.string("Target"),
  );
}

/** A task is orphaned when its node is removed, or has been down for a day. */
const ENDED: readonly string[] = ["complete", "shutdown", "failed", "rejected", "orphaned"];

/** Whether the task may have a running container, now or soon. */
export function isLive({ NodeID = "", Status }: DockerTask): boolean {
  return NodeID !== "" && !ENDED.includes(Status.State);
}

export function isWanted({ DesiredState, Status }: DockerTask): boolean {
  return ["running", "ready", "complete"].includes(DesiredState) && !ENDED.includes(Status.State);
}

export function isRunning({ DesiredState, Status }: DockerTask): boolean {
  return DesiredState === "running" && Status.State === "running";
}
