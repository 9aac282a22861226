// Reads one repository as one user: resolves tags, and fetches manifests, blob ranges and tag lists. Responses are
// validated here. sources.ts chooses the endpoint.

import { createHash } from "node:crypto";
import { abortable } from "../../../proto/base/abort.ts";
import type { Descriptor, ManifestBytes } from "../content.ts";
import type { HttpResponse } from "./response.ts";
import { RegistryError } from "./registry-error.ts";
import type { EndpointClient, EndpointRequest } from "./endpoint-client.ts";
import { MANIFEST_TYPES, isForeign, manifestType } from "./manifest-types.ts";
import type { Sources } from "./sources.ts";
import type { Route, Transport } from "./transport.ts";

/** No real image has a larger manifest. */
export const MANIFEST_BYTES_MAX = 8_388_608;
const TAG_PAGES_MAX = 1_000;
const TAGS_MAX = 100_000;
const ACCEPT = { accept: MANIFEST_TYPES.join(", ") };

export interface RepositoryOptions {
  /** "library/web" */
  readonly path: string;
  readonly sources: Sources;
  /** For non-distributable layers, which are hosted elsewhere. */
  readonly transport: Transport;
  readonly foreignRoute: (url: URL) => Promise<Route>;
}

export class Repository {
  readonly #options: RepositoryOptions;
  readonly #scopes: readonly string[];

  constructor(options: RepositoryOptions) {
    this.#options = options;
    this.#scopes = [`repository:${options.path}:pull`];
  }

