// A server that runs a project with Docker Compose. Its directory has the services' writes, and gets the edits of a
// laptop's directory as from `git pull`. It is the model of which edits `up` sends, leaves out or refuses.

import { lchownSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { BINDS, SETTINGS, SITE, WRITABLE_FILE } from "../samples/second-day.ts";
import { type Entry, type Tree, differences, hasSameContent, isWithin, patch, readTree } from "./trees.ts";

export function projectTree(dir: string): Tree {
  return readTree(dir, [SITE, WRITABLE_FILE]);
}

/** The innermost writable bind. A read-only one is kept and replaced with its parent, through which services write. */
export function bindOf(path: string): string {
  return BINDS.find((bind) => bind !== SETTINGS && isWithin(path, bind)) ?? "";
}

/** Whether a flag for `given` applies to `path`, which it does not in another bind. */
export function covers(given: string, path: string): boolean {
  return isWithin(path, given) && bindOf(path) === bindOf(given);
}

export class ComposeHost {
  readonly #laptop: string;
  readonly #dir: string;
  /** The laptop's files as they were last pulled. */
  readonly #pulled: Map<string, Entry>;
  #kept: readonly string[] = [];

  constructor({ dir, laptop }: Readonly<Record<"dir" | "laptop", string>>) {
    this.#dir = dir;
    this.#laptop = laptop;
    this.#pulled = new Map(projectTree(laptop));
  }

  /** The paths that the user has changed. An absent or empty bind has none. */
  edits(): readonly string[] {
    const local = projectTree(this.#laptop);
    const hasFiles = (bind: string): boolean =>
      bind === WRITABLE_FILE || [...local.keys()].some((path) => dirname(path) === bind);
    return differences(this.#pulled, local).filter((path) => hasFiles(bindOf(path)));
  }

  /** The paths whose content the services have changed. */
  writes(): readonly string[] {
    const own = projectTree(this.#dir);
    return differences(this.#pulled, own).filter((path) => !hasSameContent(this.#pulled.get(path), own.get(path)));
  }

  /** The conflicts that no `keep` has answered. */
  conflicts(): readonly string[] {
    return this.#allConflicts().filter((path) => !this.#isKept(path));
  }

  /** The edits that a `keep` leaves out. */
  leftOut(): readonly string[] {
    return this.edits().filter((path) => this.#isKept(path));
  }

  keep(path: string): void {
    this.#kept = [...this.#kept, path];
  }

  replace(given: string): void {
    const [local, own] = [projectTree(this.#laptop), projectTree(this.#dir)];
    this.#kept = this.#kept.filter((path) => !covers(given, path));
    const paths = [...new Set([...own.keys(), ...local.keys(), ...this.#pulled.keys()])].sort();
    for (const path of paths.filter((each) => covers(given, each))) {
      overwrite(join(this.#dir, path), { from: projectTree(this.#dir).get(path), to: local.get(path) });
      this.#record(path, local.get(path));
    }
  }

  /** Call it only without conflicts. */
  pull(): void {
    const local = projectTree(this.#laptop);
    this.#kept = this.#lastingKeeps();
    const edits = this.edits().filter((path) => !this.#isKept(path));
    for (const path of edits.toReversed().filter((each) => !local.has(each))) {
      const [full, own] = [join(this.#dir, path), projectTree(this.#dir).get(path)];
      const holdsWrites = own?.kind === "directory" && readdirSync(full).length > 0;
      if (own !== undefined && !holdsWrites) patch(full, { from: own, to: undefined });
    }
    for (const path of edits.filter((each) => local.has(each))) {
      const [from, to, own] = [this.#pulled.get(path), local.get(path), projectTree(this.#dir).get(path)];
      const isDone = hasSameContent(own, to) && !hasSameContent(from, to);
      if (own?.kind !== to?.kind && hasSameContent(from, to)) continue;
      if (!isDone) patch(join(this.#dir, path), { from, to });
    }
    for (const path of edits) this.#record(path, local.get(path));
  }

  #allConflicts(): readonly string[] {
    const [local, own, writes] = [projectTree(this.#laptop), projectTree(this.#dir), this.writes()];
    return this.edits().filter((path) => {
      const [before, next] = [this.#pulled.get(path), local.get(path)];
      if (hasSameContent(own.get(path), next) || hasSameContent(before, next)) return false;
      if (writes.includes(path)) return true;
      if (next === undefined) return false;
      const hasLostParent = writes.includes(dirname(path)) && own.get(dirname(path))?.kind !== "directory";
      return hasLostParent || (next.kind !== "directory" && writes.some((each) => isWithin(each, path)));
    });
  }

  /** An answer lasts until its path has edits that do not conflict, so a fresh clone does not end it. */
  #lastingKeeps(): readonly string[] {
    const [conflicts, edits] = [this.#allConflicts(), this.edits()];
    const hasAny = (given: string, paths: readonly string[]): boolean => paths.some((path) => covers(given, path));
    return this.#kept.filter((given) => hasAny(given, conflicts) || !hasAny(given, edits));
  }

  #isKept(path: string): boolean {
    return this.#lastingKeeps().some((given) => covers(given, path));
  }

  #record(path: string, entry: Entry | undefined): void {
    if (entry === undefined) this.#pulled.delete(path);
    else this.#pulled.set(path, entry);
  }
}

/** Also undoes a service's `chown`. */
function overwrite(path: string, versions: Parameters<typeof patch>[1]): void {
  if (versions.from === undefined && versions.to === undefined) return;
  patch(path, versions);
  if (versions.to !== undefined) lchownSync(path, 0, 0);
}
