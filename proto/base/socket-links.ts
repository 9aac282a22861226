// A daemon has a gRPC socket and a Docker API socket. A symlink next to each points to the other, so either path
// identifies the daemon and another daemon's socket is never used by mistake.

import { readlinkSync, rmSync, symlinkSync } from "node:fs";
import { resolve } from "node:path";

export function linkSockets({ rpc, api }: { readonly rpc: string; readonly api: string }): void {
  for (const [link, target] of [
    [`${rpc}.api`, api],
    [`${api}.rpc`, rpc],
  ] as const) {
    rmSync(link, { force: true });
    symlinkSync(resolve(target), link);
  }
}

/** The gRPC socket of the daemon that owns the socket at `path`. */
export function rpcSocketOf(path: string): string {
  return targetOf(`${path}.rpc`) ?? path;
}

/** The Docker API socket of that daemon, or undefined if no tsswarm daemon created a link. */
export function apiSocketOf(path: string): string | undefined {
  return targetOf(`${rpcSocketOf(path)}.api`);
}

function targetOf(link: string): string | undefined {
  try {
    return readlinkSync(link);
  } catch {
    // An error that hides the link also affects the socket, and is reported on connecting.
    return undefined;
  }
}
