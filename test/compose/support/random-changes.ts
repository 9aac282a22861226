// Generates the shell commands with which a user or a service changes a project's files.

import { dirname } from "node:path";
import type { Random } from "../../../proto/base/random.ts";
import { BINDS, WRITABLE_FILE } from "../samples/second-day.ts";
import { type Tree, isWithin } from "./trees.ts";

export interface Change {
  readonly path: string;
  readonly command: string;
}

interface Wish {
  readonly author: "user" | "service";
  /** What the author sees. */
  readonly tree: Tree;
  /** No change touches these paths or what they hold. */
  readonly avoided: readonly string[];
}

/** Few enough that both sides sometimes add the same path. */
const NEW_NAMES = ["a", "b", "c d", ".e", "é"];
const ATTEMPTS = 6;

export class RandomChanges {
  readonly #random: Random;
  #count = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.#random.int(0, choices.length)] as T;
  }

  /** The changes touch unrelated paths, so they work in any order. */
  several({ author, avoided, tree }: Wish): readonly Change[] {
    const changes: Change[] = [];
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const [found, { kind }] = this.pick([...tree]);
      const isNew = kind === "directory" && (holdsBind(found) || this.pick([true, false]));
      const path = isNew ? `${found}/${this.pick(NEW_NAMES)}` : found;
      const taken = [...avoided, ...changes.map((change) => change.path)];
      if (taken.some((each) => isWithin(each, path) || isWithin(path, each))) continue;
      changes.push({ path, command: this.pick(this.#commands(path, tree, author)) });
    }
    return changes;
  }

  /** Gives a file a text that it never had. */
  rewrite(path: string, author: Wish["author"]): Change {
    return { path, command: `echo ${this.#text(author)} >'${path}'` };
  }

  #commands(path: string, tree: Tree, author: Wish["author"]): readonly string[] {
    const [quoted, text, entry] = [`'${path}'`, this.#text(author), tree.get(path)];
    const [file, link] = [`echo ${text} >${quoted}`, `ln -s ${this.pick(["..", "/etc/group", text])} ${quoted}`];
    const created = [file, link, `mkdir ${quoted}; echo ${text} >${quoted}/${this.pick(["a", "b"])}`];
    if (entry === undefined) return [file, ...created, `mkdir ${quoted}`];
    if (path === WRITABLE_FILE) return [file];
    const swapped = created.map((command) => `rm -r ${quoted}; ${command}`);
    // A bind that is emptied counts as a fresh clone, which the sequence has as a step of its own.
    const hasSibling = [...tree.keys()].some((other) => other !== path && dirname(other) === dirname(path));
    const removed = hasSibling ? [`rm -r ${quoted}`, `rm -r ${quoted}`] : [];
    if (entry.kind === "link") return [...swapped, ...removed];
    const chmod = `chmod ${(entry.mode ^ 0o050).toString(8)} ${quoted}`;
    const access = author === "user" ? [chmod] : [chmod, `chown 33:33 ${quoted}`];
    return [...swapped, ...removed, ...access, ...(entry.kind === "file" ? [file, file, file] : [])];
  }

  #text(author: Wish["author"]): string {
    return `${author}-${(this.#count += 1)}`;
  }
}

function holdsBind(path: string): boolean {
  return BINDS.some((bind) => isWithin(bind, path));
}
