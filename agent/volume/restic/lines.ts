// Splits restic's output as it arrives, because it can be larger than the daemon's memory.

const LINE_CHARS_MAX = 1_048_576;

export function eachLine(take: (line: string) => void, end: RegExp = /\n/): (chunk: Buffer | string) => void {
  let rest = "";
  return (chunk) => {
    const lines = (rest + chunk.toString()).split(end);
    rest = (lines.pop() ?? "").slice(0, LINE_CHARS_MAX);
    for (const line of lines) take(line);
  };
}
