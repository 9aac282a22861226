// The manager's side of the `network doctor` protocol with one agent. It does not interpret the results.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import { Queue } from "../../../proto/base/queue.ts";
import type {
  ProbeHeard,
  ProbeOpen,
  ProbeReady,
  ProbeResult,
  ProbeTargets,
  StreamFrame,
} from "../../../proto/gen/streams.ts";
import type { TaskStreams } from "../../mechanisms/calls/query-nodes.ts";

type Frame = NonNullable<StreamFrame["frame"]>;
type FrameOf<Case extends Frame["$case"]> = Extract<Frame, { readonly $case: Case }>["value"];

/** Maximum requests queued for the stream. */
const INPUT_FRAMES_MAX = 16;
const READY_MS_MAX = 4_000;
const CLOCK_MS_MAX = 2_000;
const CLOCK_ROUNDS = 5;
const HEARD_MS_MAX = 3_000;

export interface DoctorLinkOptions {
  readonly streams: TaskStreams;
  readonly clock: Clock;
  readonly target: { readonly nodeId: string; readonly nodeName: string };
  readonly signal: AbortSignal;
}

export class DoctorLink {
  readonly #options: DoctorLinkOptions;
  readonly #input = new Queue<StreamFrame>(INPUT_FRAMES_MAX);
  readonly #frames: AsyncIterator<StreamFrame>;

  constructor(options: DoctorLinkOptions, open: ProbeOpen) {
    const { streams, target, signal } = options;
    this.#options = options;
    const request = { open: { taskId: "", kind: { $case: "probe", value: open } } as const, input: this.#input };
    this.#frames = streams.connect(target, request, signal)[Symbol.asyncIterator]();
  }

  ready(): Promise<ProbeReady> {
    return this.#within(READY_MS_MAX, (soon) => this.#next("probeReady", soon));
  }

  /** Measures how far the node's clock is ahead of this one, using the fastest of several round trips. */
  clockAheadMs(): Promise<number> {
    const { clock } = this.#options;
    return this.#within(CLOCK_MS_MAX, async (soon) => {
      let best = { tookMs: Infinity, aheadMs: 0 };
      for (let round = 0; round < CLOCK_ROUNDS; round += 1) {
        const sentMs = clock.monotonicMs();
        const now = clock.now();
        await this.#send({ $case: "probeClock", value: { nowMs: 0 } }, soon);
        const { nowMs } = await this.#next("probeClock", soon);
        const tookMs = clock.monotonicMs() - sentMs;
        if (tookMs < best.tookMs) best = { tookMs, aheadMs: Math.round(nowMs - (now + tookMs / 2)) };
      }
      return best.aheadMs;
    });
  }

  /** Calls `take` with each result as it arrives. Resolves when the node has probed all targets. */
  probe(targets: ProbeTargets, take: (result: ProbeResult) => void, timeoutMs: number): Promise<void> {
    return this.#within(timeoutMs, async (soon) => {
      await this.#send({ $case: "probeTargets", value: targets }, soon);
      for (;;) {
        const frame = await this.#pull(soon);
        if (frame.$case === "probeDone") return;
        if (frame.$case === "probeResult") take(frame.value);
      }
    });
  }

  heard(): Promise<ProbeHeard> {
    return this.#within(HEARD_MS_MAX, async (soon) => {
      await this.#send({ $case: "probeFinish", value: {} }, soon);
      return this.#next("probeHeard", soon);
    });
  }

  close(): void {
    this.#input.end();
    this.#frames.return?.().catch(() => undefined);
  }

  #within<T>(ms: number, action: (soon: AbortSignal) => Promise<T>): Promise<T> {
    const { clock, signal } = this.#options;
    return withDeadline({ clock, ms, what: "the response", parent: signal }, action);
  }

  async #send(frame: Frame, soon: AbortSignal): Promise<void> {
    await this.#input.put({ frame }, soon);
  }

  async #next<Case extends Frame["$case"]>(kind: Case, soon: AbortSignal): Promise<FrameOf<Case>> {
    for (;;) {
      const frame = await this.#pull(soon);
      if (frame.$case === kind) return frame.value as FrameOf<Case>;
    }
  }

  async #pull(soon: AbortSignal): Promise<Frame> {
    for (;;) {
      const next = await abortable(this.#frames.next(), soon);
      const frame = next.done === true ? undefined : next.value.frame;
      if (frame?.$case === "error") throw unavailable(frame.value.message);
      if (next.done === true || frame?.$case === "exit") throw unavailable("the node closed the probe stream early");
      if (frame !== undefined) return frame;
    }
  }
}
