// Runs netlink calls and everything that enters a network namespace on the network thread, in order. They can block on
// the kernel's network lock. The thread starts with the first job.

import { closeSync, mkdirSync, openSync } from "node:fs";
import { dirname } from "node:path";
import { SwarmError, errorText, hasErrno, isSwarmError } from "../../proto/base/errors.ts";
import { familyOf } from "../../proto/base/ip.ts";
import { type NetlinkBatch, answersOf, collectReplies, encodeBatch } from "./netlink-batch.ts";
import type { NetlinkMessage, ReceivedMessage } from "./netlink-bytes.ts";
import { NETLINK_GENERIC, NETLINK_NETFILTER, NETLINK_ROUTE, NETLINK_SOCK_DIAG } from "./netlink-replies.ts";
import { listenMessages } from "./packet-queue.ts";
import {
  type ClientSocketRequest,
  type HeldPort,
  type OpenedSockets,
  type ProbeSocket,
  type ProbeSocketRequest,
  type SocketArguments,
  type SocketsRequest,
  bindHeldPort,
  bindListener,
  bindProbe,
  bindSockets,
  socketArguments,
} from "./sockets.ts";
import { STEP, type Step, type StepResult, resultAt } from "./thread/steps.ts";
import { NetworkThread } from "./thread/thread.ts";

export interface NetworkJob {
  readonly protocol: "route" | "nftables" | "generic" | "sockets";
  readonly messages: readonly NetlinkMessage[];
  /** Run in this process's network namespace. With neither `pid` nor `path`, the daemon's is used. */
  readonly pid?: number;
  /** Run in the network namespace pinned at this path. */
  readonly path?: string;
  /** Put the links that the messages create or change into the namespace that is already pinned at this path. */
  readonly into?: string;
}

/** Selects a namespace by a process in it or by its pinned path. With neither, it is the daemon's own. */
export interface NamespaceSelector {
  readonly pid?: number;
  readonly path?: string;
}

/** A namespace operation that does not use netlink. */
export type NamespaceAction =
  /** Creates a network namespace pinned at `path`, unless one exists. */
  | { readonly kind: "pin"; readonly path: string }
  /** Unpins the namespace if it exists. It is destroyed once no process uses it. */
  | { readonly kind: "unpin"; readonly path: string }
  /** Writes the sysctls that differ, in the namespace of `path` or `pid`. */
  | {
      readonly kind: "set";
      readonly path?: string;
      readonly pid?: number;
      readonly settings: readonly (readonly [name: string, value: string])[];
    };

const LINK_NAMESPACE_FD = 28;
const PROTOCOLS: Readonly<Record<NetworkJob["protocol"], number>> = {
  route: NETLINK_ROUTE,
  nftables: NETLINK_NETFILTER,
  generic: NETLINK_GENERIC,
  sockets: NETLINK_SOCK_DIAG,
};

export class NetworkWorker {
  #thread: NetworkThread | undefined;

  /** Runs the jobs in order, stopping at the first error and throwing it. */
  async run(jobs: readonly NetworkJob[]): Promise<readonly (readonly ReceivedMessage[])[]> {
    const targets: number[] = [];
    const encode = ({ into, messages, protocol }: NetworkJob): NetlinkBatch => {
      if (into === undefined) return encodeBatch(PROTOCOLS[protocol], messages);
      const fd = openSync(into, "r");
      targets.push(fd);
      return encodeBatch(
        PROTOCOLS[protocol],
        messages.map((message) => ({ ...message, attributes: [...message.attributes, [LINK_NAMESPACE_FD, fd]] })),
      );
    };
    try {
      const steps = withSwarmErrors(() => jobs.map((job) => netlinkStep(encode(job), job)));
      const results = await this.#run(steps);
      return steps.map(({ batch }, index) => answersOf(collectReplies(batch, resultAt(results, index).data)));
    } finally {
      for (const fd of targets) closeSync(fd);
    }
  }

  /** Returns the paths or sysctl names that changed. */
  async act(act: NamespaceAction): Promise<readonly string[]> {
    if (act.kind === "pin") withSwarmErrors(() => mkdirSync(dirname(act.path), { recursive: true, mode: 0o700 }));
    const steps = actionSteps(act);
    const results = await this.#run(steps);
    return steps.filter((_, index) => resultAt(results, index).value === 1).map(({ name }) => name);
  }

