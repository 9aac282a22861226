// Counts the runs in which each of the leader's passes changed something, so that a pass without work fails the workload.

import { leaderPasses } from "../../../manager/features/catalog.ts";
import type { Logger } from "../../../proto/base/log.ts";

export class PassCounter {
  readonly #counts = new Map(leaderPasses(() => "").map(({ name }) => [name, 0]));

  situations(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#counts].map(([name, count]) => [`changes by the pass "${name}"`, count]));
  }

  watch(logger: Logger): Logger {
    return {
      ...logger,
      child: (component) => this.watch(logger.child(component)),
      debug: (message, fields) => {
        const name = fields?.["pass"];
        if (typeof name === "string") this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
        logger.debug(message, fields);
      },
    };
  }
}
