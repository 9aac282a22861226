// Searches for repositories by part of their name, using Docker Hub's search API or another registry's catalog.

import { objectOrEmpty } from "../../../proto/base/json.ts";
import type { FoundRepository } from "../../../proto/gen/local.ts";
import type { HttpResponse } from "./response.ts";
import type { TlsSettings } from "./certificates.ts";
import { RegistryError, errorOfResponse } from "./registry-error.ts";
import type { EndpointClient } from "./endpoint-client.ts";
import type { Transport } from "./transport.ts";

const RESPONSE_BYTES_MAX = 8_388_608;
const PAGES_MAX = 100;
/** Docker's limits. */
const FOUND_MAX = 100;
const FOUND = 25;

export interface Search {
  readonly term: string;
  /** 0 means the default of 25. */
  readonly limit: number;
}

/** Queries Docker Hub's search API anonymously. */
export async function searchHub(
  hub: {
    readonly transport: Transport;
    readonly tls: TlsSettings;
    readonly index: string;
    /** Wall-clock time. */
    readonly nowMs: number;
  },
  { term, limit }: Search,
  signal: AbortSignal,
): Promise<readonly FoundRepository[]> {
  const query = new URLSearchParams({ q: term, n: String(countOf(limit)) });
  const url = new URL(`v1/search?${query.toString()}`, hub.index);
  const answer = await hub.transport.send({ method: "GET", url, tls: hub.tls }, signal);
  const { status, headers } = answer;
  if (status !== 200)
    throw errorOfResponse({ status, headers, body: await answer.bytes(RESPONSE_BYTES_MAX) }, hub.nowMs);
  const { results } = await objectOf(answer);
  if (!Array.isArray(results)) return [];
  return results.slice(0, FOUND_MAX).map((each: unknown) => {
    const found = objectOrEmpty(each);
    const text = (value: unknown): string => (typeof value === "string" ? value : "");
    const stars = Number(found["star_count"] ?? 0);
    return {
      name: text(found["name"]),
      description: text(found["description"]),
      stars: Number.isSafeInteger(stars) && stars > 0 ? stars : 0,
      isOfficial: found["is_official"] === true,
    };
  });
}

/** Searches the registry's catalog, to which the registry may deny access. */
export async function searchCatalog(
  line: EndpointClient,
  search: Search,
  signal: AbortSignal,
): Promise<readonly FoundRepository[]> {
  const names: string[] = [];
  const count = countOf(search.limit);
  let to: string | URL = "_catalog?n=1000";
  for (let page = 0; page < PAGES_MAX && names.length < count; page += 1) {
    const answer = await line.call({ method: "GET", to, scopes: ["registry:catalog:*"] }, signal);
    const next = line.next(answer);
    const { repositories } = await objectOf(answer);
    const all: readonly unknown[] = Array.isArray(repositories) ? repositories : [];
    names.push(...all.filter((name): name is string => typeof name === "string" && name.includes(search.term)));
    if (next === undefined) break;
    to = next;
  }
  const { name: host } = line.endpoint;
  return names
    .slice(0, count)
    .map((name) => ({ name: `${host}/${name}`, description: "", stars: 0, isOfficial: false }));
}

function countOf(limit: number): number {
  return limit === 0 ? FOUND : Math.min(limit, FOUND_MAX);
}

async function objectOf(answer: HttpResponse): Promise<Readonly<Record<string, unknown>>> {
  const body = await answer.bytes(RESPONSE_BYTES_MAX);
  const refused = (cause?: unknown): RegistryError =>
    new RegistryError(`the search response from ${answer.url.host} is not valid JSON`, {
      status: 0,
      code: "TYPE",
      isTransient: false,
      cause,
    });
  let value: unknown;
  try {
    value = JSON.parse(body.toString());
  } catch (error) {
    throw refused(error);
  }
  if (typeof value !== "object" || value === null) throw refused();
  return value as Readonly<Record<string, unknown>>;
}
