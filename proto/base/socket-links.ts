// A daemon has two sockets, one for gRPC and one for Docker's HTTP API. Beside each lies a link to the other, so that either names the
// daemon, and a socket of some other daemon is never taken for one of them.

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

/** The gRPC socket of the daemon that has the socket at `path`. */
export function rpcSocketOf(path: string): string {
  return targetOf(`${path}.rpc`) ?? path;
}

/** Its socket for Docker's API; undefined: no daemon of ours has left word of one. */
export function apiSocketOf(path: string): string | undefined {
  return targetOf(`${rpcSocketOf(path)}.api`);
}

function targetOf(link: string): string | undefined {
  try {
    return readlinkSync(link);
  } catch {
    // Whatever hides the link hides the socket too, and is told when that is called.
    return undefined;
  }
}
