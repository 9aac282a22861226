// Sends one DNS query, without a cache.

import { Resolver } from "node:dns/promises";
import { abortable } from "../../../../proto/base/abort.ts";
import { errnoOf } from "../../../../proto/base/errors.ts";

export interface Question {
  readonly name: string;
  readonly type: "A" | "AAAA" | "CNAME" | "NS" | "TXT";
  /** Addresses with optional ports, tried in order. If empty, the host's resolvers are used. */
  readonly servers: readonly string[];
}

export type Answer =
  | { readonly kind: "records"; readonly values: readonly string[] }
  | { readonly kind: "no such name" | "no answer"; readonly values: readonly [] };

export type QueryDns = (question: Question, signal: AbortSignal) => Promise<Answer>;

export const queryDns: QueryDns = async ({ name, servers, type }, signal) => {
  const resolver = new Resolver({ timeout: 2_000, tries: 2 });
  if (servers.length > 0) resolver.setServers(servers);
  try {
    const records = (await abortable(resolver.resolve(name, type), signal)) as readonly (string | string[])[];
    return { kind: "records", values: records.map((record) => [record].flat().join("")) };
  } catch (error) {
    signal.throwIfAborted();
    const code = errnoOf(error);
    if (code === "ENODATA") return { kind: "records", values: [] };
    return { kind: code === "ENOTFOUND" ? "no such name" : "no answer", values: [] };
  } finally {
    resolver.cancel();
  }
};
