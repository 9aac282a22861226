// A bounded file of JSON lines. When it is full it becomes `<path>.1`, replacing the previous one.

import { appendFile, mkdir, rename, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { unlessMissing } from "../../../../proto/base/disk.ts";
import { exhausted } from "../../../../proto/base/errors.ts";
import { readTextIfExists } from "../../../../proto/base/optional-files.ts";
import { AuditEntry } from "../../../../proto/gen/audit.ts";

const WAITING_BYTES_MAX = 4 * 1024 * 1024;
/** A batch is never split, so small ones keep the files nearly full. */
const BATCHES_PER_FILE = 16;

interface Batch {
  text: string;
  bytes: number;
  readonly written: Promise<void>;
}

export class AuditFile {
  readonly #path: string;
  readonly #bytesMax: number;
  #last: Promise<unknown> = Promise.resolve();
  /** False until a write has succeeded: a crash or a full disk may have left part of a line. */
  #endsWithNewline = false;
  #next: Batch | undefined;
  #waitingBytes = 0;

  constructor(path: string, bytesMax: number) {
    this.#path = path;
    this.#bytesMax = bytesMax;
  }

  /** Entries that arrive during a write share the next one. Rejects with the system's error, or ResourceExhausted. */
  async append(entry: AuditEntry): Promise<void> {
    if (this.#waitingBytes > WAITING_BYTES_MAX) throw exhausted("the disk does not keep up with the audit log");
    const line = `${JSON.stringify(entry)}\n`;
    const bytes = Buffer.byteLength(line);
    if (this.#next === undefined || this.#next.bytes + bytes >= this.#bytesMax / BATCHES_PER_FILE) {
      const batch: Batch = { text: "", bytes: 0, written: this.#inTurn(() => this.#write(batch)) };
      this.#next = batch;
    }
    this.#next.text += line;
    this.#next.bytes += bytes;
    this.#waitingBytes += bytes;
    await this.#next.written;
  }

  async #write(batch: Batch): Promise<void> {
    if (this.#next === batch) this.#next = undefined;
    this.#waitingBytes -= batch.bytes;
    const text = `${this.#endsWithNewline ? "" : "\n"}${batch.text}`;
    this.#endsWithNewline = false;
    await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
    const size = (await stat(this.#path).catch(unlessMissing))?.size ?? 0;
    if (size + Buffer.byteLength(text) > this.#bytesMax) await rename(this.#path, `${this.#path}.1`);
    await appendFile(this.#path, text, { mode: 0o600 });
    this.#endsWithNewline = true;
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
