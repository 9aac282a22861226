// The socket that HAProxy connects to when it starts to hold a route's requests. No data passes through it.

import { once } from "node:events";
import { chmod, open, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { WAKE_SOCKET } from "../config/hold.ts";
import { JAIL } from "../types.ts";

/** Returns a function that closes the socket. */
export async function listenForWakes(directory: string, onWake: () => void): Promise<() => Promise<void>> {
  // The directory's own path may be too long for a socket address. Closing the server unlinks through the descriptor.
  const jail = await open(join(directory, JAIL), "r");
  const path = `/proc/self/fd/${jail.fd}/${WAKE_SOCKET}`;
  const server = createServer((socket) => {
    socket.destroy();
    onWake();
  });
  const close = async (): Promise<void> => {
    await new Promise((resolve) => server.close(resolve));
    await jail.close();
  };
  try {
    await rm(path, { force: true });
    await once(server.listen(path), "listening");
    await chmod(path, 0o666);
  } catch (error) {
    await close();
    throw error;
  }
  // If a connection cannot be accepted, the next measurement finds the held request.
  server.on("error", onWake);
  return close;
}
