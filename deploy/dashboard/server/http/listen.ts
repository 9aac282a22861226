// Opens the dashboard's listening socket.

import { once } from "node:events";
import type { AddressInfo, Server } from "node:net";
import { SwarmError, errnoOf, errorText } from "../../../../proto/base/errors.ts";

export interface ListenAddress {
  readonly host: string;
  /** 0 picks a free one. */
  readonly port: number;
}

const FIXES: Readonly<Record<string, string>> = {
  EADDRINUSE: "another process uses the port; stop it or choose another port",
  EACCES: "permission denied; choose a port above 1023",
  EADDRNOTAVAIL: "this host does not have the address; choose one of its addresses",
};

export function urlHost({ host }: ListenAddress): string {
  return host.includes(":") ? `[${host}]` : host;
}

/** Resolves with the port. Throws FailedPrecondition. */
export async function listenOn(server: Server, address: ListenAddress): Promise<number> {
  try {
    await once(server.listen(address), "listening");
  } catch (cause) {
    const fix = FIXES[errnoOf(cause) ?? ""] ?? errorText(cause);
    const message = `the dashboard cannot listen on ${urlHost(address)}:${address.port}: ${fix}`;
    throw new SwarmError("FailedPrecondition", message, { cause });
  }
  // A failed accept, as without file descriptors, loses only that connection, and the page connects again.
  server.on("error", () => undefined);
  return (server.address() as AddressInfo).port;
}
