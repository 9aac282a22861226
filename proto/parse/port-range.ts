// Parses a port or a range of ports, "80" or "8000-8010". Callers word their own errors, which follow Docker's.

export interface PortRange {
  readonly first: number;
  readonly last: number;
}

/** Returns undefined if the text is malformed, descending or above 65535. Port 0 is accepted. */
export function parsePortRange(text: string): PortRange | undefined {
  const [, from, to = from] = /^(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  const [first, last] = [Number(from), Number(to)];
  return first <= last && last <= 65_535 ? { first, last } : undefined;
}

/** Lists every port of the range. Returns an empty list if the text is invalid. */
export function expandPortRange(text: string): readonly number[] {
  const range = parsePortRange(text);
  if (range === undefined) return [];
  return Array.from({ length: range.last - range.first + 1 }, (_, offset) => range.first + offset);
}
