// The keeper's sockets inside the WireGuard tunnel, through which two keepers reach each other across NAT.

import { statSync } from "node:fs";
import type { Socket } from "node:net";
import { NetworkWorker } from "../../../../native/index.ts";
import type { Clock } from "../../../../proto/base/clock.ts";

const CHECK_MS = 1_000;
const worker = new NetworkWorker();

/** `path` is where the tunnel's namespace is pinned. The caller must close the file descriptor. */
export function openInTunnel(path: string): Promise<number> {
  return worker.openCall({ path, protocol: "tcp", family: "v4" });
}

/** A socket would keep a removed or replaced namespace alive, and with it the old device's port. */
export function closeWithTunnel(socket: Socket, path: string, clock: Clock): void {
  const inodeNow = (): number | undefined => statSync(path, { throwIfNoEntry: false })?.ino;
  const inode = inodeNow();
  const check = (): void => {
    if (socket.destroyed || inode === undefined || inodeNow() !== inode) socket.destroy();
    else clock.after(CHECK_MS, check);
  };
  check();
}
