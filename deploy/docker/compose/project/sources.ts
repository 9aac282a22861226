// Caches the Compose files of a project as YAML documents. Each file is read and parsed once, however often it is
// included or extended, and in either dialect.

import { relative, sep } from "node:path";
import { type SwarmError, exhausted } from "../../../../proto/base/errors.ts";
import { type SourceLocation, errorAt, withErrorContext } from "../location.ts";
import { type Files, type ReadContext, valuesMaxOf } from "../read-context.ts";
import type { Field } from "../schema/field.ts";
import { type YamlDocument, documentsOf } from "../text/tree.ts";

export interface Source {
  /** Absolute, or "-". */
  readonly path: string;
  /** The location of the reference, if another file refers to this one. */
  readonly from?: SourceLocation | undefined;
}

interface Parsed {
  readonly text: string;
  readonly all: readonly YamlDocument[];
}

export class Sources {
  readonly #documents = new Map<string, Parsed>();
  readonly #files: Files;
  readonly #cwd: string;
  #valuesLeft: number;

  constructor(files: Files, cwd: string) {
    this.#files = files;
    this.#cwd = cwd;
    this.#valuesLeft = valuesMaxOf(files);
  }

  /** The path as shown in messages. */
  nameOf(path: string): string {
    if (path === "-") return "stdin";
    const near = relative(this.#cwd, path);
    return near.startsWith(`..${sep}`) ? path : near;
  }

  /** `docker stack` reads only the first document, and rejects a file that has none. Compose skips such a file. */
  roots(source: Source, reading: ReadContext): readonly Field[] {
    const { all, text } = this.#parsed(source);
    const [first, second] = all;
    if (first === undefined && reading.dialect === "stack") throw this.emptyError(source);
    reading.losses.addCommented({ file: this.nameOf(source.path), text });
    const isCut = reading.dialect === "stack" && second !== undefined;
    if (isCut)
      reading.losses.add(second.at, {
        setting: "documents",
        message: "documents after --- are ignored: move them to separate files",
      });
    return (isCut ? all.slice(0, 1) : all).map((document) => ({ node: document.root(), path: [], reading }));
  }

  /** The files that have been read, by path. */
  texts(): readonly (readonly [string, string])[] {
    return [...this.#documents].map(([path, { text }]) => [path, text]);
  }

  emptyError({ path }: Source): SwarmError {
    return errorAt({ file: this.nameOf(path), line: 1 }, "top-level object must be a mapping: the file is empty");
  }

  #parsed({ path, from }: Source): Parsed {
    const known = this.#documents.get(path);
    if (known !== undefined) return known;
    const read = (): string => this.#files.text(path);
    const text = from === undefined ? read() : withErrorContext(from, "compose file", read);
    const file = this.nameOf(path);
    const valuesMax = valuesMaxOf(this.#files);
    const onValue = (): void => {
      this.#valuesLeft -= 1;
      if (this.#valuesLeft < 0) throw exhausted(`${file}: the files have more than ${valuesMax} values`);
    };
    const documents = documentsOf({ file, text }, { valuesMax, onValue }).filter(({ isEmpty }) => !isEmpty);
    this.#documents.set(path, { all: documents, text });
    return { all: documents, text };
  }
}
