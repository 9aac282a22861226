// Displays transfer progress per layer like Docker. A terminal of any size is redrawn in place, and other outputs get a
// line per status change.

import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { ImageProgress } from "../../../proto/gen/local.ts";
import { progressText } from "../../docker/json/image-progress.ts";
import type { Context } from "../context.ts";

/** Minimum time between redraws. */
const PAUSE_MS = 100;
/** Narrower terminals show sizes without a progress bar. */
const BAR_COLUMNS_MIN = 110;

export class LayerScreen {
  readonly #context: Context;
  /** The latest progress of each layer, in order of arrival. */
  readonly #layers = new Map<string, ImageProgress>();
  /** The lines above the cursor that the next draw replaces. */
  #drawn: readonly string[] = [];
  #drawnAtMs = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  show(step: ImageProgress): void {
    if (step.layer === "") {
      this.end();
      this.#context.stdout.write(`${sanitizeLine(step.status)}\n`);
      return;
    }
    const isNew = this.#layers.get(step.layer)?.status !== step.status;
    this.#layers.set(step.layer, step);
    if (this.#context.stdout.isTTY !== true) {
      if (isNew && step.doneBytes === 0 && step.totalBytes === 0)
        this.#context.stdout.write(`${sanitizeLine(`${step.layer}: ${step.status}`)}\n`);
    } else if (isNew || this.#context.now() - this.#drawnAtMs >= PAUSE_MS) {
      this.#draw(this.#fitting());
    }
  }

  /** Draws the final state of all layers and leaves it on the screen. */
  end(): void {
    if (this.#context.stdout.isTTY === true && this.#layers.size > 0) this.#draw([...this.#layers.values()]);
    this.#layers.clear();
    this.#drawn = [];
  }

  #draw(steps: readonly ImageProgress[]): void {
    const { columns, rows } = this.#size();
    // If the terminal has shrunk, the position of the old lines is unknown. They are left alone, and drawing continues
    // below.
    const isLost = this.#drawn.length >= rows || this.#drawn.some((line) => line.length >= columns);
    const up = isLost || this.#drawn.length === 0 ? "" : `\x1b[${this.#drawn.length}A`;
    const lines = steps.map((step) => lineOf(step, columns).slice(0, columns - 1));
    this.#context.stdout.write(`${up}\x1b[J${lines.map((line) => `${line}\n`).join("")}`);
    this.#drawn = lines;
    this.#drawnAtMs = this.#context.now();
  }

  /** Returns as many layers as fit on the terminal. Layers without byte counts are dropped first. */
  #fitting(): readonly ImageProgress[] {
    const steps = [...this.#layers.values()];
    const room = Math.max(1, this.#size().rows - 1);
    let surplus = steps.length - room;
    const open = steps.filter((step) => !(step.totalBytes === 0 && surplus-- > 0));
    return open.slice(-room);
  }

  /** A terminal of unknown size reports 0. */
  #size(): { readonly columns: number; readonly rows: number } {
    const { columns = 0, rows = 0 } = this.#context.stdout;
    return { columns: columns > 0 ? columns : 80, rows: rows > 0 ? rows : 24 };
  }
}

function lineOf(step: ImageProgress, columns: number): string {
  const progress = progressText(step, { withBar: columns > BAR_COLUMNS_MIN });
  return sanitizeLine(`${step.layer}: ${step.status}${progress === "" ? "" : ` ${progress}`}`);
}
