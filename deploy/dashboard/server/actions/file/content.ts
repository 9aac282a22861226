// Checks the content that a page sent, and reads and compares the content of configs.

import { isUtf8 } from "node:buffer";
import { invalid } from "../../../../../proto/base/errors.ts";
import { FILE_BYTES_MAX } from "../../../../../proto/model/secrets/files.ts";
import type { SetFileAction } from "../../../api/files.ts";
import { type Fields, malformed, text } from "../fields.ts";

const CHANGES_MAX = 400;
/** Beyond a change of this many lines, some equal lines are also listed as replaced. */
const LOOKAHEAD = 100;

type Versions<T> = Readonly<Record<"before" | "after", T>>;

export function contentOf({ data, name, noun }: Fields): Pick<SetFileAction, "noun" | "name" | "data"> {
  if ((noun !== "secret" && noun !== "config") || typeof data !== "string") throw malformed();
  const bytes = Buffer.from(data, "base64");
  if (bytes.toString("base64") !== data) throw malformed();
  if (bytes.length === 0 || bytes.length > FILE_BYTES_MAX[noun])
    throw invalid(`a ${noun} must not be empty or exceed ${FILE_BYTES_MAX[noun] / 1024} KiB`);
  return { noun, name: text(name, `${noun} name`), data };
}

/** Returns undefined for binary data. Keeps a byte order mark. */
export function textOf(data: Uint8Array): string | undefined {
  return isUtf8(data) && !data.includes(0) ? Buffer.from(data).toString() : undefined;
}

export function contentChanges(data: Versions<Uint8Array>): readonly string[] {
  const [before, after] = [data.before, data.after].map((each) => textOf(each)?.split("\n"));
  if (before === undefined || after === undefined)
    return [`~ content: ${data.before.length} bytes -> ${data.after.length} bytes`];
  const changes: string[] = [];
  const add = (sign: string, lines: readonly string[], at: number): void => {
    changes.push(`${sign} line ${at + 1}: ${lines[at] ?? ""}`);
  };
  for (let [from, to] = [0, 0]; from < before.length || to < after.length;) {
    if (before[from] === after[to]) [from, to] = [from + 1, to + 1];
    else if (changes.length >= CHANGES_MAX) return [...changes, "~ further lines"];
    else {
      const next = nextMatch({ before: before.slice(from, from + LOOKAHEAD), after: after.slice(to, to + LOOKAHEAD) });
      for (let left = next.before; left > 0; left--) add("-", before, from++);
      for (let left = next.after; left > 0; left--) add("+", after, to++);
    }
  }
  return changes;
}

/** The positions of the nearest line that both lists have, or else their ends. */
function nextMatch({ after, before }: Versions<readonly string[]>): Versions<number> {
  return before.reduce(
    (best, line, index) => {
      const at = after.indexOf(line);
      return at >= 0 && index + at < best.before + best.after ? { before: index, after: at } : best;
    },
    { before: before.length, after: after.length },
  );
}
