// Continuously checks that packets cross the tunnel to a few other nodes, and answers their checks. The results go to
// the leader with each heartbeat. Each node checks its successors in ID order, so the cost per node is constant.

import { existsSync } from "node:fs";
import type { NetworkWorker } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { PathReport } from "../../../proto/gen/dispatcher.ts";
import { CHECKED_PEERS_MAX } from "../../../proto/model/network/path-check.ts";
import type { NetworkTable, Tunnel } from "../component.ts";
import { pairOf } from "../mesh/plan.ts";
import { TOKEN_BYTES, bytesMin } from "./probe-packet.ts";
import { ProbeSocket } from "./probe-socket.ts";

export interface TunnelWatchOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns undefined while this node has no tunnel. */
  readonly view: () => { readonly nodeId: string; readonly nodes: Nodes; readonly tunnel: Tunnel } | undefined;
}

type Nodes = NetworkTable["nodes"];

/** The port exists only inside the tunnel, so no firewall has to allow it. */
const PORT = 4_790;
const TOKEN = new Uint8Array(TOKEN_BYTES);
const PAUSE_MS = 3_000;
const TIMEOUT_MS = 1_000;
/** Consecutive lost probes before a peer counts as missed. */
const LOSSES_MAX = 3;

export class TunnelWatch {
  readonly #options: TunnelWatchOptions;
  /** Consecutive lost probes by node ID. Undefined while this node cannot answer probes. */
  #losses: ReadonlyMap<string, number> | undefined;
  #socket: ProbeSocket | undefined;
  /** Undefined while stopped. */
  #running: AbortController | undefined;

  constructor(options: TunnelWatchOptions) {
    this.#options = options;
  }

  /** Does nothing if the watch is already running. */
  start(): void {
    if (this.#running !== undefined) return;
    this.#running = new AbortController();
    void this.#run(this.#running.signal);
  }

  stop(): void {
    this.#running?.abort();
    this.#running = undefined;
    this.#losses = undefined;
    this.#close();
  }

  /** Peers with only a few lost probes are in neither list. */
  report(): PathReport | undefined {
    if (this.#losses === undefined) return undefined;
    const results = [...this.#losses];
    return {
      reachedNodeIds: results.filter(([, lost]) => lost === 0).map(([id]) => id),
      missedNodeIds: results.filter(([, lost]) => lost >= LOSSES_MAX).map(([id]) => id),
    };
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    while (!signal.aborted) {
      const losses = await this.#check(signal).catch((error: unknown) => {
        // The tunnel is being rebuilt, and the mesh reports it if that fails.
        logger.debug("failed to check the tunnel to other nodes", { error: errorText(error) });
        return undefined;
      });
      if (this.#running?.signal === signal) this.#losses = losses;
      // An abort ends the loop.
      await clock.sleep(PAUSE_MS, signal).catch(() => undefined);
    }
  }

  async #check(signal: AbortSignal): Promise<ReadonlyMap<string, number> | undefined> {
    const now = this.#options.view();
    const peers = now === undefined ? [] : checkedPeers(now.nodes, now.nodeId);
    if (now === undefined || peers.length === 0) {
      this.#close();
      return undefined;
    }
    const socket = await this.#open(now.tunnel, signal);
    if (socket === undefined) return undefined;
    const results = peers.map(async ({ id, address: to }): Promise<[string, number]> => {
      const reply = await socket.send({ address: to, port: PORT, bytes: bytesMin(to), timeoutMs: TIMEOUT_MS });
      return [id, reply.kind === "answered" ? 0 : (this.#losses?.get(id) ?? 0) + 1];
    });
    return new Map(await Promise.all(results));
  }

  /**
   * Keeps a socket that works, because no probe is answered while a new one waits for a busy worker thread. Any other
   * is replaced, since a repair may have replaced the tunnel's device or namespace. Returns undefined once stopped.
   */
  async #open({ address, device, path }: Tunnel, signal: AbortSignal): Promise<ProbeSocket | undefined> {
    const { clock, worker } = this.#options;
    const works = [...(this.#losses?.values() ?? [])].includes(0);
    // A socket would keep a deleted namespace, and with it the VNI, in use.
    if (this.#socket !== undefined && works && existsSync(path)) return this.#socket;
    this.#close();
    const { fd } = await worker.openProbe({ address, device, path, port: PORT });
    const socket = new ProbeSocket({ fd, address, token: TOKEN, number: 0, clock });
    if (signal.aborted) {
      socket.close();
      return undefined;
    }
    return (this.#socket = socket);
  }

  #close(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }
}

/** Returns the nodes that follow this one in ID order, wrapping around, with their addresses inside the tunnel. */
export function checkedPeers(
  nodes: Nodes,
  nodeId: string,
): readonly { readonly id: string; readonly address: string }[] {
  const ids = [...nodes.values()].flatMap(({ id, ingressAddresses }) => (ingressAddresses.length > 0 ? id : [])).sort();
  const ring = [...ids.filter((id) => id > nodeId), ...ids.filter((id) => id < nodeId)];
  return ring.slice(0, CHECKED_PEERS_MAX).flatMap((id) => {
    const address = pairOf(nodes.get(id)?.ingressAddresses ?? [])?.v4;
    return address === undefined ? [] : { id, address: stripPrefixLength(address) };
  });
}
