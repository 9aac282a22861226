// Opens a TCP connection through a SOCKS5 proxy, with an optional password. As with Go programs, the proxy resolves
// host names.

import { once } from "node:events";
import { type Socket, connect } from "node:net";
import { unescape } from "node:querystring";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { bareHost } from "./proxy.ts";

export interface SocksTarget {
  readonly host: string;
  readonly port: number;
}

const DEFAULT_PORT = 1080;
const FIELD_BYTES_MAX = 255;
const HANDSHAKE_MS = 15_000;
/** By the library's messages, because its errors have no codes. */
const ADVICE: Readonly<Record<string, string>> = {
  "Socks5 Authentication failed": "wrong user or password",
  "Received invalid Socks5 initial handshake (no accepted authentication type)":
    "authentication required: put a user and password in its URL",
};

/**
 * Errors never contain the proxy's password. Those of the handshake have the code of Node's HTTP proxy errors. The socket
 * starts to flow in the next turn of the event loop, so attach its reader at once.
 */
export async function socksConnect(url: URL, target: SocksTarget, clock: Clock): Promise<Socket> {
  const failure = (why: string): Error =>
    Object.assign(new Error(`SOCKS proxy ${url.host}: ${why}`), { code: "ERR_PROXY_TUNNEL" });
  const address = { host: bareHost(url.hostname), port: Number(url.port) || DEFAULT_PORT };
  const login = { userId: unescape(url.username), password: unescape(url.password) };
  // The library would throw in an event handler, which stops the daemon.
  if ([target.host, login.userId, login.password].some((text) => Buffer.byteLength(text) > FIELD_BYTES_MAX))
    throw failure(`a name or password is longer than ${FIELD_BYTES_MAX} bytes`);
  // Few nodes use a SOCKS proxy, so the others do not load the library.
  const { SocksClient } = (await import("socks")).default;
  // The library would drop the code of a connection error, so it gets a connected socket.
  const socket = connect(address).on("error", () => undefined);
  const cancel = clock.after(HANDSHAKE_MS, () =>
    socket.destroy(new Error(`no response within ${HANDSHAKE_MS / 1000} s`)),
  );
  try {
    await once(socket, "connect");
    const proxy = { ...address, ...login, type: 5 } as const;
    await SocksClient.createConnection({ command: "connect", proxy, destination: target, existing_socket: socket });
    return socket;
  } catch (error) {
    socket.destroy();
    if (error instanceof Error && "code" in error) throw error;
    // The library's error holds the password, so it must not become the cause.
    throw failure(ADVICE[errorText(error)] ?? errorText(error));
  } finally {
    cancel();
  }
}
