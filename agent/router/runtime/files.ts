// Writes the files that HAProxy reads when it starts or reloads.

import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { CERTIFICATE_DIRECTORY, CERTIFICATE_LIST, type CertificateFile, listLine } from "../config/certificates.ts";
import { CONFIG_FILE, JAIL } from "../config/config-file.ts";
import { HOLD_FILE, HOLD_SCRIPT } from "../config/hold.ts";
import { MAP_NAMES, type Maps, mapFile } from "../config/maps.ts";

/** Skips files whose content it has written before. All have mode 0600. */
export class ConfigFiles {
  readonly #directory: string;
  readonly #written = new Map<string, string>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Creates the directories, and makes the next writes unconditional. */
  async reset(): Promise<void> {
    this.#written.clear();
    for (const name of [CERTIFICATE_DIRECTORY, JAIL])
      await mkdir(join(this.#directory, name), { recursive: true, mode: 0o700 });
  }

  async writeRouting(config: string, maps: Maps, others: Readonly<Record<string, string>> = {}): Promise<void> {
    for (const [name, content] of Object.entries({ [HOLD_FILE]: HOLD_SCRIPT, ...others }))
      await this.#write(name, content);
    for (const name of MAP_NAMES)
      await this.#write(mapFile(name), Array.from(maps[name], ([key, value]) => `${key} ${value}\n`).join(""));
    await this.#write(CONFIG_FILE, config);
  }

  /** Removes all other certificates. One that HAProxy rejects would keep it from starting, so pass only accepted ones. */
  async writeCertificates(files: readonly CertificateFile[]): Promise<void> {
    const list = files.map((file) => `${listLine(file)}\n`).join("");
    if (this.#written.get(CERTIFICATE_LIST) === list) return;
    for (const { path, pem } of files) await this.#write(path, pem);
    await this.#write(CERTIFICATE_LIST, list);
    const listed = new Set(files.map(({ path }) => path));
    for (const name of await readdir(join(this.#directory, CERTIFICATE_DIRECTORY))) {
      const path = `${CERTIFICATE_DIRECTORY}/${name}`;
      if (listed.has(path)) continue;
      this.#written.delete(path);
      await rm(join(this.#directory, path), { force: true });
    }
  }

  /** Paths of the certificates that an earlier HAProxy accepted. */
  async storedCertificates(): Promise<Set<string>> {
    const names = await readdir(join(this.#directory, CERTIFICATE_DIRECTORY));
    return new Set(names.map((name) => `${CERTIFICATE_DIRECTORY}/${name}`));
  }

  async #write(name: string, content: string): Promise<void> {
    if (this.#written.get(name) === content) return;
    await writeAtomic(join(this.#directory, name), content, { sync: false });
    this.#written.set(name, content);
  }
}
