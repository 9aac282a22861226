// Persists recent events across daemon restarts, as JSON lines in two rotating files. Writes are asynchronous and never
// synced, and unreadable lines are skipped.

import { appendFile, mkdir, readFile, rename } from "node:fs/promises";
import { join } from "node:path";
import { errorText } from "../../proto/base/errors.ts";
import { tryParseJson } from "../../proto/base/json.ts";
import type { Logger } from "../../proto/base/log.ts";
import { EVENTS_RETAINED, type EngineEvent, type EventStore } from "./events.ts";

/** The number is the format version. */
const [OLDER, NEWER] = ["older-1.jsonl", "newer-1.jsonl"];
/** Size limit of each file and of the write queue. Events that do not fit in the queue are not written. */
export const EVENT_FILE_BYTES = 4_194_304;

interface Options {
  readonly dir: string;
  readonly logger: Logger;
}

export class EventFiles implements EventStore {
  readonly #options: Options;
  #newer = { events: 0, bytes: 0 };
  #waiting = { events: 0, bytes: 0, text: "" };
  #written: Promise<void> = Promise.resolve();
  #isFailing = false;

  constructor(options: Options) {
    this.#options = options;
  }

  async load(): Promise<{ readonly events: readonly EngineEvent[]; readonly isAll: boolean }> {
    // A missing or unreadable file must not prevent the daemon from starting.
    const read = (name: string): Promise<string> => readFile(join(this.#options.dir, name), "utf8").catch(() => "");
    const [older, newer] = await Promise.all([read(OLDER), read(NEWER)]);
    this.#newer = { events: newer.split("\n").length - 1, bytes: Buffer.byteLength(newer) };
    return {
      events: (older + newer).split("\n").slice(-EVENTS_RETAINED).flatMap(eventIn),
      isAll: older === "" && this.#newer.events <= EVENTS_RETAINED,
    };
  }

  add(event: EngineEvent): void {
    // The leading newline terminates any torn line before it.
    const line = `\n${JSON.stringify(event)}`;
    const { events, text } = this.#waiting;
    const bytes = this.#waiting.bytes + Buffer.byteLength(line);
    if (bytes > EVENT_FILE_BYTES) return;
    this.#waiting = { events: events + 1, bytes, text: text + line };
    if (events === 0) this.#written = this.#written.then(() => this.#write());
  }

  /** Resolves when all added events are written or have failed. */
  flush(): Promise<void> {
    return this.#written;
  }

  async #write(): Promise<void> {
    const { dir, logger } = this.#options;
    const { bytes, events, text } = this.#waiting;
    this.#waiting = { events: 0, bytes: 0, text: "" };
    try {
      if (this.#newer.events === 0 || this.#isFailing) await mkdir(dir, { recursive: true, mode: 0o700 });
      if (this.#newer.events >= EVENTS_RETAINED || this.#newer.bytes + bytes > EVENT_FILE_BYTES) {
        this.#newer = { events: 0, bytes: 0 };
        await rename(join(dir, NEWER), join(dir, OLDER));
      }
      await appendFile(join(dir, NEWER), text, { mode: 0o600 });
      this.#newer = { events: this.#newer.events + events, bytes: this.#newer.bytes + bytes };
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing)
        logger.warn("failed to write events to disk; they will be lost on restart", { error: errorText(error) });
      this.#isFailing = true;
    }
  }
}

function eventIn(line: string): readonly EngineEvent[] {
  const event = Object(tryParseJson(line)) as EngineEvent;
  const hasTexts = [event.type, event.action, event.id].every((text) => typeof text === "string");
  return hasTexts && Number.isSafeInteger(event.atUs) && event.attributes instanceof Object ? [event] : [];
}
