// Chooses the source address of VXLAN devices. If no interface has the data path address, either it is translated or
// its interface is gone. In the second case sending must fail, because the interface may be a VPN's, and the default
// route would carry the packets in clear text. An address that an interface ever had is therefore recorded.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type { NetworkWorker } from "../../../native/index.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import { type Uplink, canonicalAddress, findUplink } from "./uplink.ts";

/** One line: the node ID and the address. It does not apply to another address, or after the node has rejoined. */
const FILE = "data-path-address";

/** This node's end of the VXLAN tunnels. */
export interface LocalDataPath {
  readonly addr: string;
  /** The UDP port. */
  readonly port: number;
  /** The path MTU. */
  readonly mtu: number;
  /** If absent, an address that no interface has is always taken to be translated. */
  readonly source?: SourceAddress;
}

export interface SourceAddressOptions {
  /** `<state>/network`. */
  readonly dir: string;
  readonly nodeId: string;
  readonly logger: Logger;
}

/** Returns "0.0.0.0" or "::" if the route decides. */
export async function vxlanSource(worker: NetworkWorker, { addr, source }: LocalDataPath): Promise<string> {
  const uplink = await findUplink(worker, addr);
  return source === undefined ? uplink.source : source.choose(addr, uplink);
}

/** Callers must serialize calls. */
export class SourceAddress {
  readonly #options: SourceAddressOptions;
  /** The line that the file should have. Undefined until the file is read. */
  #record: string | undefined;
  #isSaved = true;
  #isMissing = false;

  constructor(options: SourceAddressOptions) {
    this.#options = options;
  }

  async choose(addr: string, { isTranslated, source }: Pick<Uplink, "isTranslated" | "source">): Promise<string> {
    const { dir, logger, nodeId } = this.#options;
    const line = `${nodeId} ${canonicalAddress(addr)}\n`;
    this.#record ??= await this.#read();
    if (!isTranslated && this.#record !== line) [this.#record, this.#isSaved] = [line, false];
    if (!this.#isSaved) await this.#save(this.#record);
    const isMissing = isTranslated && this.#record === line;
    if (isMissing && !this.#isMissing)
      logger.warn(
        "no interface has the data path address any more, so overlay traffic stops until it is back; " +
          `if the address has moved to a NAT gateway, delete ${join(dir, FILE)} and restart tsswarmd`,
        { addr },
      );
    this.#isMissing = isMissing;
    return isMissing ? canonicalAddress(addr) : source;
  }

  async #read(): Promise<string> {
    return (await readTextIfExists(join(this.#options.dir, FILE))) ?? "";
  }

  async #save(line: string): Promise<void> {
    const { dir } = this.#options;
    try {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await writeAtomic(join(dir, FILE), line, { sync: true });
      this.#isSaved = true;
    } catch (error) {
      // A full disk must not keep networks from working. The next check writes the record.
      if (!isDiskFull(error)) throw error;
    }
  }
}
