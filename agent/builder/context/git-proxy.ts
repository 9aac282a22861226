// A SOCKS5 proxy (RFC 1928) for one checkout. git makes all its connections through it, including those for redirects
// and submodules, so the address rule sees each address that is dialed.

import { once } from "node:events";
import {
  type ClientRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type RequestOptions,
  createServer as createHttpServer,
  request as httpRequest,
} from "node:http";
import { request as httpsRequest } from "node:https";
import { type AddressInfo, type Socket, connect, createServer, isIP } from "node:net";
import { pipeline } from "node:stream/promises";
import { abortable } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, invalid } from "../../../proto/base/errors.ts";
import { joinHostPort } from "../../../proto/base/ip.ts";
import { type AddressRule, checkHost, guardedLookup } from "../../image/registry/address-rule.ts";
import { bareHost, proxyFor } from "../../image/registry/proxy.ts";
import { type SocksTarget, socksConnect } from "../../image/registry/socks.ts";
import { basicAuthOf } from "./source-url.ts";

export interface GitProxy extends Disposable {
  /** Overrides git's proxy settings. */
  readonly env: Readonly<Record<string, string>>;
  /** Why the last connection failed. git only reports that it was closed. */
  failure(): string | undefined;
}

interface Dialing {
  readonly forbids: AddressRule;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const CONNECTIONS_MAX = 16;
const CONNECTED = Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
const TLS_HANDSHAKE = 0x16;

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
      client.destroy();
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

/** Uses the daemon's own proxy, if it has one. That depends on the scheme, which only git's first byte shows. */
async function relay(client: Socket, dialing: Dialing): Promise<void> {
  const { forbids, signal } = dialing;
  const target = await abortable(readTarget(client), signal);
  client.write(CONNECTED);
  const first = await abortable(readBytes(client, 1), signal);
  client.unshift(first);
  const origin = new URL(`${first[0] === TLS_HANDSHAKE ? "https" : "http"}://${joinHostPort(target)}`);
  const proxy = URL.parse(proxyFor(origin, process.env) ?? "") ?? undefined;
  await checkHost(target.host, { forbids, isProxied: proxy !== undefined });
  if (origin.protocol === "http:" && proxy?.protocol.startsWith("http") === true)
    return forward(client, { origin, proxy }, signal);
  const upstream = await dial(target, proxy, dialing);
  upstream.on("error", () => client.destroy());
  if (signal.aborted) upstream.destroy();
  signal.addEventListener("abort", () => upstream.destroy());
  client.pipe(upstream).pipe(client);
}

/** Passes on plain requests one by one, because proxies commonly allow CONNECT only to port 443. */
async function forward(
  client: Socket,
  { origin, proxy }: Readonly<Record<"origin" | "proxy", URL>>,
  signal: AbortSignal,
): Promise<void> {
  const failed = Promise.withResolvers<never>();
  const server = createHttpServer((request, response) => {
    const { method, url = "" } = request;
    const headers = { ...request.headers, host: origin.host };
    const sent = requestTo(proxy, { method, path: `${origin.origin}/${url.slice(1)}`, headers, signal });
    // Node parses statuses that it refuses to write, which must fail the fetch and not the daemon.
    const pass = async (answer: IncomingMessage): Promise<void> =>
      await pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers));
    sent.on("error", failed.reject).on("response", (answer) => void pass(answer).catch(failed.reject));
    request.pipe(sent);
  });
  server.emit("connection", client);
  client.resume();
  await abortable(failed.promise, signal);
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

/** Leaves later bytes in the socket. Does not settle if the connection ends first. */
async function readBytes(socket: Socket, bytes: number): Promise<Buffer> {
  for (;;) {
    const data = socket.read(bytes) as Buffer | null;
    if (data?.length === bytes) return data;
    await new Promise((resolve) => socket.once("readable", resolve));
  }
}

async function dial(target: SocksTarget, proxy: URL | undefined, { clock, forbids, signal }: Dialing): Promise<Socket> {
  if (proxy === undefined) {
    const socket = connect({ ...target, signal, lookup: guardedLookup(forbids) });
    await once(socket, "connect");
    return socket;
  }
  if (proxy.protocol.startsWith("socks")) return socksConnect(proxy, target, clock);
  const authority = joinHostPort(target);
  const tunnel = requestTo(proxy, { method: "CONNECT", path: authority, headers: { host: authority }, signal }).end();
  const [{ statusCode }, socket] = (await once(tunnel, "connect")) as [{ statusCode: number }, Socket];
  if (statusCode === 200) return socket;
  socket.destroy();
  throw invalid(`the proxy ${proxy.host} did not connect to ${authority}: status ${statusCode}`);
}

function requestTo(
  proxy: URL,
  options: Omit<RequestOptions, "headers"> & { readonly headers: OutgoingHttpHeaders },
): ClientRequest {
  const login = basicAuthOf(proxy);
  const headers = { ...options.headers, ...(login === undefined ? {} : { "proxy-authorization": login }) };
  const servername = isIP(bareHost(proxy.hostname)) === 0 ? proxy.hostname : "";
  // Otherwise the proxy's certificate is checked against the Host header.
  if (proxy.protocol === "https:") return httpsRequest(proxy.origin, { ...options, headers, servername, agent: false });
  return httpRequest(proxy.origin, { ...options, headers, agent: false });
}
