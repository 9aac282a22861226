// Saves the network table to disk, so that a daemon that starts while no manager is reachable can use it, as can the
// DNS stand-in after a crash. Changes are appended at once: concatenated protobuf messages decode as one. The file is
// rewritten at most every two seconds.

import { existsSync } from "node:fs";
import { appendFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../proto/base/clock.ts";
import { syncDirectory, writeAtomic } from "../../../proto/base/durable.ts";
import { errorText, hasErrno } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { NetworkTableMessage } from "../../../proto/gen/networks.ts";
import type { TableChanges } from "../component.ts";
import type { NetworkTableCopy } from "./table.ts";

const FILE = "table";
/** An empty file in the run directory, which stays writable when the disk is full or read-only. */
const OUTDATED_MARKER = "network-table-outdated";
const WRITE_EVERY_MS = 2_000;
/** Further changes are saved only by the rewrite. */
const UNWRITTEN_MAX = 1_000;
/** The protobuf wire type of an entry. The message's other fields are varints. */
const LENGTH_DELIMITED = 2;

export interface TableFileOptions {
  /** `<state>/network`. */
  readonly dir: string;
  /** Cleared by a reboot, like the kernel's networks. */
  readonly runDir: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class TableFile {
  readonly #options: TableFileOptions;
  #encode: (() => Uint8Array) | undefined;
  /** Changes that wait for the disk. */
  readonly #unwritten: Uint8Array[] = [];
  /** Whether this process wrote the file and no append has failed since. */
  #isIntact = false;
  /** The first table is written at once, so that there is a file to append to. */
  #hasNoted = false;
  #cancel: (() => void) | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(options: TableFileOptions) {
    this.#options = options;
  }

  /** Returns undefined if the file is missing or corrupt. Corruption is logged. */
  async read(): Promise<NetworkTableMessage | undefined> {
    try {
      return decodeIntact(await readFile(join(this.#options.dir, FILE)));
    } catch (error) {
      if (!hasErrno(error, "ENOENT"))
        this.#options.logger.warn("failed to read the saved network table; a manager will send it again", {
          error: errorText(error),
        });
      return undefined;
    }
  }

  exists(): boolean {
    return existsSync(join(this.#options.dir, FILE));
  }

  /** Whether saving has failed. Applying the file would then undo newer routes, filters and encryption. */
  isOutdated(): boolean {
    return existsSync(join(this.#options.runDir, OUTDATED_MARKER));
  }

  async remove(): Promise<void> {
    await this.flush();
    this.#isIntact = this.#hasNoted = false;
    await rm(join(this.#options.dir, FILE), { force: true });
  }

  /**
   * Deletes the file if it may list a network as plain that the message encrypts. Call this before `table` takes the
   * message. Writes are not synced and can fail, and a daemon that started from such a file would send in clear again.
   * Without one, it leaves the kernel as it is.
   */
  async discardIfEncrypting({ changes }: NetworkTableMessage, table: NetworkTableCopy): Promise<void> {
    const { dir, logger } = this.#options;
    const mayBePlain = (id: string): boolean => table.networks.get(id)?.encrypted === false || this.isOutdated();
    const isEncrypting = changes.some(
      ({ item }) => item?.$case === "network" && item.value.encrypted && mayBePlain(item.value.id),
    );
    if (!isEncrypting || !this.exists()) return;
    try {
      await this.remove();
      await syncDirectory(dir);
    } catch (error) {
      logger.error("failed to delete the saved network table, which has unencrypted networks", {
        error: errorText(error),
      });
      await this.#markOutdated();
    }
  }

  /** Appends the changes and schedules a rewrite. The table is encoded when the rewrite happens. */
  note(table: NetworkTableCopy, changed: TableChanges): void {
    const changes = table.encodeChanges(changed);
    this.#encode = () => table.encode();
    if (!this.#hasNoted) this.#writing = this.#writing.then(() => this.#write());
    this.#hasNoted = true;
    if (this.#unwritten.length === 0) this.#writing = this.#writing.then(() => this.#append());
    if (this.#unwritten.length < UNWRITTEN_MAX) this.#unwritten.push(changes);
    this.#cancel ??= this.#options.clock.after(WRITE_EVERY_MS, () => {
      this.#cancel = undefined;
      this.#writing = this.#writing.then(() => this.#write());
    });
  }

  /** Writes any pending table now. */
  async flush(): Promise<void> {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#writing = this.#writing.then(() => this.#write());
    await this.#writing;
  }

  async #append(): Promise<void> {
    const bytes = Buffer.concat(this.#unwritten.splice(0));
    // The rewrite that follows reports any problem with the disk.
    if (this.#isIntact) await appendFile(join(this.#options.dir, FILE), bytes).catch(() => this.#markOutdated());
  }

  async #write(): Promise<void> {
    const encode = this.#encode;
    this.#encode = undefined;
    if (encode === undefined) return;
    const { dir, logger, runDir } = this.#options;
    const path = join(dir, FILE);
    this.#isIntact = false;
    try {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      // The table includes them.
      this.#unwritten.length = 0;
      await writeAtomic(path, encode(), { sync: false, mode: 0o666 });
      await rm(join(runDir, OUTDATED_MARKER), { force: true });
      this.#isIntact = true;
    } catch (error) {
      logger.warn("failed to save the network table", { error: errorText(error) });
      await this.#markOutdated();
    }
  }

  async #markOutdated(): Promise<void> {
    const { logger, runDir } = this.#options;
    this.#isIntact = false;
    await writeFile(join(runDir, OUTDATED_MARKER), "").catch((error: unknown) =>
      logger.error("failed to mark the saved network table as outdated", { error: errorText(error) }),
    );
  }
}

function decodeIntact(bytes: Uint8Array): NetworkTableMessage {
  const fields = tableFields(bytes);
  return NetworkTableMessage.decode(fields.length === 0 ? bytes : Buffer.concat(fields));
}

/** Splits the file into protobuf fields. Drops the last if a power failure or a full disk cut its append short. */
export function tableFields(bytes: Uint8Array): readonly Uint8Array[] {
  const fields: Uint8Array[] = [];
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = bytes[at++] ?? 0;
      value += (byte % 128) * scale;
      if (byte < 128) return value;
    }
  };
  while (at < bytes.length) {
    const start = at;
    const [tag, value] = [varint(), varint()];
    if (tag % 8 === LENGTH_DELIMITED) at += value;
    if (at <= bytes.length) fields.push(bytes.subarray(start, at));
  }
  return fields;
}
