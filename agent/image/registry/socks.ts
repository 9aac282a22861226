// Opens a TCP connection through a SOCKS5 proxy (RFC 1928), with an optional password (RFC 1929). As with Go programs,
// the proxy resolves host names.

import { type Socket, connect, isIPv4 } from "node:net";
import { unescape } from "node:querystring";
import type { Clock } from "../../../proto/base/clock.ts";
import { bareHost } from "./proxy.ts";

export interface SocksTarget {
  readonly host: string;
  readonly port: number;
}

const VERSION = 5;
const DEFAULT_PORT = 1080;
const METHOD = { none: 0, password: 2 } as const;
const PASSWORD_VERSION = 1;
const CONNECT = 1;
const ADDRESS = { ipv4: 1, name: 3, ipv6: 4 } as const;
const FIELD_BYTES_MAX = 255;
const HANDSHAKE_MS = 15_000;
const REPLIES: Readonly<Record<number, string>> = {
  2: "connection not allowed by ruleset",
  3: "network unreachable",
  4: "host unreachable",
  5: "connection refused",
};

/** Errors never contain the proxy's password. Those of the handshake have the code of Node's HTTP proxy errors. */
export async function socksConnect(proxy: URL, target: SocksTarget, clock: Clock): Promise<Socket> {
  const socket = connect({ host: bareHost(proxy.hostname), port: Number(proxy.port) || DEFAULT_PORT });
  const failure = (why: string): Error =>
    Object.assign(new Error(`SOCKS proxy ${proxy.host}: ${why}`), { code: "ERR_PROXY_TUNNEL" });
  const failed = Promise.withResolvers<never>();
  const onEnd = (): void => failed.reject(failure("connection closed"));
  const cancel = clock.after(HANDSHAKE_MS, () => failed.reject(failure(`no response within ${HANDSHAKE_MS / 1000} s`)));
  socket.on("error", failed.reject).on("end", onEnd);
  try {
    await Promise.race([handshake({ socket, proxy, failure }, target), failed.promise]);
    return socket.off("end", onEnd);
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    cancel();
  }
}

async function handshake(
  {
    socket,
    proxy,
    failure,
  }: { readonly socket: Socket; readonly proxy: URL; readonly failure: (why: string) => Error },
  { host, port }: SocksTarget,
): Promise<void> {
  const field = (text: string): readonly number[] => {
    const bytes = Buffer.from(text);
    if (bytes.length > FIELD_BYTES_MAX) throw failure(`a name or password is longer than ${FIELD_BYTES_MAX} bytes`);
    return [bytes.length, ...bytes];
  };
  const exchange = (request: readonly number[], replyBytes: number): Promise<Buffer> => {
    socket.write(Buffer.from(request));
    return readBytes(socket, replyBytes);
  };
  const methods: readonly number[] = proxy.username === "" ? [METHOD.none] : [METHOD.none, METHOD.password];
  const [version, method = -1] = await exchange([VERSION, methods.length, ...methods], 2);
  if (version !== VERSION) throw failure("it does not use SOCKS version 5");
  if (!methods.includes(method)) throw failure("authentication required: put a user and password in its URL");
  if (method === METHOD.password) {
    const credentials = [...field(unescape(proxy.username)), ...field(unescape(proxy.password))];
    const [, status] = await exchange([PASSWORD_VERSION, ...credentials], 2);
    if (status !== 0) throw failure("wrong user or password");
  }
  const address = isIPv4(host) ? [ADDRESS.ipv4, ...host.split(".").map(Number)] : [ADDRESS.name, ...field(host)];
  const [, reply = -1, , type] = await exchange([VERSION, CONNECT, 0, ...address, port >> 8, port & 0xff], 4);
  if (reply !== 0) throw failure(`cannot connect to ${host}:${port}: ${REPLIES[reply] ?? `error ${reply}`}`);
  // The reply ends with the address and port that the proxy connected from.
  const [addressBytes = 0] = type === ADDRESS.name ? await readBytes(socket, 1) : [type === ADDRESS.ipv6 ? 16 : 4];
  await readBytes(socket, addressBytes + 2);
}

/** Leaves later bytes in the socket. Does not settle if the connection ends first. */
export async function readBytes(socket: Socket, bytes: number): Promise<Buffer> {
  for (;;) {
    const data = socket.read(bytes) as Buffer | null;
    if (data?.length === bytes) return data;
    await new Promise((resolve) => socket.once("readable", resolve));
  }
}
