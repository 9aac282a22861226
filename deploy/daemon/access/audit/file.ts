// A bounded file of JSON lines. When it is full it becomes `<path>.1`, replacing the previous one.

import { mkdir, open, rename, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { unlessMissing } from "../../../../proto/base/disk.ts";
import { readTextIfExists } from "../../../../proto/base/optional-files.ts";
import { AuditEntry } from "../../../../proto/gen/audit.ts";

export class AuditFile {
  readonly #path: string;
  readonly #bytesMax: number;
  #last: Promise<unknown> = Promise.resolve();
  /** False until a write has succeeded: a crash or a full disk may have left part of a line. */
  #endsWithNewline = false;

  constructor(path: string, bytesMax: number) {
    this.#path = path;
    this.#bytesMax = bytesMax;
  }

  /** Rejects with the system's error. */
  append(entry: AuditEntry): Promise<void> {
    return this.#inTurn(async () => {
      const line = `${this.#endsWithNewline ? "" : "\n"}${JSON.stringify(entry)}\n`;
      this.#endsWithNewline = false;
      await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
      const size = (await stat(this.#path).catch(unlessMissing))?.size ?? 0;
      if (size + Buffer.byteLength(line) > this.#bytesMax) await rename(this.#path, `${this.#path}.1`);
      await using file = await open(this.#path, "a", 0o600);
      await file.appendFile(line);
      this.#endsWithNewline = true;
    });
  }

  /** Oldest first. Incomplete lines are skipped. */
  read(): Promise<readonly AuditEntry[]> {
    return this.#inTurn(async () => {
      const paths = [`${this.#path}.1`, this.#path];
      const texts = await Promise.all(paths.map((path) => readTextIfExists(path)));
      return texts.flatMap((text) => text?.split("\n") ?? []).flatMap(parseLine);
    });
  }

  #inTurn<T>(action: () => Promise<T>): Promise<T> {
    const result = this.#last.then(action);
    this.#last = result.catch(() => undefined);
    return result;
  }
}

function parseLine(line: string): readonly AuditEntry[] {
  try {
    return line.startsWith("{") ? [AuditEntry.fromPartial(JSON.parse(line) as AuditEntry)] : [];
  } catch (error) {
    if (error instanceof SyntaxError) return [];
    throw error;
  }
}
