// Ports for programs that cannot listen on port 0. They are below the ephemeral range, from which the kernel could give
// a port to another socket before the program binds it.

import { once } from "node:events";
import { type Server, createServer } from "node:net";

const PORT_MAX = 29_999;
let next = 20_000;

/** Listens on a port that no running test has been given. */
export async function occupyPort(): Promise<{ readonly server: Server; readonly port: number }> {
  while (next <= PORT_MAX) {
    const port = next++;
    try {
      // The abstract socket reserves the number until this process exits, even while nothing listens on the port.
      await once(createServer().listen(`\0tsswarm-test-port-${port}`).unref(), "listening");
      const server = createServer().listen(port, "127.0.0.1").unref();
      await once(server, "listening");
      return { server, port };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
  throw new Error(`no free port up to ${PORT_MAX}`);
}

export async function freePort(): Promise<number> {
  const { port, server } = await occupyPort();
  await once(server.close(), "close");
  return port;
}
