// Splits restic's output as it arrives, because it can be larger than the daemon's memory.

import { LineSplitter } from "../../../proto/base/line-splitter.ts";

const LINE_CHARS_MAX = 1_048_576;

export function eachLine(take: (line: string) => void, end: RegExp = /\n/): (chunk: Buffer | string) => void {
  const splitter = new LineSplitter({ lengthMax: LINE_CHARS_MAX, onExcess: "drop", end });
  return (chunk) => {
    for (const line of splitter.write(chunk)) take(line);
  };
}
