// Checks the ports that a reload would add. If HAProxy itself finds one in use, it makes the old worker refuse
// connections on all ports while it retries for two seconds.

import { once } from "node:events";
import { open, readdir, readlink } from "node:fs/promises";
import { createServer } from "node:net";
import { SwarmError } from "../../../proto/base/errors.ts";

/** A worker opens its listeners before any connection, so they have low numbers. */
const LISTENER_FD_MAX = 1_024;
const LISTENING = "0A";
const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "Address already in use",
  EADDRNOTAVAIL: "Cannot assign requested address",
};

export interface Bind {
  readonly host: string;
  readonly port: number;
  readonly ipv6Only: boolean;
}

/** Returns the TCP addresses of a configuration's `bind` lines. */
export function bindsOf(configuration: string): readonly Bind[] {
  return [...configuration.matchAll(/^[ \t]*bind +(?:ipv([46])@)?\[?([\d.:a-f*]*)\]?:(\d+)( .*)?$/gm)].map(
    ([, family, host = "", port, options = ""]) => ({
      host: ["", "*"].includes(host) ? (family === "6" ? "::" : "0.0.0.0") : host,
      port: Number(port),
      ipv6Only: options.split(" ").includes("v6only"),
    }),
  );
}

/** Throws FailedPrecondition if an address is unavailable, unless the worker listens on its port. */
export async function checkNewPorts(binds: readonly Bind[], worker: number): Promise<void> {
  const own = await portsOf(worker);
  for (const bind of binds.filter(({ port }) => own !== undefined && !own.has(port))) {
    const server = createServer((socket) => socket.destroy());
    try {
      await once(server.listen(bind), "listening");
      await once(server.close(), "close");
    } catch (error) {
      const reason = REASONS[(error as NodeJS.ErrnoException).code ?? ""];
      // HAProxy reports other errors without retrying.
      if (reason === undefined) continue;
      throw new SwarmError(
        "FailedPrecondition",
        `cannot reload HAProxy: cannot bind socket (${reason}) for [${bind.host}:${bind.port}]`,
        { cause: error },
      );
    }
  }
}

/** Returns undefined if the process is gone or hidden, in which case nothing can be checked. */
async function portsOf(pid: number): Promise<ReadonlySet<number> | undefined> {
  const fds = (await readdir(`/proc/${pid}/fd`).catch(() => [])).filter((fd) => Number(fd) < LISTENER_FD_MAX);
  // A connection may close meanwhile, and a kernel may lack IPv6.
  const links = new Set(await Promise.all(fds.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => ""))));
  const tables = await Promise.all(["tcp", "tcp6"].map((name) => readListeners(`/proc/${pid}/net/${name}`)));
  const ports = tables.flat().flatMap(([, address = "", ...columns]) => {
    return links.has(`socket:[${columns[7] ?? ""}]`) ? [Number.parseInt(address.slice(-4), 16)] : [];
  });
  return ports.length === 0 ? undefined : new Set(ports);
}

/** The kernel lists listeners first, so the connections are not read. */
async function readListeners(path: string): Promise<readonly (readonly string[])[]> {
  await using file = await open(path).catch(() => undefined);
  const rows = [];
  for await (const line of file?.readLines({ autoClose: false }) ?? []) {
    const columns = line.trim().split(/\s+/);
    if (columns[3] === LISTENING) rows.push(columns);
    else if (columns[0] !== "sl") break;
  }
  return rows;
}
