// The typed client of a daemon. Commands call its methods, and it alone decides whether a call uses gRPC or HTTP. Each part is loaded on
// first use, so that a command pays only for what it calls.

import type { Socket } from "node:net";
import type { DaemonArguments } from "../../../proto/base/daemon-arguments.ts";
import type { BuildClient } from "./builds.ts";
import type { ContainerClient } from "./containers.ts";
import type { NetworkClient } from "./networks.ts";
import type { SystemClient } from "./system.ts";
import type { Transports } from "./transports.ts";

export interface DaemonClient extends Pick<Transports, "local" | "control"> {
  readonly containers: () => Promise<ContainerClient>;
  readonly networks: () => Promise<NetworkClient>;
  readonly builds: () => Promise<BuildClient>;
  readonly system: () => Promise<SystemClient>;
  /** Opens a raw connection to Docker's API. */
  readonly dial: () => Promise<Socket>;
  /** How the daemon was last started. Undefined if it has not run since the host booted. */
  readonly daemonArguments: () => Promise<DaemonArguments | undefined>;
}

export function createDaemonClient(transports: Transports): DaemonClient {
  const { control, http, local, socketPath } = transports;
  return {
    local,
    control,
    containers: async () => new (await import("./containers.ts")).ContainerClient(await http()),
    networks: async () => new (await import("./networks.ts")).NetworkClient(transports),
    builds: async () => new (await import("./builds.ts")).BuildClient(await http()),
    system: async () => new (await import("./system.ts")).SystemClient(transports),
    dial: async () => (await http()).dial(),
    daemonArguments: async () =>
      socketPath && (await import("../../../proto/base/daemon-arguments.ts")).readDaemonArguments(socketPath()),
  };
}
