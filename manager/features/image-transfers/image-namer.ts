// Passes the names of local images on to other managers, as manager/features/image-transfers/inheritance.ts plans it.

import { Backoff } from "../../../proto/base/backoff.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { NameInheritance } from "./inheritance.ts";
import { transferImage } from "./transfer.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import type { ImageCopierOptions } from "./image-copier.ts";

const COLLECT_MS = 500;
const RETRY = { firstMs: 2_000, maxMs: 60_000 };

export class ImageNamer {
  readonly #options: ImageCopierOptions;
  readonly #names: NameInheritance;
  readonly #loop: WorkerLoop;
  readonly #unrecorded = new Notifier();

  constructor(options: ImageCopierOptions) {
    this.#options = options;
    this.#loop = new WorkerLoop(options);
    this.#names = new NameInheritance(options);
  }

  noteReport(nodeId: string): void {
    this.#names.noteReport(nodeId);
    this.#wake();
  }

  /** Runs until the signal aborts. */
  run(parent: AbortSignal): Promise<void> {
    const { clock, logger, random } = this.#options;
    const backoff = new Backoff({ ...RETRY, random });
    return this.#loop.run(parent, {
      startsIdle: true,
      onCommit: (events) => {
        if (events.some(({ kind }) => kind === "node")) this.#wake();
      },
      step: async (signal) => {
        await clock.sleep(COLLECT_MS, signal);
        const handovers = this.#names.plan();
        this.#unrecorded.raise();
        for (const handover of handovers) {
          const error = await transferImage(this.#options, handover, signal);
          const fields = { image: handover.image.name, node: nodeName(handover.node) };
          if (error === "") logger.info("updated an image name that a manager inherited", fields);
          else logger.warn("failed to pass an image name to another manager; retrying", { ...fields, error });
        }
        if (handovers.length === 0) backoff.reset();
        else await clock.sleep(backoff.nextMs(), signal).then(() => this.#wake());
      },
    });
  }

  /**
   * Stores the names for the next leader. It runs beside `run`, whose transfers can be slow, because a leader that took
   * over meanwhile would pass on an outdated name.
   */
  async record(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    for (;;) {
      await this.#unrecorded.wait(signal);
      await clock.sleep(COLLECT_MS, signal);
      try {
        await this.#names.record();
      } catch (error) {
        if (!isSwarmError(error)) throw error;
        logger.warn("failed to store the names of local images; retrying", { error: errorText(error) });
        await clock.sleep(RETRY.firstMs, signal).then(() => this.#unrecorded.raise());
      }
    }
  }

  #wake(): void {
    if (this.#options.sources.locations.isEmpty) return;
    this.#loop.wake();
    this.#unrecorded.raise();
  }
}
