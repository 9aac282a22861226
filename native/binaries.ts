// Locates the native helper binaries, which are next to the bundle or in `build/` when running from source.

import { existsSync } from "node:fs";
import { join } from "node:path";

/** The shim supervises one container. */
export function defaultShimPath(): string {
  return builtProgram("tsswarm-shim");
}

/** The init is PID 1 of containers that run with --init. */
export function defaultInitPath(): string {
  return builtProgram("tsswarm-init");
}

/** The volume helper populates and mounts volumes. */
export function defaultVolumePath(): string {
  return builtProgram("tsswarm-volume");
}

/** The supervisor restarts HAProxy, wireguard-go, the lease keeper or a volume's guard, and stores its output. */
export function defaultSupervisorPath(): string {
  return builtProgram("tsswarm-supervisor");
}

/** The shared library with the network thread. */
export function networkLibraryPath(): string {
  return builtProgram("tsswarm-network.so");
}

function builtProgram(name: string): string {
  const bundled = join(import.meta.dirname, name);
  return existsSync(bundled) ? bundled : join(import.meta.dirname, "build", name);
}
