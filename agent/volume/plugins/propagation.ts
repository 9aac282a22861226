// A plugin in a container mounts its storage in its own mount namespace. Unless the mount reaches the host under the
// same path, a task would get the local directory beneath it. A plain directory can also be what a plugin means to
// offer, so only the plugin's own view shows the difference.

import { once } from "node:events";
import { connect } from "node:net";
import { peerPid } from "../../../native/index.ts";
import { resolveHostPath } from "../host-storage.ts";
import { type HostMounts, mountAt, pathInMount, readHostMounts } from "../host-mounts.ts";

/** Returns none if the plugin's process is out of sight, as in another PID namespace. */
export async function mountsOfPlugin(socketPath: string, signal: AbortSignal): Promise<HostMounts> {
  const socket = connect(socketPath);
  try {
    await once(socket, "connect", { signal });
    return await readHostMounts(peerPid(socket));
  } catch {
    signal.throwIfAborted();
    // It may also have exited, which says nothing about its mounts.
    return [];
  } finally {
    socket.destroy();
  }
}

/** Whether the host has other files at `dir` than the plugin has mounted there. */
export async function isHiddenFromHost(
  dir: string,
  { host, plugin }: Readonly<Record<"host" | "plugin", HostMounts>>,
): Promise<boolean> {
  const own = mountAt(dir, plugin);
  // A plugin may also name a directory of the host that it has not mounted for itself.
  if (own === undefined || own.dir === "/") return false;
  const isSame = (path: string): boolean => {
    const mount = mountAt(path, host);
    return mount?.device === own.device && pathInMount(path, mount) === pathInMount(dir, own);
  };
  if (isSame(dir)) return false;
  const resolved = await resolveHostPath(dir, host).catch(() => undefined);
  return !isSame(resolved?.path ?? dir);
}
