// Reads this host's routes, which decide between its addresses.

import { createSocket } from "node:dgram";
import { readFile } from "node:fs/promises";

/** Includes resolving the manager's name. */
const LOOKUP_MS_MAX = 5_000;
/** RTF_UP and RTF_REJECT. */
const FLAG = { up: 0x1, reject: 0x200 } as const;

/** Returns the interface of the default route with the lowest metric. */
export async function defaultInterface(family: "v4" | "v6"): Promise<string | undefined> {
  const file = `/proc/thread-self/net/${family === "v4" ? "route" : "ipv6_route"}`;
  const rows = (await readFile(file, "utf8")).split("\n").map((line) => line.trim().split(/\s+/));
  const routes = rows.map((row) =>
    family === "v4"
      ? { name: row[0], isDefault: row[7] === "00000000", flags: hex(row[3]), metric: Number(row[6]) }
      : { name: row[9], isDefault: row[1] === "00", flags: hex(row[8]), metric: hex(row[5]) },
  );
  const usable = routes.filter(({ isDefault, flags }) => isDefault && (flags & (FLAG.up | FLAG.reject)) === FLAG.up);
  return usable.sort((a, b) => a.metric - b.metric)[0]?.name;
}

/** Returns the source address for packets to a host, without sending any. Undefined if the host is unreachable. */
export async function sourceAddressFor(
  { host, port }: { readonly host: string; readonly port: number },
  family: "v4" | "v6",
): Promise<string | undefined> {
  const socket = createSocket(family === "v4" ? "udp4" : "udp6");
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  const timer = setTimeout(() => resolve(undefined), LOOKUP_MS_MAX);
  socket.on("error", () => resolve(undefined));
  socket.on("connect", () => resolve(socket.address().address));
  try {
    socket.connect(port, host);
    return await promise;
  } finally {
    clearTimeout(timer);
    socket.close();
  }
}

function hex(text = ""): number {
  return Number.parseInt(text, 16);
}
