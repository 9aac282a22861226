// What a container is made of, as its controller sees it: the runtime, the images and the network of this node, and where
// things lie. The rooms beside this one and native bring the real ones; tests bring scripted ones.

import type { ContainerRuntime, RuntimeSpec } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { LocalVolumes } from "../volume/local.ts";
import type { WantedImage } from "../image/provide.ts";
import type { ContainerWires, NetworkRequest, Reservation } from "../network/request.ts";
import type { ContainerRequest } from "./request.ts";
import type { ImageConfig } from "./spec-process.ts";

export interface ContainerParts {
  readonly runtime: ContainerRuntime;
  readonly images: ContainerImages;
  readonly network: ContainerNetwork;
  readonly volumes: ContainerVolumes;
  /** `<state>/containers`. */
  readonly dir: string;
  /** Short folder of the shims' sockets. */
  readonly runDir: string;
  /** Absolute below every cgroup hierarchy: "/tsswarm". */
  readonly cgroupParent: string;
  /** Writes the container's files (hosts, resolv.conf, hostname) and says how it is to run. */
  readonly compose: (request: ComposeRequest) => Promise<RuntimeSpec>;
  /** For a last look at its control group. */
  readonly onExit?: (id: string) => void;
  /** What this machine is called. */
  readonly hostname: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The addresses and host ports of containers on this node. */
export interface ContainerNetwork {
  /** Chooses the address and the host ports, which stay taken until `detach`. Throws when a port is taken. */
  reserve(
    request: { readonly containerId: string; readonly network: NetworkRequest },
    signal: AbortSignal,
  ): Promise<Reservation>;
  /** Wires the namespace of process `pid` up. */
  attach(request: ContainerWires, signal: AbortSignal): Promise<void>;
  /** The same for a container that an earlier daemon wired up: what follows the cluster is taken up again. */
  resume(request: ContainerWires, signal: AbortSignal): Promise<void>;
  /** Lets no new traffic come to it; settles when what was under way is through. At once where nothing leads there. Idempotent. */
  withdraw(containerId: string, signal: AbortSignal): Promise<void>;
  /** Takes wires and reservation away. Idempotent. */
  detach(containerId: string, signal: AbortSignal): Promise<void>;
  /** Takes away what belongs to none of these containers. */
  reconcile(containerIds: ReadonlySet<string>, signal: AbortSignal): Promise<void>;
}

export type ContainerVolumes = Pick<LocalVolumes, "optionsOf" | "hold" | "release" | "forget" | "reconcile">;

export interface ContainerImages {
  /**
   * The image of a container, which is fetched when this node has not got it: that takes as long as bytes come. `say` hears how far it is.
   * Rejects in the words of whoever refused it, with "Unavailable" where another try may do.
   */
  provide(wanted: WantedImage, say: (message: string) => void, signal: AbortSignal): Promise<ContainerImage>;
}

export interface ContainerImage {
  /** "sha256:<hex>". */
  readonly id: string;
  /** Its configuration document; the inner one says how it wants to be run. */
  readonly config: { readonly config?: ImageConfig | undefined };
  /** Read-only folders, topmost first. */
  readonly layers: readonly string[];
}

export interface ComposeRequest {
  /** It has this machine's network namespace. */
  readonly onHostNetwork: boolean;
  /** It has a DNS server of its own. */
  readonly hasNames: boolean;
  readonly request: ContainerRequest;
  readonly image: ContainerImage;
  readonly cgroupParent: string;
  readonly hostname: string;
  /** The container's folder. */
  readonly dir: string;
  /** CIDR form. */
  readonly addresses: readonly string[];
}
