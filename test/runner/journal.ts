// Records the jobs that passed, so that an interrupted or failed run can resume.

import { createHash } from "node:crypto";
import { existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT, projectFiles } from "../support/source-tree.ts";
import type { Result } from "./execute.ts";

interface Entry extends Result {
  readonly revision: string;
}

/** Identifies what results depend on: the project's files, and settings such as the seed. */
export function currentRevision(env: NodeJS.ProcessEnv): string {
  const settings = Object.keys(env).filter((name) => name.startsWith("TSSWARM_"));
  const hash = createHash("sha256").update(JSON.stringify(env, settings.sort()));
  for (const path of projectFiles()
    .map((file) => join(ROOT, file))
    .sort())
    if (statSync(path, { throwIfNoEntry: false })?.isFile() === true) hash.update(path).update(readFileSync(path));
  return hash.digest("hex");
}

export class Journal {
  readonly passed: Entry[];
  readonly #path: string;
  readonly #revision: string;

  constructor(path: string, revision: string, { keepsOutdated }: { readonly keepsOutdated: boolean }) {
    this.#path = path;
    this.#revision = revision;
    const entries = existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Entry[]) : [];
    this.passed = entries.filter((entry) => keepsOutdated || entry.revision === revision);
  }

  /** The number of results from other revisions. */
  get outdated(): number {
    return this.passed.filter(({ revision }) => revision !== this.#revision).length;
  }

  add(result: Result): void {
    if (result.failed > 0) return;
    this.passed.push({ ...result, revision: this.#revision });
    writeFileSync(`${this.#path}.new`, JSON.stringify(this.passed), { flush: true });
    renameSync(`${this.#path}.new`, this.#path);
  }

  remove(): void {
    rmSync(this.#path, { force: true });
  }
}
