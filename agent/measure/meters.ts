// Which containers have their files kept open. They are closed when the container ends: the network's file keeps its namespace alive.

import { CgroupMeter, type Container } from "../../native/index.ts";

const METERS_MAX = 400;
const FILES_A_METER = 8;
/** Of the files that the daemon may have open. */
const SHARE = 1 / 4;

export class Meters {
  readonly #meters = new Map<Container, CgroupMeter>();
  readonly #max: number;

  constructor(fileLimit: number) {
    this.#max = Math.min(METERS_MAX, Math.floor((fileLimit * SHARE) / FILES_A_METER));
  }

  /** To be used at once. Undefined while all are taken. */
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
