// The checks on a build's downloads and git repositories.

import { HTTP_HOSTS_ARG } from "../../../proto/model/image/build-fetch.ts";
import type { AddressRule } from "../../image/registry/address-rule.ts";

export interface FetchChecks {
  /** Recognizes the node's own addresses. Unset if the user has allowed the host's network. */
  readonly isLocal?: AddressRule | undefined;
  /** The hosts whose URLs may lead to plain http, and get their git token without TLS. */
  readonly httpHosts?: readonly string[];
}

export interface Checked {
  /** Set for a deployer: the addresses that downloads and git may not connect to. */
  readonly forbids?: AddressRule | undefined;
  readonly checks?: FetchChecks | undefined;
}

export const HOST_NETWORK =
  "--allow network.host (in a Compose file also build.entitlements: [network.host], and with the classic builder --network host)";

/** Returns how to allow plain http for the URL, or undefined if it is allowed. */
export function missingHttpException({ checks }: Checked, { host }: Pick<URL, "host">): string | undefined {
  const allowed = checks?.httpHosts ?? [];
  if (allowed.includes(host)) return undefined;
  return `set the build argument ${HTTP_HOSTS_ARG}=${[...allowed, host].join(",")}`;
}

/** The rule for each address that is dialed. */
export function addressRuleOf({ checks, forbids }: Checked): AddressRule | undefined {
  if (forbids !== undefined || checks?.isLocal === undefined) return forbids;
  const { isLocal } = checks;
  return Object.assign((address: string) => isLocal(address), { advice: `which needs ${HOST_NETWORK}` });
}
