// Keeps firewalld configured for containers. From version 2.2 it owns its table, so our accept rules cannot go there.
// That table shows when firewalld starts, reloads or changes, and it is called only then.

import { FIREWALLD_NAME, FIREWALLD_TABLE, Firewalld, type NetworkWorker, nftables } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { isInstalled } from "../../../proto/base/installed.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { ensureService, ensureZone } from "./firewalld-config.ts";
import { HostChains } from "./host-chains.ts";

const CHECK_MS = 5_000;

export interface FirewalldWatchOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns our interfaces. A name that ends with "+" matches by prefix. */
  readonly interfaces: () => readonly string[];
}

export class FirewalldWatch {
  readonly #options: FirewalldWatchOptions;
  readonly #turn: Semaphore = new Semaphore(1);
  /** Identifies the rules and interfaces as they were before the last successful update. */
  #state = "";
  #defaultZone = "public";
  #lastError = "";
  #updating: Promise<void> = Promise.resolve();

  constructor(options: FirewalldWatchOptions) {
    this.#options = options;
  }

  /** Checks now, and then periodically until the signal aborts. */
  async start(signal: AbortSignal): Promise<void> {
    await this.ensure(signal);
    this.#options.clock.sleep(CHECK_MS, signal).then(
      () => void this.start(signal),
      () => undefined,
    );
  }

  /** Only warns of a failure, because the next check tries again. */
  async ensure(signal: AbortSignal): Promise<void> {
    if (!isInstalled("firewalld", process.env)) return;
    try {
      await this.#turn.run(() => (this.#updating = this.#update(signal)), signal);
      this.#lastError = "";
    } catch (cause) {
      const error = errorText(cause);
      if (!signal.aborted && error !== this.#lastError)
        this.#options.logger.warn("failed to configure firewalld, which may block containers", { error });
      this.#lastError = error;
    }
  }

  /** Waits for a running update, which may still have to restore the administrator's runtime settings. */
  async idle(): Promise<void> {
    await this.#updating.catch(() => undefined);
  }

  async #update(signal: AbortSignal): Promise<void> {
    const { logger, worker } = this.#options;
    const [tables = []] = await worker.run([{ protocol: "nftables", messages: [nftables.dumpTables()] }]);
    const table = nftables.tablesOf(tables).find((each) => each.table === FIREWALLD_TABLE.table);
    if (table === undefined) return;
    const interfaces = this.#options.interfaces();
    // These chains hold the zones' interfaces and what the default and trusted zones open. Handles are never reused.
    const chains = [
      "filter_INPUT_POLICIES",
      "filter_IN_trusted_deny",
      `filter_IN_${this.#defaultZone}_allow`,
      `filter_IN_${this.#defaultZone}_deny`,
    ];
    const host = new HostChains(worker);
    const rules = (await Promise.all(chains.map((chain) => host.rulesOf({ ...FIREWALLD_TABLE, chain })))).flat();
    const state = [table.handle, Buffer.concat(rules.map(({ handle }) => handle)).toString("hex"), interfaces].join();
    if (state === this.#state) return;
    const firewalld = await Firewalld.open(signal);
    await ensureService(firewalld);
    if (table.isOwned || (await firewalld.call<string[]>("config.getZoneNames")).includes(FIREWALLD_NAME))
      await ensureZone(firewalld, interfaces, logger);
    this.#defaultZone = await firewalld.call("getDefaultZone");
    this.#state = state;
  }
}
