// The typed client of a daemon. Commands call its methods, and it alone decides whether a call uses gRPC or HTTP. Each part is loaded on
// first use, so that a command pays only for what it calls.

import type { DaemonArguments } from "../../proto/base/daemon-arguments.ts";
import type { BuildClient } from "./api/builds.ts";
import type { ContainerClient } from "./api/containers.ts";
import type { Hijacked } from "./transport/hijacked.ts";
import type { NetworkClient } from "./api/networks.ts";
import type { SystemClient } from "./api/system.ts";
import { withChecks } from "./compatibility.ts";
import { type Transports, isRemote } from "./transport/transports.ts";
import { type StackConfirmation, confirmingStacks } from "./protected-stacks.ts";

export interface DaemonClient extends Pick<Transports, "local" | "control"> {
  readonly containers: () => Promise<ContainerClient>;
  readonly networks: () => Promise<NetworkClient>;
  readonly builds: () => Promise<BuildClient>;
  readonly system: () => Promise<SystemClient>;
  /** Opens a raw connection to Docker's API. */
  readonly dial: () => Promise<Hijacked>;
  /** The client of another node, through this daemon. Absent if --node has already selected one. */
  readonly onNode?: (ref: string) => DaemonClient;
  /** A client that may use any manager of the context, for a command that otherwise stays with the first. */
  readonly onAnyManager?: () => DaemonClient;
  /** See `Transports.upload`. */
  readonly upload: NonNullable<Transports["upload"]>;
  readonly isRemote: () => Promise<boolean>;
  /** Says how later calls confirm protected stacks. Until then, a deployer's call that needs such a name fails. */
  readonly confirmStacks: (confirmation: StackConfirmation) => void;
  /** Whether the caller is a viewer or deployer, whose attempts to use node-level objects are denied and audited. */
  readonly isLimitedUser: () => Promise<boolean>;
  /** How the daemon was last started. Undefined if it is remote or has not run since the host booted. */
  readonly daemonArguments: () => Promise<DaemonArguments | undefined>;
}

export function createDaemonClient(unchecked: Transports): DaemonClient {
  let confirming = <C extends object>(client: C): C => client;
  const transports: Transports = {
    ...unchecked,
    local: async () => withChecks(confirming(await unchecked.local()), unchecked.local),
    control: async () => withChecks(confirming(await unchecked.control()), unchecked.local),
  };
  const { control, http, local, socketPath } = transports;
  return {
    local,
    control,
    containers: async () => new (await import("./api/containers.ts")).ContainerClient(await http()),
    networks: async () => new (await import("./api/networks.ts")).NetworkClient(transports),
    builds: async () => new (await import("./api/builds.ts")).BuildClient(await http()),
    system: async () => new (await import("./api/system.ts")).SystemClient(transports),
    dial: async () => (await import("./transport/hijacked.ts")).hijacked(await (await http()).dial()),
    confirmStacks: (confirmation) => {
      confirming = confirmingStacks(confirmation);
    },
    upload: transports.upload ?? ((send) => send()),
    isRemote: () => isRemote(transports),
    isLimitedUser: async () =>
      (await transports.mayBeUser?.()) === true &&
      (await import("./transport/remote/role.ts")).isLimitedUser(transports),
    daemonArguments: async () => {
      const path = await socketPath?.();
      if (path === undefined) return undefined;
      return (await import("../../proto/base/daemon-arguments.ts")).readDaemonArguments(path);
    },
  };
}
