// What the engine is asked to make, by whoever owns the container: a task's adapter, a person, a build.

import type { MachineOptions } from "../../proto/gen/containers.ts";
import type { ContainerSpec, Resources } from "../../proto/gen/specs.ts";
import type { NetworkRequest } from "../network/request.ts";

export interface ContainerRequest {
  /** [0-9a-f]{64} */
  readonly id: string;
  /** As people know it, for sentences. */
  readonly title: string;
  /** Its templates are filled in. */
  readonly spec: ContainerSpec;
  readonly limits: Resources;
  readonly options: MachineOptions;
  /** For its program, where neither the spec nor the image sets them. */
  readonly variables: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly network: NetworkRequest;
  /** Volumes that hold its data already: it is refused rather than given new ones. */
  readonly requiredVolumes?: readonly string[] | undefined;
  /** A bind of Docker's socket gets the one that the machine has at that path, if any, and not this daemon's. */
  readonly prefersMachineDocker?: boolean;
  /** Its writable layer is used again after a restart of the machine. */
  readonly isLasting?: boolean;
  /** It only shows that it can be made. It never counts as made, so it is not listed, adopted or started. */
  readonly isTrial?: boolean;
  /** Of its terminal at first. */
  readonly size?: { readonly columns: number; readonly rows: number } | undefined;
  /** The running containers whose namespaces it has. */
  readonly joins?: { readonly [Namespace in "network" | "pid" | "ipc"]?: Neighbour | undefined };
}

export interface Neighbour {
  /** Of its first process. */
  readonly pid: number;
  /** Its folder. */
  readonly dir: string;
}
