// Finds what a container's programs listen on.

import { readFile } from "node:fs/promises";
import { DNS_ADDRESS } from "../../network/dns/rules.ts";

export interface Listeners {
  readonly tcpPorts: readonly number[];
  readonly hasUnixSocket: boolean;
}

const TCP_LISTEN = "0A";
const UNIX_ACCEPTS = "00010000";
/** As /proc prints it on a little-endian host. */
const DNS_HEX = Buffer.from(DNS_ADDRESS.split(".").map(Number).reverse()).toString("hex").toUpperCase();

/** `pid` is any process in the container's network namespace. One that has exited has none. */
export async function listenersOf(pid: number): Promise<Listeners> {
  const rowsOf = async (table: string): Promise<readonly (readonly string[])[]> => {
    // The table for IPv6 may not exist either.
    const text = await readFile(`/proc/${pid}/net/${table}`, "utf8").catch(() => "");
    return text.split("\n").map((line) => line.trim().split(/\s+/));
  };
  const ports = [...(await rowsOf("tcp")), ...(await rowsOf("tcp6"))].flatMap(([, local = "", , state]) => {
    const [address, port = ""] = local.split(":");
    return state === TCP_LISTEN && address !== DNS_HEX ? Number.parseInt(port, 16) : [];
  });
  const hasUnixSocket = (await rowsOf("unix")).some(([, , , flags]) => flags === UNIX_ACCEPTS);
  return { tcpPorts: [...new Set(ports)], hasUnixSocket };
}
