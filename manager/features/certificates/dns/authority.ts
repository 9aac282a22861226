// Finds where a challenge's TXT record belongs, and which authoritative servers have it. A resolver is not queried for
// a name that does not exist yet, because it would cache that, and the CA may use the same one.

import { AttemptFailed } from "../job.ts";
import type { Answer, Question } from "./query.ts";

/** Without `servers`, it queries the cluster's resolvers. */
export type Query = (name: string, type: Question["type"], servers?: readonly string[]) => Promise<Answer>;

export interface NameServer {
  readonly name: string;
  readonly addresses: readonly string[];
}

export interface Location {
  readonly name: string;
  /** Empty if the resolvers know none. */
  readonly servers: readonly NameServer[];
}

const CNAMES_MAX = 8;
const SERVERS_MAX = 13;
const ADDRESSES_MAX = 4;
/** The name can come from a CNAME record and is passed to the user's script, so it may have only these characters. */
const NAME = /^\w[\w.-]{0,252}$/;

/** Follows delegation by CNAME or NS. Throws AttemptFailed. */
export async function locate(query: Query, first: string): Promise<Location> {
  for (let name = first, hops = 0; hops <= CNAMES_MAX && NAME.test(name); hops += 1) {
    const servers = await enclosingServers(query, parentOf(name));
    // A wildcard CNAME answers for every name that has no records, and is no delegation. It is recognized by also
    // querying an unused name.
    const [alias, wildcard] = await Promise.all([
      aliasOf(query, { name, servers }),
      aliasOf(query, { name: `_tsswarm-unused.${parentOf(name)}`, servers }),
    ]);
    const [target] = alias.values;
    if (target === undefined || target === wildcard.values[0]) {
      const mayBeZone = alias.kind !== "no such name" && target === undefined;
      const delegated = mayBeZone ? await serversOf(query, name) : [];
      return { name, servers: delegated.length > 0 ? delegated : servers };
    }
    name = target.toLowerCase();
  }
  throw new AttemptFailed(`the CNAME records of ${first} loop or have an invalid target: correct them`, {
    kind: "transient",
  });
}

/** An address that does not answer is ignored, because many hosts have no route for IPv6. */
export async function checkServer(
  query: Query,
  { addresses }: NameServer,
  { name, value }: Readonly<Record<"name" | "value", string>>,
): Promise<"present" | "absent" | "unreachable"> {
  const answers = await answersOf(query, { name, type: "TXT", servers: addresses });
  if (answers.length === 0) return "unreachable";
  return answers.every((answer) => hasValue(answer, value)) ? "present" : "absent";
}

export function hasValue(answer: Answer, value: string): boolean {
  return answer.kind === "records" && answer.values.includes(value);
}

async function aliasOf(query: Query, { name, servers }: Location): Promise<Answer> {
  const [answer] = await answersOf(query, { name, type: "CNAME", servers: servers.flatMap((each) => each.addresses) });
  return answer ?? query(name, "CNAME");
}

async function answersOf(query: Query, { name, servers, type }: Question): Promise<readonly Answer[]> {
  const answers = await Promise.all(servers.map((address) => query(name, type, [address])));
  return answers.filter(({ kind }) => kind !== "no answer");
}

async function enclosingServers(query: Query, name: string): Promise<readonly NameServer[]> {
  if (name === "") return [];
  const alias = await query(name, "CNAME");
  if (alias.kind === "no answer") return [];
  // For an alias, the resolver would return the servers of its target.
  const servers = alias.values.length === 0 ? await serversOf(query, name) : [];
  return servers.length > 0 ? servers : enclosingServers(query, parentOf(name));
}

async function serversOf(query: Query, zone: string): Promise<readonly NameServer[]> {
  const { values } = await query(zone, "NS");
  return Promise.all(
    values.slice(0, SERVERS_MAX).map(async (name) => {
      const answers = await Promise.all([query(name, "A"), query(name, "AAAA")]);
      return { name, addresses: answers.flatMap((answer) => answer.values.slice(0, ADDRESSES_MAX)) };
    }),
  );
}

function parentOf(name: string): string {
  return name.replace(/^[^.]*\.?/, "");
}
