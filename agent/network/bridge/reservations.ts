// Stores each container's address and published ports in a JSON file, so that a restarted agent knows what its running
// containers hold. The file is not synced, because containers do not survive a power failure either.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { causedBy, errorText, hasErrno } from "../../../proto/base/errors.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import { parseAddress } from "../../../proto/base/ip.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { PortConfig } from "../../../proto/gen/specs.ts";

export interface Reserved {
  readonly address: string;
  /** Absent if the container has no IPv6 address on the bridge. */
  readonly addressV6?: string;
  readonly ports: readonly PortConfig[];
}

export interface SavedNetwork {
  readonly subnet: string | undefined;
  readonly subnetV6: string | undefined;
  readonly lastOffset: number;
  readonly reserved: ReadonlyMap<string, Reserved>;
}

const FILE = "reservations.json";

export class ReservationFile {
  readonly #dir: string;
  readonly #logger: Logger;
  #writing: Promise<void> = Promise.resolve();
  #next: SavedNetwork | undefined;

  constructor(options: { readonly dir: string; readonly logger: Logger }) {
    this.#dir = options.dir;
    this.#logger = options.logger;
  }

  /**
   * A missing file reads as empty. So does a corrupt one, which is logged. Running containers are then disconnected, so
   * no address is assigned twice.
   */
  async read(): Promise<SavedNetwork> {
    const onDamaged = (error: unknown): void =>
      this.#logger.error("failed to read address reservations; starting with none", { error: errorText(error) });
    return (await readJsonFile(join(this.#dir, FILE), { bestEffort: true, decode, onDamaged })) ?? decode({});
  }

  /** Resolves once this state or a later one is written. Calls made during a write share the next write. */
  async write(state: SavedNetwork): Promise<void> {
    const isFirst = this.#next === undefined;
    this.#next = state;
    if (isFirst) this.#writing = this.#writing.catch(() => undefined).then(() => this.#writeNext());
    await this.#writing;
  }

  async #writeNext(): Promise<void> {
    const state = this.#next;
    this.#next = undefined;
    if (state === undefined) return;
    const path = join(this.#dir, FILE);
    const saved = { ...state, reserved: Object.fromEntries(state.reserved) };
    try {
      await mkdir(this.#dir, { recursive: true, mode: 0o700 });
      await writeAtomic(path, JSON.stringify(saved), { sync: false, mode: 0o666 });
    } catch (error) {
      const code = hasErrno(error, "ENOSPC") ? "ResourceExhausted" : "Internal";
      throw causedBy(error, code, "failed to save container address reservations");
    }
  }
}

interface SavedReservation extends Omit<Reserved, "ports"> {
  readonly ports: readonly Partial<PortConfig>[];
}

function decode(saved: {
  readonly subnet?: string;
  /** A daemon without IPv6 on the bridge wrote neither this field nor IPv6 addresses. */
  readonly subnetV6?: string;
  readonly lastOffset?: number;
  readonly reserved?: Readonly<Record<string, SavedReservation>>;
}): SavedNetwork {
  const reserved = Object.entries(saved.reserved ?? {}).map(
    ([id, { ports, ...addresses }]) =>
      [id, { ...addresses, ports: ports.map((port) => PortConfig.fromPartial(port)) }] as const,
  );
  for (const [id, { address, addressV6 = address }] of reserved)
    if ([address, addressV6].some((text) => parseAddress(text) === undefined))
      throw new Error(`invalid address for container ${id}`);
  const { subnet, subnetV6, lastOffset = 0 } = saved;
  return { subnet, subnetV6, lastOffset, reserved: new Map(reserved) };
}
