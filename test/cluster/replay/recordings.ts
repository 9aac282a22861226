// Reads the recorded traffic between the docker CLI and real Docker daemons. Long bodies in it are truncated.

import { readFileSync } from "node:fs";

export interface Exchange {
  /** The command's label. */
  readonly rec: string;
  /** The exchange's position within the command. */
  readonly n: number;
  /** "GET /v1.50/nodes". */
  readonly req: string;
  readonly reqHeaders: Readonly<Record<string, string>>;
  readonly reqBody: string;
  /** 0 if the client did not wait for the response. */
  readonly status: number;
  readonly resHeaders?: Readonly<Record<string, string>>;
  /** After an upgrade, this includes the response head. */
  readonly resBody: string;
  /** The client disconnected early. */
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
  // The recorder encoded each byte as a character, twice.
  const text = Buffer.from(resBody, "latin1").toString();
  if (status !== 101) return { headers: resHeaders, bytes: Buffer.from(text, "latin1") };
  const headers = { "content-type": /Content-Type: (.*)/.exec(text)?.[1] ?? "" };
  return { headers, bytes: Buffer.from(text.slice(text.indexOf("\r\n\r\n") + 4), "latin1") };
}

/** Parses one JSON value per line. A truncated line yields its complete members, and other text yields nothing. */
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