  /** Resolves a tag or digest to a descriptor. */
  resolve(name: string, parent: AbortSignal): Promise<Descriptor> {
    return this.#options.sources.any(name.includes(":") ? "copies" : "tag", parent, async (line, signal) => {
      const head = await line.call(this.#read("HEAD", `manifests/${name}`, ACCEPT), signal).catch((error: unknown) => {
        // Fall back to GET: error responses to HEAD have no message, and some servers do not support HEAD.
        if (error instanceof RegistryError && error.status >= 400 && error.status < 500 && error.status !== 429) {
          return undefined;
        }
        throw error;
      });
      await head?.drop();
      const mediaType = head?.headers["content-type"] ?? "";
      const digest = String(head?.headers["docker-content-digest"] ?? "");
      const sizeBytes = Number(head?.headers["content-length"] ?? 0);
      const isDescribed = MANIFEST_TYPES.includes(mediaType) && /^sha256:[0-9a-f]{64}$/.test(digest) && sizeBytes > 0;
      if (isDescribed && (digest === name || !name.includes(":"))) return { mediaType, digest, sizeBytes };
      const { mediaType: type, bytes } = await this.#manifest(line, name, signal);
      return {
        mediaType: type,
        digest: name.includes(":") ? name : digestOf("sha256", bytes),
        sizeBytes: bytes.length,
      };
    });
  }

  manifest(digest: string, signal: AbortSignal): Promise<ManifestBytes> {
    return this.#options.sources.any("copies", signal, (line) => this.#manifest(line, digest, signal));
  }

  /** Streams a blob from offset `from`. It may end early, but never exceeds the declared size. */
  async *blob(blob: Descriptor, from: number, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    if (from >= blob.sizeBytes) return;
    const headers: Readonly<Record<string, string>> = from === 0 ? {} : { range: `bytes=${from}-` };
    const answer =
      (await this.#elsewhere(blob, headers, signal)) ??
      (await this.#options.sources.any("copies", signal, (line) =>
        line.call(this.#read("GET", `blobs/${blob.digest}`, headers), signal),
      ));
    let skip = from - startOf(answer, from);
    let left = blob.sizeBytes - from;
    for await (const piece of answer.body()) {
      const wanted = skip >= piece.length ? piece.subarray(piece.length) : piece.subarray(skip);
      skip = Math.max(0, skip - piece.length);
      left -= wanted.length;
      if (left < 0) {
        const message = `${answer.url.host} sent more than the ${blob.sizeBytes} bytes of ${blob.digest}`;
        throw new RegistryError(message, { status: 0, code: "SIZE_INVALID", isTransient: false });
      }
      if (wanted.length > 0) yield wanted;
    }
  }

  /** Lists all tags, following the registry's pagination. */
  tags(signal: AbortSignal): Promise<readonly string[]> {
    return this.#options.sources.any("copies", signal, async (line) => {
      const tags: string[] = [];
      let call = this.#read("GET", "tags/list");
      for (let page = 0; page < TAG_PAGES_MAX && tags.length < TAGS_MAX; page += 1) {
        const answer = await line.call(call, signal);
        const next = line.next(answer);
        for (const tag of tagsIn(await answer.bytes(MANIFEST_BYTES_MAX))) tags.push(tag);
        if (next === undefined) return tags;
        call = { ...call, to: next };
      }
      throw new RegistryError("the tag list is too long", { status: 0, code: "TAGS", isTransient: false });
    });
  }

  #read(method: "GET" | "HEAD", what: string, headers: Readonly<Record<string, string>> = {}): EndpointRequest {
    return { method, to: `${this.#options.path}/${what}`, scopes: this.#scopes, headers };
  }

  async #manifest(line: EndpointClient, name: string, signal: AbortSignal): Promise<ManifestBytes> {
    const answer = await line.call(this.#read("GET", `manifests/${name}`, ACCEPT), signal);
    const bytes = await answer.bytes(MANIFEST_BYTES_MAX);
    const [algorithm = "", hash] = name.split(":");
    const isRight = hash === undefined || (/^sha(256|384|512)$/.test(algorithm) && digestOf(algorithm, bytes) === name);
    if (!isRight) {
      const message = `the manifest from ${line.endpoint.name} does not match ${name}`;
      throw new RegistryError(message, { status: 0, code: "DIGEST_INVALID", isTransient: false });
    }
    return { mediaType: manifestType(answer.headers["content-type"], bytes), bytes };
  }

  /** Fetches a non-distributable layer from the URLs in its manifest, without credentials. */
  async #elsewhere(
    { mediaType, urls = [] }: Descriptor,
    headers: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<HttpResponse | undefined> {
    if (!isForeign(mediaType)) return undefined;
    for (const text of urls.slice(0, 10)) {
      if (!URL.canParse(text) || !/^https?:/i.test(text)) continue;
      const url = new URL(text);
      const route = await abortable(this.#options.foreignRoute(url), signal);
      try {
        const answer = await this.#options.transport.send({ method: "GET", url, headers, ...route }, signal);
        if (answer.status === 200 || answer.status === 206) return answer;
        await answer.drop();
      } catch (error) {
        // The next URL or the registry itself may have it.
        if (!(error instanceof RegistryError)) throw error;
      }
    }
    return undefined;
  }
}

/** Returns the offset at which the response starts. It may be before `from`, because servers may ignore a range. */
function startOf({ status, headers, url }: HttpResponse, from: number): number {
  if (status !== 206) return 0;
  const start = Number(/^bytes (\d+)-/.exec(headers["content-range"] ?? "")?.[1]);
  if (start <= from) return start;
  const message = `${url.host} sent a different range than bytes ${from}-`;
  throw new RegistryError(message, { status: 0, code: "RANGE_INVALID", isTransient: true });
}

function tagsIn(body: Buffer): readonly string[] {
  try {
    const { tags } = JSON.parse(body.toString()) as { readonly tags?: unknown };
    return Array.isArray(tags) ? tags.filter((tag): tag is string => typeof tag === "string") : [];
  } catch (error) {
    throw new RegistryError("the tag list is not valid JSON", {
      status: 0,
      code: "TYPE",
      isTransient: false,
      cause: error,
    });
  }
}

export function digestOf(algorithm: string, bytes: Uint8Array): string {
  return `${algorithm}:${createHash(algorithm).update(bytes).digest("hex")}`;
}
