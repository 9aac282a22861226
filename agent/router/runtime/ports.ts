// Checks ports before HAProxy binds them. A reload that cannot bind would pause the listeners that are serving.

import { createServer } from "node:net";
import type { Ports } from "../config/settings.ts";

/** The wildcard addresses of the families that the host supports. */
export async function wildcardAddresses(): Promise<string[]> {
  return (await bindError("::", 0)) === undefined ? ["0.0.0.0", "::"] : ["0.0.0.0"];
}

/** Returns why a port cannot be used, with the fix. Ports in `own` are HAProxy's already. */
export async function portProblem(
  settings: Ports & { readonly addresses: readonly string[] },
  own: Ports | undefined,
): Promise<string | undefined> {
  for (const [scheme, port] of Object.entries({ http: settings.httpPort, https: settings.httpsPort })) {
    if (port === own?.httpPort || port === own?.httpsPort) continue;
    for (const address of settings.addresses) {
      const code = await bindError(address, port);
      if (code === undefined) continue;
      const reason =
        code === "EADDRINUSE"
          ? "is in use; stop the program that listens on it"
          : `cannot be bound (${code}); fix that`;
      return `port ${port} ${reason}, or choose another with "tsswarm swarm update --router-${scheme}-port"`;
    }
  }
  return undefined;
}

function bindError(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen({ host, port, ipv6Only: host.includes(":") }, () => server.close(() => resolve(undefined)));
  });
}
