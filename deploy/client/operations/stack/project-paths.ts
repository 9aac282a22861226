// Detects paths that lead out of a Compose project, also through symlinks. The project consists of the directories of
// the files given with -c.

import { existsSync, realpathSync } from "node:fs";
import { devNull } from "node:os";
import { dirname, resolve, sep } from "node:path";
import { subpathOf } from "../../../docker/compose/up/layout.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { shellWord } from "../../../../proto/base/shell.ts";
import type { Files } from "../../../docker/compose/read-context.ts";
import { type Consent, READ_PREFIX } from "./consent.ts";

export interface ProjectPathsOptions {
  /** As typed by the user. "-" is stdin. */
  readonly composeFiles: readonly string[];
  readonly envFiles: readonly string[];
  readonly allow: readonly Consent[];
  /** Lists what else the project needs, for the error. */
  readonly survey?: (() => readonly Consent[]) | undefined;
}

export class ProjectPaths {
  readonly #roots: readonly string[];
  readonly #typed: ReadonlySet<string>;
  readonly #allowsAll: boolean;
  readonly #survey: () => readonly Consent[];
  #needed: readonly Consent[] | undefined;

  constructor({ allow, composeFiles, envFiles, survey }: ProjectPathsOptions) {
    this.#survey = () => (survey?.() ?? []).filter((each) => !allow.includes(each));
    const dirs = composeFiles.map((path) => (isStream(path) ? resolve() : dirname(resolve(path))));
    const allowed = allow.filter((each) => each.startsWith(READ_PREFIX)).map((each) => each.slice(READ_PREFIX.length));
    this.#allowsAll = allowed.includes("*");
    this.#roots = [...dirs, devNull, ...allowed].map((path) => targetOf(resolve(path)));
    // An env file in the project is the project's: its author may have replaced it with a symlink.
    const foreign = envFiles.map((path) => resolve(path)).filter((path) => !dirs.some((dir) => isWithin(path, dir)));
    this.#typed = new Set(["-", ...composeFiles.map((path) => resolve(path)), ...foreign]);
  }

  /** Throws for a path outside the project. */
  check(path: string): void {
    const target = this.outside(path);
    if (target === undefined) return;
    const name = target === resolve(path) ? target : `${path} (${target})`;
    const all = [...new Set<Consent>([...(this.#needed ??= this.#survey()), `${READ_PREFIX}${target}`])];
    const needed = all.filter((each) => !all.some((dir) => each.startsWith(`${dir}${sep}`)));
    throw preconditionError(
      sanitizeLine(`${name} is outside the project: if that is intended, add --allow ${shellWord(needed.join(","))}`),
    );
  }

  /** Returns `files` with every read checked. */
  guard(files: Files): Files {
    const checked = (path: string): string => {
      this.check(path);
      return path;
    };
    return {
      text: (path) => files.text(checked(path)),
      bytes: (path) => files.bytes(checked(path)),
      isRegular: (path) => this.outside(path) === undefined && files.isRegular?.(path) !== false,
      isExecutable: (path) => files.isExecutable?.(path) === true,
      permissions: (path) => files.permissions?.(path),
    };
  }

  /** Returns the real path if it needs consent. */
  outside(path: string): string | undefined {
    if (this.#allowsAll || this.#typed.has(path)) return undefined;
    // The kernel applies ".." after a symlink, and parts of Node before it.
    const targets = [path, resolve(path)].filter((each) => existsSync(each)).map(targetOf);
    return targets.find((target) => !this.#roots.some((root) => isWithin(target, root)));
  }
}

export function isStream(path: string): boolean {
  return path === "-" || /^\/(?:dev\/(?:stdin$|fd\/)|proc\/self\/fd\/)/.test(path);
}

function targetOf(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    // What exists without a path is an open pipe or socket, which belongs to no project.
    return existsSync(path) ? "/dev/fd" : path;
  }
}

function isWithin(path: string, dir: string): boolean {
  return subpathOf({ parent: dir, path }) !== undefined;
}
