// Downloads a URL for ADD, for import or as a context, using the daemon's proxy settings and the system's CAs.

import { createHash } from "node:crypto";
import { unescape } from "node:querystring";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import type { HttpResponse } from "../../image/registry/response.ts";
import { Certificates } from "../../image/registry/certificates.ts";
import { RegistryError } from "../../image/registry/registry-error.ts";
import { Transport } from "../../image/registry/transport.ts";
import { addressRuleOf, missingHttpException } from "./fetch-checks.ts";
import { basicAuthOf, redactUrlCredentials } from "./source-url.ts";
import { type FetchDeps, transfer } from "./transfer.ts";

const REDIRECTS_MAX = 10;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const CHECKSUM = /^(?:sha256:[\da-f]{64}|sha384:[\da-f]{96}|sha512:[\da-f]{128})$/;
const certificates = new Certificates("");

export interface Download {
  readonly id: number;
  /** The path of the original URL, before any redirect. */
  readonly name: string;
  readonly mtimeS: number;
}

/** `checksum` may be empty. */
export async function download(
  request: { readonly url: string; readonly checksum: string },
  fetching: FetchDeps,
): Promise<Download> {
  const shown = redactUrlCredentials(request.url);
  const checksum = request.checksum.toLowerCase();
  const url = URL.parse(request.url);
  if (url === null) throw invalid(`invalid URL "${shown}"`);
  if (checksum !== "" && !CHECKSUM.test(checksum))
    throw invalid(`invalid --checksum=${request.checksum}: expected sha256: followed by 64 hexadecimal digits`);
  const rule = addressRuleOf(fetching);
  const transport = new Transport({ clock: fetching.clock, environment: process.env, ruleFor: () => rule });
  const onDowngrade = ({ host }: URL): void => {
    const fix = missingHttpException(fetching, url);
    if (checksum === "" && fix !== undefined)
      throw invalid(`it redirects to plain http at ${host}: verify it with ADD --checksum, or ${fix}`);
  };
  try {
    const answer = await follow(transport, url, fetching.signal, onDowngrade);
    const id = fetching.thread.newId();
    const stream = checksum === "" ? answer.body() : checked(answer.body(), checksum);
    await transfer({ id, stream, text: `downloading ${shown}` }, fetching);
    return {
      id,
      name: unescape(url.pathname),
      mtimeS: Math.floor(Date.parse(answer.headers["last-modified"] ?? "") / 1000) || 0,
    };
  } catch (error) {
    throw fetching.signal.aborted ? error : failure(request.url, error);
  } finally {
    transport.close();
  }
}

/** Streams the content of a URL. */
export async function* streamUrl(
  text: string,
  { clock, signal }: Pick<FetchDeps, "clock" | "signal">,
): AsyncGenerator<Uint8Array> {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol))
    throw invalid(`invalid URL "${redactUrlCredentials(text)}": the scheme must be http or https`);
  const transport = new Transport({ clock, environment: process.env });
  try {
    yield* (await follow(transport, url, signal)).body();
  } catch (error) {
    throw signal.aborted ? error : failure(text, error);
  } finally {
    transport.close();
  }
}

function failure(url: string, error: unknown): unknown {
  if (!(error instanceof RegistryError || error instanceof SwarmError)) return error;
  const code = error instanceof SwarmError ? error.code : "Unavailable";
  return new SwarmError(
    code,
    `failed to download ${redactUrlCredentials(url)}: ${redactUrlCredentials(error.message)}`,
    {
      cause: error,
    },
  );
}

/** Follows redirects. Credentials in the URL are sent only to its own origin. */
async function follow(
  transport: Transport,
  first: URL,
  signal: AbortSignal,
  onDowngrade?: (to: URL) => void,
): Promise<HttpResponse> {
  const tls = await certificates.verified();
  const authorization = basicAuthOf(first);
  const own = authorization === undefined ? {} : { authorization };
  for (let url = new URL(first), redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    [url.username, url.password] = ["", ""];
    const answer = await transport.send(
      { method: "GET", url, tls, headers: url.origin === first.origin ? own : {} },
      signal,
    );
    if (answer.status >= 200 && answer.status < 300) return answer;
    await answer.drop();
    const { location } = answer.headers;
    if (!REDIRECTS.has(answer.status) || location === undefined)
      throw invalid(`invalid response status ${answer.status}`);
    const next = URL.parse(location, url.href);
    if (next === null || !/^https?:$/.test(next.protocol))
      throw invalid("redirected to a URL that is not http or https");
    if (url.protocol === "https:" && next.protocol === "http:") onDowngrade?.(next);
    url = next;
  }
  throw invalid(`stopped after ${REDIRECTS_MAX} redirects`);
}

async function* checked(stream: AsyncIterable<Uint8Array>, checksum: string): AsyncGenerator<Uint8Array> {
  const [algorithm = ""] = checksum.split(":");
  const hash = createHash(algorithm);
  for await (const piece of stream) {
    hash.update(piece);
    yield piece;
  }
  const found = `${algorithm}:${hash.digest("hex")}`;
  if (found !== checksum) throw invalid(`digest mismatch: got ${found}, but --checksum is ${checksum}`);
}
