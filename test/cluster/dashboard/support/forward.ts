// A port on the host's loopback that leads into a lab, which a browser cannot reach otherwise.

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import type { TestLab } from "../../support/test-lab.ts";
import { relayPort } from "../../support/user-client.ts";

export interface Forward {
  readonly port: number;
  /** Separate from opening the port, because a daemon's flags may need its number. */
  to(lab: TestLab, node: string, port: number): Promise<void>;
}

export async function openForward(): Promise<Forward> {
  const server = createServer().unref();
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    async to(lab, node, port) {
      const path = await relayPort(lab, node, port);
      server.on("connection", (socket) => pipeline(socket, connect(path), socket, () => undefined));
    },
  };
}
