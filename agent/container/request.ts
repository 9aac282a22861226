// A request to create a container for a task, a user or a build.

import type { IdMap } from "../../native/index.ts";
import type { MachineOptions } from "../../proto/gen/containers.ts";
import type { ContainerSpec, Resources } from "../../proto/gen/specs.ts";
import type { NetworkRequest } from "../network/request.ts";
import type { ExpectedPaths } from "../volume/host-storage.ts";
import type { Renewal } from "../volume/types.ts";

export interface ContainerRequest {
  /** [0-9a-f]{64} */
  readonly id: string;
  /** The name used in messages. */
  readonly title: string;
  /** How its log names it. Defaults to the title and the spec's labels. */
  readonly logged?: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  /** With templates already expanded. */
  readonly spec: ContainerSpec;
  readonly limits: Resources;
  readonly options: MachineOptions;
  /** Environment variables that apply unless the spec or the image sets them. */
  readonly variables: Readonly<Record<string, string>>;
  /** KEY=VALUE pairs that only the runtime may see. */
  readonly secretEnv?: readonly string[];
  /** KEY=VALUE pairs to mask in the output of health checks and pre-backup commands, which errors quote. */
  readonly privateValues?: readonly string[];
  readonly annotations: Readonly<Record<string, string>>;
  readonly network: NetworkRequest;
  /**
   * Volumes that must already exist because they hold the container's data. Creation fails instead of creating empty
   * ones.
   */
  readonly requiredVolumes?: readonly string[] | undefined;
  readonly expectedPaths?: ExpectedPaths | undefined;
  /**
   * A bind mount of the Docker socket uses the host's socket at that path, if there is one, instead of this daemon's.
   */
  readonly prefersHostDocker?: boolean;
  /** The writable layer must survive a host reboot. */
  readonly isLasting?: boolean;
  /**
   * A trial only verifies that creation works. It is never marked as created, so it is not listed, adopted or started.
   */
  readonly isTrial?: boolean;
  /** The range of its user namespace. Undefined for the host's namespace. */
  readonly idMap?: IdMap | undefined;
  /** A build's step may use the host's network from a user namespace, because a build cannot opt out of one. */
  readonly isOfBuild?: boolean;
  /** For the task of a `service run`. */
  readonly isOneOff?: boolean;
  /** For the task of a `service run --at`: the directories of its scratch copies, by ID. */
  readonly scratchDirs?: ReadonlyMap<string, string> | undefined;
  /** Which data its kept anonymous volumes must have. */
  readonly renewal?: Renewal | undefined;
  /** The initial terminal size. */
  readonly size?: { readonly columns: number; readonly rows: number } | undefined;
  /** The running containers whose namespaces it joins. */
  readonly joins?: { readonly [Namespace in "network" | "pid" | "ipc"]?: JoinedContainer | undefined };
}

export interface JoinedContainer {
  /** The PID of its first process. */
  readonly pid: number;
  /** Its directory. */
  readonly dir: string;
  /** Set for a sidecar's target. */
  readonly taskId?: string;
  readonly idMap?: IdMap | undefined;
}
