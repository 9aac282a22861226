// The dependencies of a container: this node's runtime, images, network, volumes and paths. Tests substitute fakes.

import type { ContainerRuntime, RuntimeSpec, SizeLimits, StorageDriver } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { ReportProgress } from "../../proto/model/task/status.ts";
import type { VolumeLeases } from "../volume/lease/leases.ts";
import type { LocalVolumes } from "../volume/local.ts";
import type { RequestedImage } from "../image/provide.ts";
import type { NetworkAttachRequest, NetworkRequest, Reservation } from "../network/request.ts";
import type { DockerPaths } from "./docker-paths.ts";
import type { ContainerLogs } from "./logs/logs.ts";
import type { ContainerRequest } from "./request.ts";
import type { ImageConfig } from "./spec/process.ts";
import type { UserNamespaces } from "./userns/node.ts";

export interface ContainerDeps {
  readonly runtime: ContainerRuntime;
  /** Defaults to overlay2. */
  readonly storage?: StorageDriver | undefined;
  /** Needed only for containers with a size limit. */
  readonly sizeLimits?: SizeLimits;
  /** The daemon's --storage-opt. */
  readonly defaultStorageOptions?: Readonly<Record<string, string>>;
  readonly images: ContainerImages;
  readonly network: ContainerNetwork;
  readonly volumes: ContainerVolumes;
  /** Needed only for volumes with automatic failover. */
  readonly leases?: Pick<VolumeLeases, "admit" | "release">;
  readonly logs: Pick<ContainerLogs, "prepare" | "pathOf" | "dirOf" | "ended" | "remove">;
  /** What binds of Docker's directories get. Defaults to the directories next to `dir`. */
  readonly dockerPaths?: DockerPaths | undefined;
  /** By default, only containers that ask for a user namespace get one, with the built-in range. */
  readonly userns?: UserNamespaces;
  /** `<state>/containers`. */
  readonly dir: string;
  /** The directory of the shim sockets. Its path must be short. */
  readonly runDir: string;
  /** An absolute path within every cgroup hierarchy, such as "/tsswarm". */
  readonly cgroupParent: string;
  /** Writes the container's hosts, resolv.conf and hostname, and returns the runtime spec. */
  readonly compose: (request: PrepareRequest) => Promise<RuntimeSpec>;
  /** The last opportunity to read the container's cgroup. */
  readonly onExit?: (id: string) => void;
  /** The host's name. */
  readonly hostname: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Manages the addresses and host ports of containers on this node. */
export interface ContainerNetwork {
  /** Allocates the address and host ports, which stay reserved until `detach`. Throws if a port is in use. */
  reserve(
    request: { readonly containerId: string; readonly network: NetworkRequest },
    signal: AbortSignal,
  ): Promise<Reservation>;
  /** Connects the network namespace of process `pid`. */
  attach(request: NetworkAttachRequest, signal: AbortSignal): Promise<void>;
  /** Like `attach`, for a container that an earlier daemon connected. Resumes tracking cluster changes for it. */
  resume(request: NetworkAttachRequest, signal: AbortSignal): Promise<void>;
  /**
   * Stops routing new traffic to the container and resolves when in-flight traffic has drained, or immediately if
   * nothing routes to it. Idempotent.
   */
  withdraw(containerId: string, signal: AbortSignal): Promise<void>;
  /** Removes the interfaces and the reservation. Idempotent. */
  detach(containerId: string, signal: AbortSignal): Promise<void>;
  /** Removes network state that belongs to none of these containers. */
  reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void>;
}

export type { Loan } from "../volume/scratch/loans.ts";

export type ContainerVolumes = Pick<
  LocalVolumes,
  | "driverOf"
  | "needsSeed"
  | "optionsOf"
  | "hold"
  | "keepAnonymous"
  | "keepCopy"
  | "release"
  | "forget"
  | "reconcile"
  | "scratch"
>;

export interface ContainerImages {
  /**
   * Returns a container's image, pulling it if needed. There is no timeout while data keeps arriving. `report` receives
   * progress. Rejects with the source's own message, and with code Unavailable if a retry may succeed.
   */
  provide(wanted: RequestedImage, report: ReportProgress, signal: AbortSignal): Promise<ContainerImage>;
}

export interface ContainerImage {
  /** "sha256:<hex>". */
  readonly id: string;
  /** The image's config document. Its inner `config` holds the run settings. */
  readonly config: { readonly config?: ImageConfig | undefined };
  /** Read-only directories, topmost first. */
  readonly layers: readonly string[];
  /** As in ContainerStatus. */
  readonly pulledDigest?: string;
  /** For a container's own image: the images of its image mounts, in their order. */
  readonly mounted?: readonly ContainerImage[];
  /** For a container's own image: the seeds of the volumes that it creates, by digest. */
  readonly seeds?: ReadonlyMap<string, ContainerImage>;
}

export interface PrepareRequest {
  /** Whether the container uses the host's network namespace. */
  readonly onHostNetwork: boolean;
  /** Whether the container has an embedded DNS server. */
  readonly hasNames: boolean;
  readonly request: ContainerRequest;
  readonly image: ContainerImage;
  readonly cgroupParent: string;
  readonly hostname: string;
  /** The container's directory. */
  readonly dir: string;
  /** In CIDR notation. */
  readonly addresses: readonly string[];
}
