// The issuer's access to CAs and DNS. The ACME library is loaded when the first order needs it.

import { lookup } from "node:dns/promises";
import type { Clock } from "../../../proto/base/clock.ts";
import { hasErrno } from "../../../proto/base/errors.ts";
import { AcmeError, type AcmeHttp } from "./acme.ts";
import { queryDns } from "./dns/query.ts";
import type { IssuerOptions } from "./issuer.ts";

export function outside(
  clock: Clock,
  http: AcmeHttp | undefined,
): Pick<IssuerOptions, "openAcme" | "lookup" | "queryDns"> {
  return {
    openAcme: async (account, signal) => {
      if (http === undefined) throw new AcmeError("this manager cannot send requests to a CA");
      const { AcmeClient } = await import("./acme-client.ts");
      return new AcmeClient({ clock, http }, account, signal);
    },
    queryDns: http === undefined ? () => Promise.resolve({ kind: "no answer", values: [] }) : queryDns,
    lookup: async (host) => {
      if (http === undefined) throw new AcmeError("this manager cannot resolve names");
      try {
        return (await lookup(host, { all: true })).map(({ address }) => address);
      } catch (error) {
        if (hasErrno(error, "ENOTFOUND")) return [];
        throw error;
      }
    },
  };
}
