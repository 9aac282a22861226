// What Docker's command said to real Docker daemons, and what it heard: reading the recordings, whose long bodies are cut.

import { readFileSync } from "node:fs";

export interface Exchange {
  /** The command's label. */
  readonly rec: string;
  /** Its place within the command. */
  readonly n: number;
  /** "GET /v1.50/nodes". */
  readonly req: string;
  readonly reqHeaders: Readonly<Record<string, string>>;
  readonly reqBody: string;
  /** 0: the client did not wait for it. */
  readonly status: number;
  readonly resHeaders?: Readonly<Record<string, string>>;
  /** After an upgrade with the head of the answer. */
  readonly resBody: string;
  /** The client went away before the end. */
  readonly aborted?: boolean;
}

/** Without the lines that only note how often a call was repeated. */
export function readExchanges(path: string): readonly Exchange[] {
  const lines = readFileSync(path, "utf8").trim().split("\n");
  return lines
    .map((line) => JSON.parse(line) as Exchange | { note: string })
    .filter((line) => "req" in line)
    .sort((a, b) => a.n - b.n);
}

/** "GET /nodes", without version and query. */
export function callOf({ req }: Exchange): string {
  return req.replace(/\/v1\.\d+/, "").replace(/\?.*/, "");
}

export function recordedAnswer({ resBody, resHeaders = {}, status }: Exchange): {
  readonly headers: Readonly<Record<string, string>>;
  readonly bytes: Buffer;
} {
  // The recorder wrote each byte as a character, and that twice.
  const text = Buffer.from(resBody, "latin1").toString();
  if (status !== 101) return { headers: resHeaders, bytes: Buffer.from(text, "latin1") };
  const headers = { "content-type": /Content-Type: (.*)/.exec(text)?.[1] ?? "" };
  return { headers, bytes: Buffer.from(text.slice(text.indexOf("\r\n\r\n") + 4), "latin1") };
}

/** One value a line. Of a line that was cut, the members that are whole; none for what is no JSON. */
export function jsonValues(text: string): readonly unknown[] {
  if (!/^[[{"]|^null/.test(text)) return [];
  return text.split("\n").flatMap((line) => {
    const cuts = [...line.matchAll(/,"/g)].map(({ index }) => index).reverse();
    const whole = parsed(line);
    return (
      whole ??
      cuts
        .values()
        .map((at) => parsed(`${line.slice(0, at)}}`))
        .find((found) => found !== undefined) ??
      []
    );
  });
}

function parsed(text: string): readonly [unknown] | undefined {
  try {
    return [JSON.parse(text)];
  } catch {
    // It ends in the middle of a value.
    return undefined;
  }
}
