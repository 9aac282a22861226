// A host or container for mesh tests. It serves TCP and UDP on all IPv4 and IPv6 addresses, makes single calls, and
// holds connections open for later use. A server replies with its name and the client's address and port.

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type Socket, connect, createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { Remote, answerCalls } from "./remote.ts";

/** A call without a reply in this time counts as lost. Generous, because the host may be busy. */
const ANSWER_MS = 3_000;
/** For calls that are expected to be lost. */
export const LOST_MS = 500;

export interface MeshTarget {
  readonly protocol?: "tcp" | "udp";
  readonly host: string;
  readonly port: number;
  /** The client's source port. */
  readonly localPort?: number;
  readonly withinMs?: number;
}

export interface MeshService {
  readonly port: number;
  readonly name: string;
  /** Defaults to all addresses. */
  readonly address?: string;
}

/** Below the kernel's ephemeral range. */
let nextPort = 10_000;

/**
 * Never reuses a port. After a test deletes rules or devices, conntrack keeps stale entries that would send a reused
 * port to an old task.
 */
function freshPort(): number {
  nextPort += 1;
  return nextPort;
}

/** "NAME ADDRESS PORT", or the errno's name, or "lost". */
function callTcp({ host, port, localPort = freshPort(), withinMs = ANSWER_MS }: MeshTarget): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, localPort });
    const end = (said: string): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(said);
    };
    const timer = setTimeout(() => end("lost"), withinMs);
    socket.on("data", (data) => end(data.toString().trim()));
    socket.on("error", (error: NodeJS.ErrnoException) => end(error.code ?? "unknown"));
    socket.on("end", () => end("ended"));
  });
}

function callUdp({ host, port, localPort = 0, withinMs = ANSWER_MS }: MeshTarget): Promise<string> {
  return new Promise((resolve) => {
    const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
    const end = (said: string): void => {
      clearTimeout(timer);
      socket.close();
      resolve(said);
    };
    const timer = setTimeout(() => end("lost"), withinMs);
    socket.on("message", (data) => end(data.toString().trim()));
    socket.on("error", (error: NodeJS.ErrnoException) => end(error.code ?? "unknown"));
    socket.bind(localPort, () => socket.connect(port, host, () => socket.send("?")));
  });
}

/** A dual-stack socket reports IPv4 clients with a prefix. */
function plain(address: string): string {
  return address.replace(/^::ffff:/, "");
}

async function serve({ port, name, address = "::" }: MeshService): Promise<void> {
  const server = createServer((socket) => {
    socket.on("error", () => undefined);
    socket.write(`${name} ${plain(socket.remoteAddress ?? "")} ${socket.remotePort ?? 0}\n`);
    socket.pipe(socket);
  });
  await once(server.listen(port, address), "listening");
  const udp = createSocket(address.includes(":") ? "udp6" : "udp4");
  udp.on("message", (_data, from) =>
    udp.send(`${name} ${plain(from.address)} ${from.port}\n`, from.port, from.address),
  );
  await once(udp.bind(port, address), "listening");
}

/** Open connections and their unread data. */
const kept = new Map<number, { readonly socket: Socket; said: string; waiting: (() => void) | undefined }>();

function open(target: MeshTarget): Promise<{ readonly connection: number; readonly said: string }> {
  const connection = kept.size + 1;
  const { host, port, localPort = freshPort() } = target;
  const socket = connect({ host, port, localPort });
  const state = { socket, said: "", waiting: undefined as (() => void) | undefined };
  kept.set(connection, state);
  const hear = (text: string): void => {
    state.said += text;
    state.waiting?.();
  };
  socket.on("data", (data) => hear(data.toString()));
  socket.on("error", (error: NodeJS.ErrnoException) => hear(`${error.code ?? "unknown"}\n`));
  return line(connection).then((said) => ({ connection, said }));
}

/** Sends a line on a connection and returns the next line received. */
function say({ connection, text }: { readonly connection: number; readonly text: string }): Promise<string> {
  const { socket } = kept.get(connection) ?? assert.fail("no such connection");
  if (!socket.destroyed) socket.write(`${text}\n`);
  return line(connection);
}

function line(connection: number): Promise<string> {
  const state = kept.get(connection) ?? assert.fail("no such connection");
  return new Promise((resolve) => {
    const settle = (): void => {
      const end = state.said.indexOf("\n");
      if (end < 0) return;
      clearTimeout(timer);
      state.waiting = undefined;
      const first = state.said.slice(0, end);
      state.said = state.said.slice(end + 1);
      resolve(first);
    };
    const timer = setTimeout(() => {
      state.waiting = undefined;
      resolve("lost");
    }, ANSWER_MS);
    state.waiting = settle;
    settle();
  });
}

export class MeshPeer {
  readonly #remote: Remote;

  private constructor(remote: Remote) {
    this.#remote = remote;
  }

  /** Starts in a new namespace, or in that of another process. */
  static async start(options: { readonly netnsOf?: number } = {}): Promise<MeshPeer> {
    return new MeshPeer(await Remote.start({ program: fileURLToPath(import.meta.url), ...options }));
  }

  get pid(): number {
    return this.#remote.pid;
  }

  async serve(service: MeshService): Promise<void> {
    await this.#remote.ask("serve", service);
  }

  async call(target: MeshTarget): Promise<string> {
    return (await this.#remote.ask("call", target)) as string;
  }

  async open(target: MeshTarget): Promise<{ readonly connection: number; readonly said: string }> {
    return (await this.#remote.ask("open", target)) as { readonly connection: number; readonly said: string };
  }

  /** Returns the next line received on a connection, without sending. */
  async hear(connection: number): Promise<string> {
    return (await this.#remote.ask("hear", connection)) as string;
  }

  async say(line: { readonly connection: number; readonly text: string }): Promise<string> {
    return (await this.#remote.ask("say", line)) as string;
  }

  stop(): Promise<void> {
    return this.#remote.stop();
  }
}

answerCalls({
  serve,
  open,
  say,
  hear: line,
  call: (target: MeshTarget) => (target.protocol === "udp" ? callUdp(target) : callTcp(target)),
});
