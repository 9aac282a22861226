// Keeps containers' stats files open between samples. They are closed when the container exits, because the open
// net/dev file would keep its network namespace alive.

import { CgroupMeter, type Container } from "../../native/index.ts";

const METERS_MAX = 400;
const FILES_A_METER = 8;
/** The share of the daemon's open file limit that meters may use. */
const SHARE = 1 / 4;

export class Meters {
  readonly #meters = new Map<Container, CgroupMeter>();
  readonly #max: number;

  constructor(fileLimit: number) {
    this.#max = Math.min(METERS_MAX, Math.floor((fileLimit * SHARE) / FILES_A_METER));
  }

  /** Use the result immediately. Returns undefined if the limit on meters is reached. */
  of(running: Container): CgroupMeter | undefined {
    if (this.#meters.has(running) || this.#meters.size >= this.#max) return this.#meters.get(running);
    const meter = new CgroupMeter();
    this.#meters.set(running, meter);
    const close = (): void => {
      meter.close();
      this.#meters.delete(running);
    };
    running.wait(new AbortController().signal).then(close, close);
    return meter;
  }
}
