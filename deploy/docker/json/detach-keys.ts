// Detects the key sequence that detaches from a container and leaves it running, such as "ctrl-p,ctrl-q".

import { invalid } from "../../../proto/base/errors.ts";

const KEYS_MAX = 32;

export class DetachKeys {
  readonly #keys: readonly number[];
  /** Input that is held back because it matches the start of the sequence. */
  readonly #held: number[] = [];

  /** An empty string means ctrl-p,ctrl-q. Throws InvalidArgument. */
  static of(text: string): DetachKeys {
    const names = (text === "" ? "ctrl-p,ctrl-q" : text).split(",");
    if (names.length > KEYS_MAX) throw invalid(`invalid detach keys: more than ${KEYS_MAX}`);
    return new DetachKeys(names.map(codeOf));
  }

  private constructor(keys: readonly number[]) {
    this.#keys = keys;
  }

  /** `passed` is the input to forward to the container. */
  take(typed: Uint8Array): { readonly passed: Uint8Array; readonly isDetached: boolean } {
    const held = this.#held;
    const passed: number[] = [];
    for (const byte of typed) {
      held.push(byte);
      while (held.some((key, at) => key !== this.#keys[at])) passed.push(...held.splice(0, 1));
      if (held.length === this.#keys.length) break;
    }
    return { passed: Uint8Array.from(passed), isDetached: held.length === this.#keys.length };
  }
}

function codeOf(name: string): number {
  if (/^[ -~]$/.test(name)) return name.charCodeAt(0);
  if (/^ctrl-[a-z@[\\\]^_]$/i.test(name)) return name.charCodeAt("ctrl-".length) & 0x1f;
  if (name === "DEL") return 0x7f;
  throw invalid(`invalid detach key "${name}": it must be one character, or ctrl- followed by one of a-z @ [ \\ ] ^ _`);
}