  /** Opens a UDP socket and a listening TCP socket in a process's network namespace. */
  openSockets(request: SocketsRequest & { readonly pid: number }): Promise<OpenedSockets> {
    const family = familyOf(request.address);
    const sockets = (["udp", "tcp"] as const).map((protocol) => socketArguments({ protocol, family }));
    return this.#open({ pid: request.pid }, sockets, (udpFd, tcpFd) => bindSockets({ udpFd, tcpFd }, request));
  }

  /** Opens a probe socket in the network namespace pinned at `path`, or else in the daemon's. */
  openProbe(request: ProbeSocketRequest & { readonly path?: string }): Promise<ProbeSocket> {
    const socket = socketArguments({ protocol: "udp", family: familyOf(request.address) });
    return this.#open(request, [socket], (fd) => bindProbe(fd, request));
  }

  /** Opens a client socket in a network namespace. The caller must close the file descriptor. */
  openCall(request: ClientSocketRequest & NamespaceSelector): Promise<number> {
    return this.#open(request, [socketArguments(request)], (fd) => fd);
  }

  /** Listens on a TCP port in the network namespace pinned at `path`. The caller must close the file descriptor. */
  openListener(request: { readonly path: string; readonly port: number }): Promise<number> {
    return this.#open(request, [socketArguments({ protocol: "tcp", family: "v4" })], (fd) => bindListener(fd, request));
  }

  /**
   * Opens a netlink socket bound to a packet queue in a process's namespace. The caller must close the file descriptor.
   */
  async openQueue({ pid, queue }: { readonly pid: number; readonly queue: number }): Promise<number> {
    const batch = encodeBatch(NETLINK_NETFILTER, listenMessages(queue));
    const { data, value } = resultAt(await this.#run([{ ...netlinkStep(batch, { pid }), kind: STEP.LISTEN }]), 0);
    answersOf(collectReplies(batch, data));
    return value;
  }

  /**
   * Binds a host port. The caller must close the file descriptor. Returns undefined if the kernel lacks the protocol.
   */
  async holdPort(port: HeldPort): Promise<number | undefined> {
    try {
      return await this.#open({}, [socketArguments({ ...port, family: "v4" })], (fd) => bindHeldPort(fd, port));
    } catch (error) {
      if (hasErrno(error, "EPROTONOSUPPORT")) return undefined;
      throw error;
    }
  }

  /** Stops the thread after it has finished its pending jobs. */
  async stop(): Promise<void> {
    await this.#thread?.stop();
  }

  /** Closes all the sockets if one cannot be opened or `bind` throws. */
  async #open<T>(
    selector: NamespaceSelector,
    sockets: readonly SocketArguments[],
    bind: (...fds: number[]) => T,
  ): Promise<T> {
    const namespace = namespaceFile(selector);
    const results = await this.#run(sockets.map((args) => ({ kind: STEP.SOCKET, args, namespace })));
    try {
      return withSwarmErrors(() => bind(...results.map((_, index) => resultAt(results, index).value)));
    } catch (error) {
      for (const result of results) if (result.error === undefined) closeSync(result.value);
      throw error;
    }
  }

  #run(steps: readonly Step[]): Promise<readonly StepResult[]> {
    if (this.#thread?.isOpen !== true) this.#thread = NetworkThread.start();
    return this.#thread.run(steps);
  }
}

function namespaceFile({ path, pid }: NamespaceSelector): string | undefined {
  // The thread would take an empty path for the daemon's own namespace.
  if (path === "") throw new SwarmError("Internal", "the path of a network namespace is empty");
  return path ?? (pid === undefined ? undefined : `/proc/${pid}/ns/net`);
}

function netlinkStep(batch: NetlinkBatch, selector: NamespaceSelector): Step & { readonly batch: NetlinkBatch } {
  const args = [batch.protocol, batch.waiting.size, batch.attempts] as const;
  return { kind: STEP.NETLINK, args, namespace: namespaceFile(selector), data: batch.bytes, batch };
}

function actionSteps(act: NamespaceAction): readonly (Step & { readonly name: string })[] {
  if (act.kind !== "set") return [{ kind: act.kind === "pin" ? STEP.PIN : STEP.UNPIN, path: act.path, name: act.path }];
  const namespace = namespaceFile(act);
  return act.settings.map(([name, value]) => ({
    kind: STEP.SYSCTL,
    namespace,
    path: `/proc/sys/${name}`,
    data: Buffer.from(value),
    name,
  }));
}

/** Callers retry or report a SwarmError, such as for a missing file or an attribute that is too long. */
function withSwarmErrors<T>(action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw isSwarmError(error) ? error : new SwarmError("Internal", errorText(error), { cause: error });
  }
}
