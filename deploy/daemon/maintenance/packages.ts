// The packages that this node stores: the installed one, to return to, and during an upgrade the next one.

import { createHash } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { lstat, mkdir, readdir, rm, statfs } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { checkSpace } from "../../../proto/base/disk-space.ts";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { syncDirectory, writeAtomic } from "../../../proto/base/durable.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import { type PackageImage, PackageInfo } from "../../../proto/gen/maintenance.ts";

/** A package unpacks to about four times its size, and an archive's files exist twice while it is installed. */
const INSTALL_FACTOR = 8;
const CHECKSUM = ".sha256";

export interface PackageStoreOptions {
  readonly dir: string;
  /** The installation's directory. */
  readonly programs: string;
  /** Returns the root directory of the image. */
  readonly fetchImage: (id: string, signal: AbortSignal) => Promise<string>;
  readonly removeImages: (signal: AbortSignal) => Promise<void>;
}

export class PackageStore {
  readonly #options: PackageStoreOptions;

  constructor(options: PackageStoreOptions) {
    this.#options = options;
  }

  path({ architecture, format, version }: PackageInfo = PackageInfo.create()): string {
    return join(this.#options.dir, encodeURIComponent(`tsswarm_${version}_${architecture}.${format}`));
  }

  has(info: PackageInfo | undefined): boolean {
    return info !== undefined && existsSync(this.path(info));
  }

  /** A package may have been stored for months, and a damaged one would leave the node without a way back. */
  async removeIfDamaged(info: PackageInfo, signal: AbortSignal): Promise<void> {
    if (!this.has(info)) return;
    const hash = createHash("sha256");
    await pipeline(createReadStream(this.path(info)), hash, { signal });
    if (hash.digest("hex") !== (await readTextIfExists(this.path(info) + CHECKSUM))) await rm(this.path(info));
  }

  /** Also checks that there is room to install it. */
  async fetch({ imageId, info, sha256 }: PackageImage, signal: AbortSignal): Promise<void> {
    const { dir, fetchImage, programs } = this.#options;
    const damaged = preconditionError(`package ${info?.version} does not match its checksum; start the upgrade again`);
    const source = join(await fetchImage(imageId, signal), "package");
    const file = await lstat(source).catch(unlessMissing);
    if (file?.isFile() !== true) throw damaged;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await syncDirectory(dirname(dir));
    checkSpace(await statfs(dir), { needBytes: file.size, what: `the package in ${dir}` });
    async function* verified(): AsyncGenerator<Uint8Array> {
      const hash = createHash("sha256");
      for await (const chunk of createReadStream(source, { signal }) as AsyncIterable<Buffer>) {
        hash.update(chunk);
        yield chunk;
      }
      if (hash.digest("hex") !== sha256) throw damaged;
    }
    await writeAtomic(this.path(info) + CHECKSUM, sha256, { sync: true });
    await writeAtomic(this.path(info), verified(), { sync: true });
    checkSpace(await statfs(programs), { needBytes: INSTALL_FACTOR * file.size, what: `an upgrade of ${programs}` });
  }

  async keepOnly(info: PackageInfo | undefined, signal: AbortSignal): Promise<void> {
    const { dir, removeImages } = this.#options;
    for (const name of (await readdir(dir).catch(unlessMissing)) ?? [])
      if (join(dir, basename(name, CHECKSUM)) !== this.path(info)) await rm(join(dir, name));
    await removeImages(signal);
  }
}
