// The workers' links to each other and to the managers. Each direction can be cut, slow or unreliable on its own.

import type { Random } from "../../../proto/base/random.ts";
import type { WorkloadDeps } from "../workload.ts";

export const MANAGERS = "managers";
const DELAY_MS = 2;

type Link = readonly [from: string, to: string];
/** A number is a delay in milliseconds. An unreliable link loses and reorders messages. */
type Quality = number | "cut" | "good" | "unreliable";

export class Links {
  readonly #qualities = new Map<string, Quality>();
  readonly #deps: WorkloadDeps;
  readonly #random: Random;

  constructor(deps: WorkloadDeps) {
    this.#deps = deps;
    this.#random = deps.fork();
  }

  set(link: Link, quality: Quality): void {
    this.#deps.trace(`link from ${link.join(" to ")}: ${quality}`);
    this.#qualities.set(link.join(), quality);
  }

  /** Cuts both directions. */
  cut(nodeId: string, others: readonly string[]): void {
    for (const other of others.filter((each) => each !== nodeId)) {
      this.set([nodeId, other], "cut");
      this.set([other, nodeId], "cut");
    }
  }

  heal(): void {
    this.#qualities.clear();
  }

  reachesManagers(nodeId: string): boolean {
    return [`${nodeId},${MANAGERS}`, `${MANAGERS},${nodeId}`].every((key) => this.#qualities.get(key) !== "cut");
  }

  /** Resolves when a message arrives, and never if it is lost. */
  cross(link: Link): Promise<void> {
    const { scheduler } = this.#deps;
    const quality = this.#qualities.get(link.join()) ?? "good";
    return new Promise((resolve) => {
      if (quality === "good") scheduler.after(DELAY_MS, resolve);
      else if (typeof quality === "number") scheduler.after(quality, resolve);
      else if (quality === "unreliable" && this.#random.float() < 0.8)
        scheduler.after(this.#random.float() ** 6 * 60_000, resolve);
    });
  }
}
