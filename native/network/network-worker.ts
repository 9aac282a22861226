// The Worker thread that performs all netlink calls, since they can block on the kernel's network lock. It enters a
// container's network namespace only to open a socket, and does nothing asynchronous while inside.

import { closeSync, openSync } from "node:fs";
import { deserialize, serialize } from "node:v8";
import { parentPort } from "node:worker_threads";
import { defined } from "../../proto/base/assert.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import { releaseMemoryWhenIdle, threadMemory } from "../idle-memory.ts";
import { closeHome, inNamespace, performAction } from "./namespaces.ts";
import type { NetlinkMessage, ReceivedMessage } from "./netlink-bytes.ts";
import { NETLINK_GENERIC, NETLINK_NETFILTER, NETLINK_ROUTE, NETLINK_SOCK_DIAG, NetlinkSocket } from "./netlink.ts";
import type { NetworkReply, NetworkJob, NetworkRequest } from "./network.ts";
import { listenMessages } from "./packet-queue.ts";
import { holdPort, openClientSocket, openListener, openProbeSocket, openSockets } from "./sockets.ts";

const LINK_NAMESPACE_FD = 28;
const PROTOCOLS: Readonly<Record<NetworkJob["protocol"], number>> = {
  route: NETLINK_ROUTE,
  nftables: NETLINK_NETFILTER,
  generic: NETLINK_GENERIC,
  sockets: NETLINK_SOCK_DIAG,
};

const port = defined(parentPort, "the Worker's parent port");
/** One socket per protocol, in the host namespace. */
const sockets = new Map<number, NetlinkSocket>();
const stopReleasing = releaseMemoryWhenIdle({ clock: systemClock, memory: threadMemory, mayPause: () => true });

function socketOf(protocol: number): NetlinkSocket {
  const known = sockets.get(protocol);
  if (known !== undefined) return known;
  const opened = new NetlinkSocket(protocol);
  sockets.set(protocol, opened);
  return opened;
}

function perform(job: NetworkJob): readonly ReceivedMessage[] {
  if (job.into === undefined) return send(job, job.messages);
  const fd = openSync(job.into, "r");
  try {
    const into = (message: NetlinkMessage): NetlinkMessage => ({
      ...message,
      attributes: [...message.attributes, [LINK_NAMESPACE_FD, fd]],
    });
    return send(job, job.messages.map(into));
  } finally {
    closeSync(fd);
  }
}

function send(job: NetworkJob, messages: readonly NetlinkMessage[]): readonly ReceivedMessage[] {
  const protocol = PROTOCOLS[job.protocol];
  if (job.pid === undefined && job.path === undefined) return socketOf(protocol).run(messages);
  const socket = inNamespace(job, () => new NetlinkSocket(protocol));
  try {
    return socket.run(messages);
  } finally {
    socket.close();
  }
}

function openQueue({ pid, queue }: { readonly pid: number; readonly queue: number }): number {
  const socket = inNamespace({ pid }, () => new NetlinkSocket(NETLINK_NETFILTER));
  try {
    socket.run(listenMessages(queue));
    return socket.release();
  } catch (error) {
    socket.close();
    throw error;
  }
}

function answerOf(request: Exclude<NetworkRequest, { readonly kind: "stop" }>): NetworkReply {
  const { id } = request;
  switch (request.kind) {
    case "run":
      return { kind: "done", id, results: request.jobs.map(perform) };
    case "act":
      return { kind: "acted", id, changed: performAction(request.act) };
    case "open":
      return { kind: "opened", id, sockets: inNamespace(request, () => openSockets(request.socket)) };
    case "openProbe":
      return { kind: "openedProbe", id, socket: inNamespace(request, () => openProbeSocket(request.socket)) };
    case "openCall":
      return { kind: "held", id, fd: inNamespace(request, () => openClientSocket(request.socket)) };
    case "openListener":
      return { kind: "held", id, fd: inNamespace(request, () => openListener(request.port)) };
    case "openQueue":
      return { kind: "held", id, fd: openQueue(request) };
    case "hold":
      return { kind: "held", id, fd: holdPort(request.port) };
  }
}

port.on("message", (bytes: Uint8Array) => {
  const request = deserialize(bytes) as NetworkRequest;
  if (request.kind === "stop") {
    for (const socket of sockets.values()) socket.close();
    closeHome();
    stopReleasing();
    port.close();
    return;
  }
  let answer: NetworkReply;
  try {
    answer = answerOf(request);
  } catch (error) {
    const known = isSwarmError(error) ? error : undefined;
    answer = {
      kind: "failed",
      id: request.id,
      code: known?.code ?? "Internal",
      message: errorText(error),
      details: known?.details ?? {},
    };
  }
  port.postMessage(serialize(answer));
});
