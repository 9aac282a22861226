// Persists a manager's no-quorum alert so that it can be resolved after a restart. The marker is an empty file with the
// data in its name, so it is never half written and needs no block on a full disk. Disk errors never delay an alert.

import { type Disk, diskErrorCode } from "../../../proto/base/disk.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { Outage } from "./quorum.ts";

export interface MarkerOptions {
  readonly disk: Disk;
  readonly dir: string;
  readonly logger: Logger;
}

const NAME = /^no-quorum-v1-(\d{1,15})-(\w+)$/;

export class QuorumMarker {
  readonly #options: MarkerOptions;
  readonly #changed = new Notifier();
  #outage: Outage | undefined;

  constructor(options: MarkerOptions) {
    this.#options = options;
  }

  async read(): Promise<Outage | undefined> {
    const names = await this.#names().catch((error: unknown) => this.#warn(error));
    const [, since, id] = NAME.exec(names?.at(-1) ?? "") ?? [];
    return id === undefined ? undefined : { id, sinceMs: Number(since) };
  }

  /** `run` writes the marker in the background. */
  set(outage: Outage | undefined): void {
    this.#outage = outage;
    this.#changed.raise();
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#changed.wait(signal);
      await this.#write(this.#outage).catch((error: unknown) => this.#warn(error));
    }
  }

  async #write(outage: Outage | undefined): Promise<void> {
    const { dir, disk } = this.#options;
    const wanted = outage && `no-quorum-v1-${Math.floor(outage.sinceMs)}-${outage.id}`;
    const names = await this.#names();
    if (wanted !== undefined && !names.includes(wanted)) await (await disk.open(`${dir}/${wanted}`, "create")).close();
    for (const name of names) if (name !== wanted) await disk.remove(`${dir}/${name}`);
    await disk.syncDir(dir);
  }

  async #names(): Promise<readonly string[]> {
    const { dir, disk } = this.#options;
    return (await disk.list(dir)).filter((name) => NAME.test(name)).sort();
  }

  #warn(error: unknown): undefined {
    const code = diskErrorCode(error);
    if (code === "") throw error;
    this.#options.logger.warn("failed to persist the no-quorum alert", { error: code });
  }
}
