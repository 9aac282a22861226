// A SOCKS5 proxy (RFC 1928) for one checkout. git makes all its connections through it, including those for redirects
// and submodules, so the address rule sees each address that is dialed.

import { once } from "node:events";
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { type AddressInfo, type Socket, connect, createServer, isIPv6 } from "node:net";
import { abortable } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, invalid } from "../../../proto/base/errors.ts";
import { type AddressRule, checkHost, guardedLookup } from "../../image/registry/address-rule.ts";
import { proxyFor } from "../../image/registry/proxy.ts";
import { type SocksTarget, readBytes, socksConnect } from "../../image/registry/socks.ts";
import { basicAuthOf } from "./source-url.ts";

export interface GitProxy extends Disposable {
  /** Overrides git's proxy settings. */
  readonly env: Readonly<Record<string, string>>;
  /** Why the last connection failed. git only reports that the proxy did not connect. */
  failure(): string | undefined;
}

interface Dialing {
  readonly forbids: AddressRule;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const CONNECTIONS_MAX = 16;
const reply = (code: number): Buffer => Buffer.from([5, code, 0, 1, 0, 0, 0, 0, 0, 0]);

export async function openGitProxy(options: Omit<Dialing, "signal">): Promise<GitProxy> {
  const closing = new AbortController();
  let failure: string | undefined;
  const server = createServer((client) => {
    const gone = new AbortController();
    const signal = AbortSignal.any([closing.signal, gone.signal]);
    signal.addEventListener("abort", () => client.destroy());
    client.on("error", () => gone.abort()).on("close", () => gone.abort());
    relay(client, { ...options, signal }).catch((error: unknown) => {
      if (signal.aborted) return;
      failure = errorText(error);
      client.end(reply(2));
    });
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `socks5h://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const proxies = ["http_proxy", "https_proxy", "all_proxy"].flatMap((name) => [name, name.toUpperCase()]);
  return {
    env: {
      ...Object.fromEntries(proxies.map((name) => [name, url])),
      no_proxy: "",
      NO_PROXY: "",
    },
    failure: () => failure,
    [Symbol.dispose]: () => {
      closing.abort();
      server.close();
    },
  };
}

async function relay(client: Socket, dialing: Dialing): Promise<void> {
  const { signal } = dialing;
  const upstream = await dial(await abortable(readTarget(client), signal), dialing);
  upstream.on("error", () => client.destroy());
  if (signal.aborted) upstream.destroy();
  signal.addEventListener("abort", () => upstream.destroy());
  client.write(reply(0));
  client.pipe(upstream).pipe(client);
}

async function readTarget(client: Socket): Promise<SocksTarget> {
  const counted = async (): Promise<Buffer> => readBytes(client, Math.max(1, (await readBytes(client, 1)).readUInt8()));
  await readBytes(client, 1);
  await counted();
  client.write(Buffer.from([5, 0]));
  const [version, command, , type] = await readBytes(client, 4);
  if (version !== 5 || command !== 1) throw invalid("invalid SOCKS request");
  const bytes = await (type === 3 ? counted() : readBytes(client, type === 4 ? 16 : 4));
  const address = type === 4 ? bytes.toString("hex").replaceAll(/.{4}(?=.)/g, "$&:") : bytes.join(".");
  return { host: type === 3 ? bytes.toString() : address, port: (await readBytes(client, 2)).readUInt16BE() };
}

/** Uses the daemon's own proxy, if it has one. Only the port hints at the scheme. */
async function dial({ host, port }: SocksTarget, { clock, forbids, signal }: Dialing): Promise<Socket> {
  const authority = `${isIPv6(host) ? `[${host}]` : host}:${port}`;
  const proxy = proxyFor(new URL(`${port === 80 ? "http" : "https"}://${authority}`), process.env);
  await checkHost(host, { forbids, isProxied: proxy !== undefined });
  if (proxy === undefined) {
    const socket = connect({ host, port, signal, lookup: guardedLookup(forbids) });
    await once(socket, "connect");
    return socket;
  }
  const url = new URL(proxy);
  if (url.protocol.startsWith("socks")) return socksConnect(url, { host, port }, clock);
  const login = basicAuthOf(url);
  const headers = { host: authority, ...(login === undefined ? {} : { "proxy-authorization": login }) };
  const send = url.protocol === "https:" ? httpsRequest : httpRequest;
  const tunnel = send(url.origin, { method: "CONNECT", path: authority, headers, signal, agent: false }).end();
  const [{ statusCode }, socket] = (await once(tunnel, "connect")) as [{ statusCode: number }, Socket];
  if (statusCode === 200) return socket;
  socket.destroy();
  throw invalid(`the proxy ${url.host} did not connect to ${authority}: status ${statusCode}`);
}
