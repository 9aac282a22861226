// This node's side of a `network doctor` run. It opens sockets on the data path, in the ingress network and inside
// WireGuard, replies to other nodes, probes the targets that the manager names, and reports the results and whose
// probes it received.

import type { NetworkWorker } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { exhausted, invalid } from "../../../proto/base/errors.ts";
import { Queue } from "../../../proto/base/queue.ts";
import type {
  ProbeOpen,
  ProbeReady,
  ProbeResult,
  ProbeTargets,
  ProbedPeer,
  StreamFrame,
} from "../../../proto/gen/streams.ts";
import type { Tunnel } from "../component.ts";
import { TOKEN_BYTES } from "./probe-packet.ts";
import { probeHost, probePath } from "./probe-path.ts";
import { ProbeSocket } from "./probe-socket.ts";
import { findUplink } from "./uplink.ts";

export interface ProberOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  /** Returns this node's current network state. `tunnel` is undefined while there is none. */
  readonly info: (signal: AbortSignal) => Promise<ProbeNodeInfo>;
}

export interface ProbeNodeInfo {
  readonly ready: Omit<ProbeReady, "port" | "tunnelPort">;
  readonly tunnel: Tunnel | undefined;
  /** Absent unless the WireGuard tunnel is up. */
  readonly wireguard?:
    | {
        readonly at: SocketLocation;
        readonly mtu: number;
        readonly peers: (signal: AbortSignal) => Promise<readonly ProbedPeer[]>;
      }
    | undefined;
}

interface SocketLocation {
  readonly address: string;
  readonly device?: string;
  readonly path?: string;
}

/** Concurrent runs. Further ones are rejected. */
const RUNS_MAX = 4;
/** Targets probed concurrently. */
const TOGETHER_MAX = 8;
/** The limit per run, in case a manager misbehaves. */
const TARGETS_MAX = 1_000;
const RESULTS_MAX = 64;

interface Ends {
  readonly answering: ProbeSocket;
  readonly asking: ProbeSocket;
  /** The port of the answering socket. */
  readonly port: number;
}

interface Run {
  readonly info: ProbeNodeInfo;
  readonly direct: Ends;
  readonly tunnel: Ends | undefined;
  readonly wireguard: Ends | undefined;
}

export class Prober {
  readonly #options: ProberOptions;
  #runs = 0;

  constructor(options: ProberOptions) {
    this.#options = options;
  }

  /** Runs until the manager finishes or disconnects. */
  async *run(
    open: ProbeOpen,
    input: AsyncIterable<StreamFrame>,
    signal: AbortSignal,
  ): AsyncGenerator<StreamFrame, void, undefined> {
    if (open.token.length !== TOKEN_BYTES) throw invalid(`a probe token must be ${TOKEN_BYTES} bytes`);
    if (this.#runs >= RUNS_MAX)
      throw exhausted(`${RUNS_MAX} probes are already running on this node; try again in a minute`);
    this.#runs += 1;
    const opened: ProbeSocket[] = [];
    try {
      const info = await this.#options.info(signal);
      const { tunnel, wireguard } = info;
      const run: Run = {
        info,
        direct: await this.#ends(
          open,
          { address: (await findUplink(this.#options.worker, info.ready.addr)).source },
          opened,
        ),
        tunnel: tunnel === undefined ? undefined : await this.#ends(open, tunnel, opened),
        wireguard: wireguard === undefined ? undefined : await this.#ends(open, wireguard.at, opened),
      };
      yield* this.#serve(run, input, signal);
    } finally {
      for (const socket of opened) socket.close();
      this.#runs -= 1;
    }
  }

  async *#serve(
    run: Run,
    input: AsyncIterable<StreamFrame>,
    signal: AbortSignal,
  ): AsyncGenerator<StreamFrame, void, undefined> {
    const { info, direct, tunnel } = run;
    const wireguard = run.wireguard && { addr: info.wireguard?.at.address ?? "", port: run.wireguard.port };
    const value = { ...info.ready, port: direct.port, tunnelPort: tunnel?.port ?? 0, wireguard };
    yield { frame: { $case: "probeReady", value } };
    for await (const { frame } of input) {
      if (frame?.$case === "probeClock")
        yield { frame: { $case: "probeClock", value: { nowMs: this.#options.clock.now() } } };
      if (frame?.$case === "probeTargets") {
        for await (const result of this.#probe(run, frame.value, signal))
          yield { frame: { $case: "probeResult", value: result } };
        yield { frame: { $case: "probeDone", value: {} } };
      }
      if (frame?.$case === "probeFinish") break;
    }
    const heard = [direct.answering.received, tunnel?.answering.received ?? new Set<number>()] as const;
    const numbers = new Set([...heard[0], ...heard[1]]);
    const nodes = [...numbers].map((number) => ({
      number,
      direct: heard[0].has(number),
      tunnel: heard[1].has(number),
    }));
    const peers = (await info.wireguard?.peers(signal)) ?? [];
    yield { frame: { $case: "probeHeard", value: { nodes, peers } } };
    yield { frame: { $case: "exit", value: { code: 0 } } };
  }

  async *#probe(run: Run, requested: ProbeTargets, signal: AbortSignal): AsyncGenerator<ProbeResult, void, undefined> {
    const { clock } = this.#options;
    const over = {
      direct: run.direct.asking,
      tunnel: run.tunnel?.asking,
      tunnelMtu: run.info.ready.tunnelMtu,
      wireguard: run.wireguard && { asking: run.wireguard.asking, mtu: run.info.wireguard?.mtu ?? 0 },
    };
    const jobs = [
      ...requested.hosts.slice(0, TARGETS_MAX).map((addr) => async (): Promise<ProbeResult> => {
        return { of: { $case: "host", value: await probeHost(addr, clock, signal) } };
      }),
      ...requested.targets.slice(0, TARGETS_MAX).map((target) => async (): Promise<ProbeResult> => {
        return { of: { $case: "path", value: await probePath(target, over) } };
      }),
    ].values();
    const results = new Queue<ProbeResult>(RESULTS_MAX);
    const lane = async (): Promise<void> => {
      for (const job of jobs) {
        signal.throwIfAborted();
        await results.put(await job(), signal);
      }
    };
    const lanes = Promise.all(Array.from({ length: TOGETHER_MAX }, lane)).then(
      () => results.end(),
      (error: unknown) => results.end({ error }),
    );
    try {
      yield* results;
    } finally {
      results.end();
      await lanes;
    }
  }

  /**
   * Probes and replies use separate sockets, because a stateful firewall would mistake an incoming probe for a reply.
   */
  async #ends(open: ProbeOpen, at: SocketLocation, opened: ProbeSocket[]): Promise<Ends> {
    const { clock, worker } = this.#options;
    const { number, token } = open;
    const one = async (): Promise<readonly [ProbeSocket, number]> => {
      const { fd, port } = await worker.openProbe(at);
      const socket = new ProbeSocket({ fd, address: at.address, token, number, clock });
      opened.push(socket);
      return [socket, port];
    };
    const [answering, port] = await one();
    const [asking] = await one();
    return { answering, asking, port };
  }
}
